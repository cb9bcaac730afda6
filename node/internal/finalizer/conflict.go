package finalizer

import (
	"context"
	"fmt"
	"math"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/finality"
)

const liars = "validators with more than a third of the voting power lied: this node keeps its final blocks and makes no others final"

// descentEvery is how often the node checks why a certified block does not arrive.
const descentEvery = 5 * time.Second

// checkDescent looks for a conflict while the block of the newest certificate is missing. If it does
// not descend from the last final block, sync never fetches it, and only headers can prove that.
func (f *Finalizer) checkDescent(ctx context.Context, id peer.ID) {
	if f.net.Outdated() != nil {
		return
	}
	final, certified := f.ledger.Final(), f.ledger.Certified()
	if final.Height == 0 || certified.Height <= final.Height || f.trust.pending.Load() || !f.descents.Allow() {
		return
	}
	locator, err := f.ledger.Locator()
	if err != nil {
		return
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	displaced := false
	err = f.net.FetchHashes(ctx, id, locator, certified, func(h chain.Cursor, _ chain.Hash) {
		if displaced = displaced || h.Height == final.Height && h.Hash != final.Hash; h.Height >= final.Height && !displaced {
			cancel() // the usual case
		}
	})
	if err != nil || !displaced {
		return
	}
	if err := f.ledger.Finality().RefuseCertified(certified); err != nil {
		f.log.Error(liars, "error", err)
	}
}

// findConflict lets the ledger compare a line of an answer with its final blocks. It verifies the
// line with the validators who made that decision according to this node.
func (f *Finalizer) findConflict(raw []byte) error {
	line, err := finality.ParseLine(raw)
	c := certificateOf(line)
	if err != nil || c == nil || c.Seq > f.ledger.Final().Seq {
		return err
	}
	start, err := f.cfg.Store.ProofStart(c.Seq)
	if err != nil {
		return err
	}
	if err := c.Verify(f.genesis, start.Validators); err != nil {
		return err
	}
	if c.Seq <= f.lastRecovery(math.MaxUint64) {
		return nil // the operator of the peer may adopt the recovery later
	}
	if err := f.checkSigners(c); err != nil {
		if on, _ := f.ledger.Store().OnBestChain(chain.Cursor{Height: c.Height, Hash: c.Block}); on {
			return nil
		}
		return err
	}
	if err := f.finalize(chain.Handover{Certificate: c}); err != nil {
		f.log.Error("cannot follow decisions", "error", err) // the peer is not to blame
	}
	return nil
}

// checkSigners returns an error unless a certificate shows what a third of the present validators
// did. Keys of former ones may have been sold, or started by mistake.
func (f *Finalizer) checkSigners(c *chain.Certificate) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	present := f.certified.Validators
	if 3*c.Power(present) < present.Total() {
		return fmt.Errorf("former validators made another block %d final, %s", c.Height, c.Block)
	}
	return nil
}
