package app

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"unicode/utf8"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/recoveries/guard"
)

// maxSenders is how many keys keep their Sender. Two Senders of one key only compete for nonces.
const maxSenders = 4096

// Outcome is what Apply made of a transaction. Its JSON is exact only if the result is UTF-8.
type Outcome struct {
	ID      chain.Hash `json:"id"`                // of the transaction
	Height  uint64     `json:"height"`            // of its block
	Result  string     `json:"result,omitempty"`  // of Apply, at most 64 KiB
	Refusal string     `json:"refusal,omitempty"` // the text of Apply's error, cut to 1 KiB; "" if it was accepted
}

// Submit signs a transaction with data, which is text in UTF-8. It submits the transaction, and waits
// until this instance has applied it. So a later Read sees its effect. Equal calls are separate
// transactions, and concurrent calls may share a key.
//
// A refusal is an outcome, not an error. If the error matches client.ErrUndecided, the transaction
// may still take effect: pass the ID of the returned Outcome to [App.Outcome]. After any other
// error it never will.
//
// If ctx ends, Submit asks the node what it has waited for, to say so in the error. That takes at
// most a second. Outcome and Sync do the same.
func (a *App) Submit(ctx context.Context, key ed25519.PrivateKey, data string) (Outcome, error) {
	o, err := a.submit(ctx, key, data)
	return o, a.explain(ctx, o.ID, err)
}

func (a *App) submit(ctx context.Context, key ed25519.PrivateKey, data string) (Outcome, error) {
	switch most := int(a.rules.Params.MaxDataBytes) - len(a.prefix); {
	case len(key) != ed25519.PrivateKeySize:
		return Outcome{}, fmt.Errorf("want an Ed25519 private key of %d bytes, got %d", ed25519.PrivateKeySize, len(key))
	case !utf8.ValidString(data):
		return Outcome{}, fmt.Errorf("want data in UTF-8, got %.60q: encode other bytes, for example in base64", data)
	case len(data) > most:
		return Outcome{}, fmt.Errorf("want at most %d bytes of data on this chain, got %d", most, len(data))
	}
	if err := a.whyStopped(); err != nil {
		return Outcome{}, err
	}
	sending, cancel := a.untilStopped(ctx)
	defer cancel()
	sender := a.sender(key)
	sending = guard.AcceptAll(sending) // The application's state follows the chain of its node, whichever that is.
	sent, err := sender.Send(sending, client.SendOptions{}, chain.Transaction{Data: a.prefix + data})
	if sent[0].Transaction == nil {
		return Outcome{}, explainFee(sender.Address(), err)
	}
	id := sent[0].Transaction.ID()
	if err == nil {
		return a.await(ctx, id, sent[0].Location.Height)
	}
	if o, found, _ := a.lookUp(id); found { // it was applied before the Sender saw its block
		return o, nil
	}
	return Outcome{ID: id}, err
}

func (a *App) sender(key ed25519.PrivateKey) *client.Sender {
	a.mu.Lock()
	defer a.mu.Unlock()
	name := string(key)
	s, found := a.senders.Get(name)
	if !found {
		s = client.NewSender(a.node, ed25519.PrivateKey(name), client.SenderConfig{Genesis: a.rules.Genesis().Hash})
		a.senders.Add(name, s)
	}
	return s
}

// Outcome returns the outcome of a transaction, whoever sent it and whenever. It waits if the node
// has the transaction and this instance has not applied it yet. If the node does not have it, or the
// wait ends early, the error matches client.ErrUndecided.
func (a *App) Outcome(ctx context.Context, id chain.Hash) (Outcome, error) {
	o, err := a.findOutcome(ctx, id)
	return o, a.explain(ctx, id, err)
}

func (a *App) findOutcome(ctx context.Context, id chain.Hash) (Outcome, error) {
	if o, found, err := a.lookUp(id); found {
		return o, nil
	} else if err != nil {
		return undecided(id, err)
	}
	running, cancel := a.untilStopped(ctx)
	defer cancel()
	asking, stop := context.WithCancelCause(running)
	defer stop(nil)
	foreign := fmt.Errorf("transaction %s does not belong to application %s", id, a.cfg.Name)
	status, err := a.node.WaitFor(asking, id, client.UntilFinal, func(s *client.TxStatus) {
		if s.Transaction.IsZero() {
			stop(fmt.Errorf("it is %s on the node at %s, but another node may have it", s.State, a.node.Redacted()))
		} else if _, ours := a.data(s.Transaction.Transaction); !ours {
			stop(foreign)
		}
	})
	switch err = cmp.Or(context.Cause(asking), err); {
	case errors.Is(err, foreign):
		return Outcome{}, err
	case err != nil:
		return undecided(id, err)
	}
	return a.await(ctx, id, status.Included.Height)
}

// await waits for the outcome of a transaction of the application that is final at a height.
func (a *App) await(ctx context.Context, id chain.Hash, height uint64) (o Outcome, err error) {
	var found bool
	if err := a.Wait(ctx, func(v View) bool {
		o, found = v.v.outcome(id)
		return found || v.Height() >= height
	}); err != nil {
		return undecided(id, err)
	}
	if !found { // Run notices it only when the node reaches the height of the state
		return undecided(id, fmt.Errorf("%w, with this transaction in block %d: %s", errOtherChain, height, otherChainAdvice))
	}
	return o, nil
}

// lookUp returns the outcome of a transaction if it is applied.
func (a *App) lookUp(id chain.Hash) (o Outcome, found bool, err error) {
	err = a.Read(func(v View) error {
		o, found = v.v.outcome(id)
		return nil
	})
	if errors.Is(err, ErrRebuilding) {
		err = nil // not applied yet
	}
	return o, found, err
}

func (v *view) outcome(id chain.Hash) (Outcome, bool) {
	row, found := v.row(outcomeKey(id))
	if !found {
		return Outcome{}, false
	}
	o, err := decodeOutcome(id, row)
	v.check(err)
	return o, true
}

func undecided(id chain.Hash, cause error) (Outcome, error) {
	return Outcome{ID: id}, fmt.Errorf("transaction %s: %w: %w", id, client.ErrUndecided, cause)
}
