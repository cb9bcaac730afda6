package miner

import (
	"context"
	"log/slog"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
)

// messages are those of a miner's log.
type messages struct{ made, late, paused, resumed, failed string }

var (
	messagesOfMining = messages{
		made: "mined", late: "mined too late",
		paused: "mining paused", resumed: "mining resumed", failed: "mining failed",
	}
	scheduleMessages = messages{
		made: "produced block", late: "produced a block too late",
		paused: "not producing blocks", resumed: "producing blocks", failed: "cannot produce a block",
	}
)

func (m *Miner) messages() messages {
	if m.cfg.HasSchedule {
		return scheduleMessages
	}
	return messagesOfMining
}

// logBlock logs a block that the ledger has accepted.
func (m *Miner) logBlock(ctx context.Context, b *chain.Block, took time.Duration) {
	attrs := []any{"height", b.Height, "hash", b.Hash}
	if !m.cfg.HasSchedule {
		attrs = append(attrs, "nonce", b.Nonce, "difficulty", b.Difficulty)
	}
	attrs = append(attrs, "transactions", len(b.Transactions), "took", took)
	m.cfg.Logger.Log(ctx, m.levelFor(b), m.messages().made, attrs...)
}

// levelFor returns the level at which a new block is logged. Validators can sign hundreds of blocks a second, so only
// one in each shortest slot gets a line in the ordinary log.
func (m *Miner) levelFor(b *chain.Block) slog.Level {
	const shortestSlotMS = 100
	if b.Signature != (chain.Signature{}) && b.Timestamp >= m.logged && b.Timestamp < m.logged+shortestSlotMS {
		return slog.LevelDebug
	}
	m.logged = b.Timestamp
	return slog.LevelInfo
}

const (
	promptReasons  = 3               // of one pause, which are logged as soon as they apply
	reasonInterval = 5 * time.Second // between the lines about its later reasons
)

// pauseLog paces the lines about one pause. Its reason can change many times a second, because a node that is catching
// up names its height in it.
type pauseLog struct {
	lines   int       // so far
	last    time.Time // of the last line
	pending bool      // the present reason has not been logged
}

// pause sets why the miner does not mine, and logs a new reason. If the line has to wait, the result receives when it is
// time to call pause again. Otherwise the result is nil.
func (m *Miner) pause(why Pause) (due <-chan time.Time) {
	log := &m.pauseLog
	if m.setState(why) {
		log.pending = true
	}
	if !log.pending {
		return nil
	}
	if early := reasonInterval - time.Since(log.last); log.lines >= promptReasons && early > 0 {
		return time.After(early)
	}
	*log = pauseLog{lines: log.lines + 1, last: time.Now()}
	m.cfg.Logger.Info(m.messages().paused, "reason", why.Reason)
	return nil
}
