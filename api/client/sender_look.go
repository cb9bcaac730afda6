package client

import (
	"cmp"
	"context"
	"math"
	"slices"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client/internal/spelling"
	"github.com/lp2pnode/lp2pnode/chain"
)

// look reads the status of the node, and the account. To decide about an item in flight, the account
// must not be older than the status. New items get such an account from lookAgain.
func (d *driver) look(ctx context.Context) error {
	read := together
	if slices.ContainsFunc(d.items, (*item).inFlight) {
		read = runSteps
	}
	if err := read(ctx, d.connect, d.readStatus, d.readAccount); err != nil {
		return err
	}
	return d.checkLook()
}

func (d *driver) readStatus(ctx context.Context) error {
	status, err := d.client.Status(ctx)
	if err == nil {
		d.status = status
		d.rulesVersion.Store(status.Rules)
		d.client.warnOfRecoveries(d.client.adoptedRecoveries().Hashes()) // Receipts leave out one that keeps the validators.
	}
	return err
}

func (d *driver) readAccount(ctx context.Context) (err error) {
	d.account, d.accountSettled, err = d.fetchAccount(ctx)
	return err
}

// fetchAccount also returns a height up to which the node that has answered had settled its blocks.
func (d *driver) fetchAccount(ctx context.Context) (_ *Account, settled uint64, _ error) {
	answers := &coverage{}
	account, err := d.client.Account(answers.context(ctx), d.from)
	return account, answers.settledHeight(math.MaxUint64), err
}

// coveringKey returns the coverage of a search among the key's transactions below a nonce.
func (d *driver) coveringKey(nonce uint64) *coverage { return &coverage{key: d.from, nonce: nonce} }

func (d *driver) readFee(ctx context.Context) error {
	_, err := d.lowestFee(ctx, int(d.rules.Params.MaxBlockBytes))
	return err
}

// checkLook compares a new status and account with what the driver knows.
func (d *driver) checkLook() error {
	if d.account.Nonce < d.settled { // another program may have seen a recovery first; the outbox's mark still guards against a node that is behind
		d.settled = 0
	}
	return d.checkChain(d.status.Genesis, d.rules.Genesis().Hash)
}

// lookAgain reads the account under the lock of the outbox. In the same round trip it reads the fee,
// and searches for SendOptions.Once with the account of look.
func (d *driver) lookAgain(ctx context.Context) error {
	var account *Account
	var settled uint64
	err := together(ctx, d.reuseFromNode, d.readFee, func(ctx context.Context) (err error) {
		account, settled, err = d.fetchAccount(ctx)
		return err
	})
	d.account = account
	d.accountSettled = settled
	return err
}

// lockFirst locks the outbox for lookOnce, if that is enough for this round: no item needs settle
// or a long search, and the node is likely to answer, so that other programs need not wait for it.
func (d *driver) lockFirst(ctx context.Context) bool {
	needsLook := func(it *item) bool { return it.inFlight() && !it.expected() || it.once && len(d.items) > 1 }
	if d.failed || time.Now().Before(d.overload.until) || slices.ContainsFunc(d.items, needsLook) {
		return false
	}
	return cmp.Or(d.known.Load(), d.cfg.Rules) != nil && d.connect(ctx) == nil && d.box.Lock(ctx, 0) == nil
}

// lookOnce is look and lookAgain in one round trip, under the lock of the outbox. It takes a second
// one if the order of the answers matters.
func (d *driver) lookOnce(ctx context.Context) error {
	it, absent := d.items[0], false
	searches := it.once && it.subject == "" && it.unsigned()
	steps := []step{d.readStatus, d.readAccount, d.readFee}
	if searches && it.job.nonce != nil {
		steps = append(steps, func(ctx context.Context) (err error) {
			absent, err = d.isAbsent(ctx, it.want.Data, *it.job.nonce)
			return err
		})
	}
	if err := together(ctx, steps...); err != nil {
		return err
	}
	if err := d.checkLook(); err != nil {
		return err
	}
	// The search is complete if the key has got no transaction since the caller saw its nonce.
	if absent && d.account.Nonce == *it.job.nonce && d.account.Pending == 0 {
		it.looked, it.searched, searches = true, d.account, false
	}
	if searches || d.account.Nonce < d.box.Mark().Nonce { // checkNode then needs an account that is not older than the status
		return d.lookAgain(ctx)
	}
	return nil
}

// isAbsent reports whether the node's chain is certain to have no record of data among the key's
// transactions below a nonce.
func (d *driver) isAbsent(ctx context.Context, data string, nonce uint64) (bool, error) {
	if nonce == 0 {
		return true, nil
	}
	spellings := spelling.Usual(data)
	absent, steps := make([]bool, len(spellings)), make([]step, len(spellings))
	for i, data := range spellings {
		steps[i] = func(ctx context.Context) error {
			found := false
			complete, err := d.lookUp(d.coveringKey(nonce).context(ctx), data, func(*chain.Transaction, Location) { found = true })
			if CodeOf(err) == CodeBehind { // The ordinary search goes by the nonce that the node has now.
				return nil
			}
			absent[i] = complete && !found
			return err
		}
	}
	err := together(ctx, steps...)
	return !slices.Contains(absent, false), err
}
