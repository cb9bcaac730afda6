package node

import (
	"context"
	"fmt"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/group/recovery"
	"github.com/lp2pnode/lp2pnode/internal/nodeerr"
	"github.com/lp2pnode/lp2pnode/miner"
	"github.com/lp2pnode/lp2pnode/node/internal/finalizer"
)

// MakeClockRecovery returns a recovery file that replaces the blocks ahead of this clock by blocks of
// this node with the same transactions (docs/recovery.md). It changes nothing. If the node has had too
// few slots so far, it calls waits and waits for more. No node may run on the directory.
func (d *Directory) MakeClockRecovery(ctx context.Context, waits func(until time.Time)) ([]byte, error) {
	p, err := d.recoveryProducer(waits)
	if err != nil {
		return nil, err
	}
	file, err := recovery.ReplaceFuture(ctx, d.ledger, p)
	if err != nil {
		return nil, err
	}
	return file.Encode()
}

// MakeReopeningRecovery returns a recovery file with which these validators continue an ended ledger,
// after an empty block of this node (docs/recovery.md). It changes nothing. If the node has had no slot
// since the last block, it calls waits and waits for one. No node may run on the directory.
func (d *Directory) MakeReopeningRecovery(ctx context.Context, validators chain.Validators, waits func(until time.Time)) ([]byte, error) {
	p, err := d.recoveryProducer(waits)
	if err != nil {
		return nil, err
	}
	file, err := recovery.Reopen(ctx, d.ledger, p, validators)
	if err != nil {
		return nil, err
	}
	return file.Encode()
}

// recoveryProducer returns this node as the producer of a recovery file's blocks.
func (d *Directory) recoveryProducer(waits func(until time.Time)) (recovery.Producer, error) {
	cfg := &d.cfg
	if cfg.Params.Validators == nil {
		return recovery.Producer{}, fmt.Errorf("chain %s %w", cfg.Params.ChainID, nodeerr.ErrNoValidators)
	}
	key, err := d.validatorKey()
	if err != nil {
		return recovery.Producer{}, err
	}
	p := recovery.Producer{Address: key.address, Sealer: cfg.Sealer, Now: cfg.Now, Waits: waits}
	switch {
	case cfg.Params.HasSchedule():
		p.Sealer = &miner.Signer{Sign: key.Sign, Now: cfg.Now}
	case p.Sealer == nil:
		p.Sealer = miner.NewCPU(cfg.MinerThreads, 0)
	}
	// A chain from a backup lacks decisions in which the key has voted. Without a record, the chain has to do.
	if r, _ := (&finalizer.VoteFile{FS: cfg.FS, Dir: cfg.dir}).Load(); r != nil && r.Genesis == cfg.rules.Genesis().Hash {
		p.Voted = r.Seq
	}
	return p, nil
}
