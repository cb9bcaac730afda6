package chain

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"regexp"
	"time"

	"github.com/lp2pnode/lp2pnode/chain/canonical"
)

// MaxParamsBytes limits a genesis file.
const MaxParamsBytes = 16 << 20

// Params are a chain's genesis parameters (protocol §3). Times are in
// milliseconds, sizes in bytes, amounts in units of account. The fields with omitzero exist
// only on chains with validators (protocol §12.1).
type Params struct {
	Allocations       map[Address]uint64 `json:"allocations"`
	BlockIntervalMS   uint64             `json:"block_interval_ms"`
	ChainID           string             `json:"chain_id"`
	Consensus         string             `json:"consensus"`
	EpochBlocks       uint64             `json:"epoch_blocks,omitzero"`
	HalvingInterval   uint64             `json:"halving_interval"`
	InitialDifficulty uint64             `json:"initial_difficulty"`
	MaxBlockBytes     uint64             `json:"max_block_bytes"`
	MaxDataBytes      uint64             `json:"max_data_bytes"`
	MinBond           uint64             `json:"min_bond,omitzero"`
	Organisations     map[string]Address `json:"organisations,omitzero"` // name → administration key
	RetargetWindow    uint64             `json:"retarget_window"`
	Reward            uint64             `json:"reward"`
	Timestamp         uint64             `json:"timestamp"`
	UnbondingBlocks   uint64             `json:"unbonding_blocks,omitzero"`
	Validators        Validators         `json:"validators,omitzero"`
}

// ParseParams reads a genesis file. White space and the order of fields are
// free. Its errors name the field.
func ParseParams(raw []byte) (Params, error) {
	var p Params
	if len(raw) > MaxParamsBytes {
		return p, fmt.Errorf("want at most %d bytes, got %d", MaxParamsBytes, len(raw))
	}
	if _, err := canonical.FromJSON(raw, &p); err != nil {
		return p, err
	}
	return p, p.Check()
}

var chainIDForm = regexp.MustCompile(`^[a-z0-9-]{1,32}$`)

// Check returns an error that names the first field outside the limits of
// protocol §3.
func (p Params) Check() error {
	if err := p.checkAllocations(); err != nil {
		return err
	}
	if !chainIDForm.MatchString(p.ChainID) {
		return fmt.Errorf(`field "chain_id": want 1 to 32 of a-z, 0-9 and -, got %.60q`, p.ChainID)
	}
	if _, err := NewEngine(p); err != nil {
		return err
	}
	if p.RetargetWindow != 0 && !p.HasSchedule() && (p.RetargetWindow < 10 || p.RetargetWindow > 1000) {
		return fmt.Errorf(`field "retarget_window": want 10 to 1000, got %d (or 0 to keep the initial difficulty)`, p.RetargetWindow)
	}
	difficulty, window, minData := uint64(canonical.MaxInteger), uint64(1000), uint64(0)
	if p.HasSchedule() {
		difficulty, window = 1, 0
	}
	if p.Validators != nil {
		minData = 2048 // two votes as evidence
	}
	if err := checkLimits([]limits{
		{"block_interval_ms", p.BlockIntervalMS, 100, 86_400_000},
		{"halving_interval", p.HalvingInterval, 0, canonical.MaxInteger},
		{"initial_difficulty", p.InitialDifficulty, 1, difficulty},
		{"max_block_bytes", p.MaxBlockBytes, 4096, 8_388_608},
		{"max_data_bytes", p.MaxDataBytes, minData, p.MaxBlockBytes},
		{"retarget_window", p.RetargetWindow, 0, window},
		{"reward", p.Reward, 0, 100_000_000},
		{"timestamp", p.Timestamp, 0, 253_402_300_799_999},
	}); err != nil {
		return err
	}
	return cmp.Or(p.checkValidators(), p.checkOrganisations())
}

// checkValidators applies the limits of protocol §12.1.
func (p Params) checkValidators() error {
	if p.Validators == nil && p.HasSchedule() {
		return fmt.Errorf(`field "validators": missing; with consensus %q, add the addresses of those who produce the blocks`, p.Consensus)
	}
	if p.Validators != nil {
		if err := p.Validators.Check(); err != nil {
			return fmt.Errorf(`field "validators": %w`, err)
		}
		if _, taken := p.Allocations[SystemAddress]; taken {
			return fmt.Errorf(`field "allocations": %s is the system account, which nobody owns`, SystemAddress)
		}
	}
	stake := []limits{
		{"epoch_blocks", p.EpochBlocks, 1, 100_000},
		{"min_bond", p.MinBond, 1, MaxPower},
		{"unbonding_blocks", p.UnbondingBlocks, 2 * p.EpochBlocks, 10_000_000},
	}
	if p.Consensus == "stake" {
		return checkLimits(stake)
	}
	for _, f := range stake {
		if f.got != 0 {
			return fmt.Errorf(`field %q: only a chain with consensus "stake" has it, so remove it`, f.name)
		}
	}
	return nil
}

// limits are those of a field.
type limits struct {
	name           string
	got, low, high uint64
}

func checkLimits(fields []limits) error {
	for _, f := range fields {
		switch {
		case f.low <= f.got && f.got <= f.high:
		case f.low == f.high:
			return fmt.Errorf("field %q: want %d, got %d", f.name, f.low, f.got)
		default:
			return fmt.Errorf("field %q: want %d to %d, got %d", f.name, f.low, f.high, f.got)
		}
	}
	return nil
}

func (p Params) checkAllocations() error {
	var sum uint64
	if p.Consensus == "stake" { // the bonds exist too
		sum = min(p.Validators.Total(), canonical.MaxInteger)
	}
	for a, amount := range p.Allocations {
		if _, err := a.Key(); err != nil {
			return fmt.Errorf(`field "allocations": %w`, err)
		}
		if amount > canonical.MaxInteger-sum {
			return fmt.Errorf(`field "allocations": want a sum of at most %d, bonds of validators included`, uint64(canonical.MaxInteger))
		}
		sum += amount
	}
	return nil
}

// Canonical returns the parameters' canonical JSON.
func (p Params) Canonical() []byte { return mustMarshal(p) }

// BlockInterval returns T, the target time between blocks.
func (p Params) BlockInterval() time.Duration {
	return time.Duration(p.BlockIntervalMS) * time.Millisecond
}

// genesis returns the block of height 0 (protocol §3).
func (p Params) genesis() *Block {
	h := Header{
		Difficulty:  p.InitialDifficulty,
		HistoryRoot: emptyRoot,
		PrevHash:    sha256.Sum256(p.Canonical()),
		Timestamp:   p.Timestamp,
		TxRoot:      emptyRoot,
		Version:     Version,
	}
	h.Hash = h.ComputeHash()
	return NewBlock(h, nil)
}
