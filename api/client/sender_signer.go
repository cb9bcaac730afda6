package client

import (
	"context"
	"crypto"
	"crypto/ed25519"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/signer"
)

// NewSenderWithSigner is like [NewSender] for an Ed25519 key that may be outside the program, such
// as in an HSM. The Sender passes whole messages to it, and checks each signature. If it fails, the
// transaction is refused. If it fails twice in a row, so are the others that wait for a signature.
//
// Such a key gives equal texts with one nonce the same signature, so two calls could take one
// transaction for their own. SenderConfig.Dir and the node tell them apart. So Dir is required, and
// all programs with the key must share either Dir or the node.
func NewSenderWithSigner(c *Client, key crypto.Signer, cfg SenderConfig) (*Sender, error) {
	from, err := signer.Address(key)
	if err != nil {
		return nil, err
	}
	if private, ok := key.(ed25519.PrivateKey); ok {
		return NewSender(c, private, cfg), nil
	}
	if cfg.Dir == "" {
		return nil, errors.New("a key outside the program needs an outbox directory, which keeps equal records apart")
	}
	s := newSender(c, from, cfg)
	s.external = key
	return s, nil
}

// SignWriterRequest is like chain.Rules.SignWriterRequest for a key that may be outside the program.
func SignWriterRequest(rules *chain.Rules, organisation string, key crypto.Signer) (chain.WriterRequest, error) {
	return signer.WriterRequest(rules, organisation, key)
}

// signedEarlier returns the records of the outbox that an external key could sign once more.
func (d *driver) signedEarlier() map[chain.Hash]bool {
	if d.external == nil {
		return nil
	}
	ids := map[chain.Hash]bool{}
	for _, e := range d.box.Entries() {
		ids[e.ID()] = e.To == ""
	}
	return ids
}

// maxRefusals is how often in a row the signer may refuse before the rest of a batch shares its error.
// One refusal may be about one transaction, but a person must not be asked for each file of a directory.
const maxRefusals = 2

// signerRefusals has the signer's errors since its last signature.
type signerRefusals []error

// signNew signs t for an item, unless the result is the transaction of an earlier call.
func (d *driver) signNew(it *item, t chain.Transaction, earlier map[chain.Hash]bool, refusals *signerRefusals) (*chain.Transaction, error) {
	if len(*refusals) == maxRefusals {
		return nil, (*refusals)[maxRefusals-1]
	}
	tx, err := d.sign(d.rules, t, rand.Reader)
	if err != nil {
		*refusals = append(*refusals, err)
		return nil, err
	}
	*refusals = nil
	if earlier[tx.ID()] && !it.once {
		return nil, fmt.Errorf("your earlier record %s has the same text and is not in the chain yet: resume it first", tx.ID())
	}
	return tx, nil
}

// submitFirst submits transactions that were just signed. If the node has one already, another
// program with the external key has signed the same. That counts as a used nonce.
func (d *driver) submitFirst(ctx context.Context, items []*item, txs []*chain.Transaction) []error {
	errs, known := d.client.submitNoting(ctx, txs)
	d.notePause(errs)
	for i, it := range items {
		if known[txs[i].ID()] && d.external != nil && !it.once {
			errs[i] = &Problem{
				Status: http.StatusConflict, Title: http.StatusText(http.StatusConflict), Rule: string(chain.RuleNonce),
				Detail: fmt.Sprintf("another program with this key has just sent the same transaction, %s", txs[i].ID()),
			}
		}
	}
	return errs
}

// mayReplace reports whether winner, which has the data of an item, may be its replacement or the
// record of another program. The signature of an external key does not show which.
func (d *driver) mayReplace(it *item, winner *chain.Transaction) bool {
	return d.external != nil && winner.Fee > it.Transaction.Fee
}
