package openchain

import (
	"errors"
	"fmt"

	"github.com/lp2pnode/lp2pnode/chain"
)

// The protocol's limits (§3) are for a genesis file that the user has chosen. These narrower bounds are for one that
// a peer hands out, and keep its cost near that of the Compose cluster's chains and the defaults of genesis new.
//
// The other fields need no bound. max_data_bytes is at most max_block_bytes. The name, the reward, the halving and the
// minimum bond only change numbers in accounts. No work depends on the age of the genesis block, and a node that
// waits for the genesis time or for a long slot is idle. A chain with organisations is never handed out.
const (
	// maxUnaskedBytes bounds the memory for the answer, and the allocations, of which about 1,500 fit.
	maxUnaskedBytes = 128 << 10

	// Each block costs a write to the disk, a line in the log and, with validators, a round of votes.
	minSlotMS          = 200
	minMinedIntervalMS = 500

	// With a fixed difficulty, the block interval means nothing. One core finds about two blocks a second at this one.
	minFixedDifficulty = 1 << 24
	// The difficulty of the first block never falls. One core needs half a day for this one.
	maxDifficulty = 1 << 40
	// After a history of cheap blocks, a miner finds about three windows of blocks at once before the difficulty fits.
	maxRetargetWindow = 60

	// The buffers of gossip, sync and the API are multiples of the largest block.
	maxBlockBytes = 1 << 20
	// A node checks and relays each vote of each validator.
	maxValidators = 32

	// Each epoch begins with an election among all bonds, and unbonded coins stay in the system account until they are due.
	minEpochBlocks     = 200
	maxUnbondingBlocks = 1_400_000
)

// ErrBeyondBounds means that a chain could cost the machine so much that its user has to choose it.
var ErrBeyondBounds = errors.New("its chain could cost this machine more than a node accepts unasked")

// CheckBounds returns an error that matches ErrBeyondBounds and names the field, unless a node may take
// these valid parameters from a peer.
func CheckBounds(p chain.Params) error {
	const unbounded = ^uint64(0)
	isMined := !p.HasSchedule()
	isStaked := p.Consensus == "stake"
	for _, b := range []struct {
		applies        bool
		what           string
		got, low, high uint64
	}{
		{true, "the size of its genesis file", uint64(len(p.Canonical())), 0, maxUnaskedBytes},
		{!isMined, "block_interval_ms", p.BlockIntervalMS, minSlotMS, unbounded},
		{isMined, "block_interval_ms", p.BlockIntervalMS, minMinedIntervalMS, unbounded},
		{isMined && p.RetargetWindow == 0, "the fixed initial_difficulty", p.InitialDifficulty, minFixedDifficulty, unbounded},
		{isMined, "initial_difficulty", p.InitialDifficulty, 0, maxDifficulty},
		{isMined, "retarget_window", p.RetargetWindow, 0, maxRetargetWindow},
		{true, "max_block_bytes", p.MaxBlockBytes, 0, maxBlockBytes},
		{true, "the number of validators", uint64(len(p.Validators)), 0, maxValidators},
		{isStaked, "epoch_blocks", p.EpochBlocks, minEpochBlocks, unbounded},
		{isStaked, "unbonding_blocks", p.UnbondingBlocks, 0, maxUnbondingBlocks},
	} {
		switch {
		case !b.applies:
		case b.got < b.low:
			return fmt.Errorf("%w (%s is %d, below %d)", ErrBeyondBounds, b.what, b.got, b.low)
		case b.got > b.high:
			return fmt.Errorf("%w (%s is %d, above %d)", ErrBeyondBounds, b.what, b.got, b.high)
		}
	}
	return nil
}
