package producer

import "time"

const (
	// heartbeatEvery is how long a validator may go without a vote before it makes a block.
	heartbeatEvery = 5 * time.Minute
	// secondHeartbeat follows a start, if the validator still has not voted. It is longer than clockpath.MaxLag,
	// because a validator that has lost its votes needs a block that is newer than its start (protocol §12.4).
	secondHeartbeat = 5 * time.Second
)

// heartbeat gives the validators of an idle chain a block to vote on. Their votes show which of
// them work. Only the miner's goroutine uses it, and asks it only on a chain with validators.
type heartbeat struct {
	cfg  *Config
	hold *holdback
	next time.Time // no block is due before it
}

// roundsWait reports whether the validators skip rounds because they have no block. One vote for a
// block that the others lack starts that, and only a decision ends it.
func (h *heartbeat) roundsWait() bool {
	state := h.cfg.Finalizer.State()
	return state.Round > 0 && h.cfg.Ledger.Tip().Tip.Height == state.Final.Height
}

func (h *heartbeat) isDue() bool {
	now := h.cfg.Now()
	if now.Before(h.next) {
		return false
	}
	state := h.cfg.Finalizer.State()
	if next := state.LastVote[h.cfg.Key.Address()].Add(heartbeatEvery); now.Before(next) {
		h.next = next
		return false
	}
	idle := h.cfg.Ledger.Tip().Tip.Height == state.Final.Height
	return idle && state.Final.Validators[h.cfg.Key.Address()] > 0 && (state.Silent != "" || h.cfg.Heartbeat && h.hold.heartbeat() == nil)
}

// noteBlock notes a block of the miner. A validator that cannot vote on it does not make the next
// one at once.
func (h *heartbeat) noteBlock() {
	now := h.cfg.Now()
	h.next = h.cfg.Started.Add(secondHeartbeat)
	if !now.Before(h.next) {
		h.next = now.Add(heartbeatEvery)
	}
}
