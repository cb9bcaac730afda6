package miner

import (
	"context"
	"log/slog"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/wiring"
)

// wires are the settings that only the node makes in a Config.
type wires struct {
	ByTurns bool // validators take turns, so the log does not speak of mining
}

type wired = wiring.Wires[wires]

// messages are those of a miner's log.
type messages struct{ made, late, paused, resumed, failed string }

var (
	messagesOfMining = messages{
		made: "mined", late: "mined too late",
		paused: "mining paused", resumed: "mining resumed", failed: "mining failed",
	}
	messagesByTurns = messages{
		made: "produced block", late: "produced a block too late",
		paused: "not producing blocks", resumed: "producing blocks", failed: "cannot produce a block",
	}
)

func (m *Miner) messages() messages {
	if wiring.Of(&m.cfg.wired).ByTurns {
		return messagesByTurns
	}
	return messagesOfMining
}

// logBlock logs a block that the ledger has accepted.
func (m *Miner) logBlock(ctx context.Context, b *chain.Block, took time.Duration) {
	attrs := []any{"height", b.Height, "hash", b.Hash}
	if !wiring.Of(&m.cfg.wired).ByTurns {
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
