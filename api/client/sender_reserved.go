package client

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/lp2pnode/lp2pnode/api/client/internal/outbox"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/records/sendhook"
)

// A file of SignFile has a reservation in the outbox until its nonces are settled. Signatures in files are deterministic, so
// two files with an equal payment at one nonce would pay it once, and both would report success. The reservation stays while
// the node has the payments, because a reorg or a full mempool may take them away again.

// reservationOf returns the first of some reservations that has a nonce.
func reservationOf(open []outbox.Reservation, nonce uint64) (_ outbox.Reservation, found bool) {
	i := slices.IndexFunc(open, func(r outbox.Reservation) bool { return r.Has(nonce) })
	if i < 0 {
		return outbox.Reservation{}, false
	}
	return open[i], true
}

// checkUnreserved returns why a new transaction must not get a nonce that the node has no transaction for, or nil.
func checkUnreserved(open []outbox.Reservation, nonce uint64) error {
	r, found := reservationOf(open, nonce)
	if !found {
		return nil
	}
	return lasting(CodeReserved, "nothing was sent, because the next nonce %d belongs to the signed payments in %s: %s",
		nonce, r.File, adviseOpenFile(open, r, nonce))
}

// adviseOpenFile says how to submit or give up the file that has the node's next nonce, and what else giving it up affects.
func adviseOpenFile(open []outbox.Reservation, r outbox.Reservation, next uint64) string {
	advice := "submit that file with lp2pnode chain submit; "
	if next > r.First {
		advice += fmt.Sprintf("its payments before line %d may be made already, and later ones may wait at the node, so to correct one, "+
			"sign all its rows in their places into a new file that begins with nonce %d; ", next-r.First+1, r.First)
	}
	if i := slices.IndexFunc(open, func(later outbox.Reservation) bool { return later.First >= r.Next }); i >= 0 {
		advice += fmt.Sprintf("%s waits until these nonces are used, by that file or by a new one that begins with nonce %d; ", open[i].File, next)
	}
	return advice + "to give the file up, or if the chain was started again, delete every copy of it, and remove " + r.Path
}

// checkNotInFile returns why a transaction must not be signed again with another fee, or nil. The file would then report its
// payment as replaced, and invite a second one.
func checkNotInFile(open []outbox.Reservation, tx *chain.Transaction) error {
	r, found := reservationOf(open, tx.Nonce)
	if !found {
		return nil
	}
	return lasting(CodeReserved, "nonce %d belongs to the signed payments in %s: to raise their fee, sign the same payments into a new file "+
		"that begins with nonce %d", tx.Nonce, r.File, r.First)
}

// firstNonceOfFile returns the nonce of the options, or else the one after all transactions and open files of the key.
func (d *driver) firstNonceOfFile(ctx context.Context, opts SignFileOptions) (uint64, error) {
	if d.client != nil {
		if err := runSteps(ctx, d.readStatus, d.readAccount); err != nil {
			return 0, err
		}
		if err := d.checkLook(); err != nil {
			return 0, err
		}
	}
	if opts.Nonce != nil {
		return *opts.Nonce, nil
	}
	if lag := d.status.explainedLag(); lag != "" {
		return 0, passing(CodeBehind, "nothing was signed, because %s, so it may give a nonce that is used already: wait, or use another node", lag)
	}
	if err := runSteps(ctx, d.checkNode, d.closeSettledFiles); err != nil {
		return 0, err
	}
	open := d.box.Reservations()
	first := d.account.NextNonce
	for _, r := range open {
		first = max(first, r.Next)
	}
	_, fileHasGap := reservationOf(open, d.account.NextNonce)
	hasStranded := uint64(d.account.Pending) > d.account.NextNonce-d.account.Nonce
	if hasStranded && !fileHasGap {
		return 0, lasting(CodeReleasesPayments, "nothing was signed, because transactions of this key wait behind the missing nonce %d: "+
			"if a file has that nonce, submit it, and otherwise %s", d.account.NextNonce, sendhook.Commands(ctx, d.from).ForPayment().Advise(d.account.NextNonce, d.dropped()))
	}
	if i := slices.IndexFunc(d.box.Entries(), func(e outbox.Entry) bool { return e.Nonce >= first }); i >= 0 {
		if err := checkUnreserved(open, d.account.NextNonce); err != nil { // The transaction waits behind that file.
			return 0, err
		}
		earlier := d.box.Entries()[i]
		return 0, lasting(CodeReleasesPayments, "nothing was signed, because the node lacks the earlier transaction %s, whose nonce %d the file would take: first %s%s",
			earlier.ID(), earlier.Nonce, d.adviseResume(ctx, earlier.Transaction), d.adviseReset())
	}
	return first, nil
}

// closeSettledFiles moves the outbox's mark past the files whose nonces are settled. From then on, the mark refuses a node
// that lacks them.
func (d *driver) closeSettledFiles(ctx context.Context) (err error) {
	isInChain := func(r outbox.Reservation) bool { return r.Next <= d.account.Nonce }
	if !slices.ContainsFunc(d.box.Reservations(), isInChain) {
		return nil
	}
	if d.settled, err = d.client.settledNonces(ctx, d.status, d.account); err != nil {
		return err
	}
	return d.raiseMark()
}

// doubtsAboutFile returns why a new file may not do what its signer expects.
func (d *driver) doubtsAboutFile(f *SignedFile) (doubts []string) {
	open := d.box.Reservations()
	isRival := func(r outbox.Reservation) bool { return r.First < f.NextNonce && f.FirstNonce < r.Next }
	if i := slices.IndexFunc(open, isRival); i >= 0 {
		doubt := fmt.Sprintf("%s has nonces of this file too, and the chain takes only one payment for each nonce", open[i].File)
		if open[i].Next > f.NextNonce {
			doubt += fmt.Sprintf("; its payments from line %d on have later nonces, so they are made as well if a node gets them", f.NextNonce-open[i].First+1)
		}
		doubts = append(doubts, doubt)
	}
	if d.account == nil {
		return doubts
	}
	next := d.account.NextNonce
	earlier, hasEarlier := reservationOf(open, next)
	switch {
	case f.FirstNonce < next && len(doubts) == 0:
		doubts = append(doubts, fmt.Sprintf("the key has another transaction with nonce %d, and the chain takes only one for each nonce", f.FirstNonce))
	case f.FirstNonce > next && hasEarlier:
		doubts = append(doubts, fmt.Sprintf("this file comes after %s, which the node does not have in full: first %s", earlier.File, adviseOpenFile(open, earlier, next)))
	case f.FirstNonce > next:
		doubt := fmt.Sprintf("the key's next nonce is %d, so these payments wait until the nonces below %d are used", next, f.FirstNonce)
		if before, found := reservationOf(open, f.FirstNonce-1); found {
			doubt += fmt.Sprintf("; they come after %s, so if that is no longer wanted, do not submit either file, "+
				"remove both reservations in %s, and sign again", before.File, filepath.Dir(before.Path))
		}
		doubts = append(doubts, doubt)
	case f.FirstNonce == next && next > d.account.Nonce:
		if pending, found := reservationOf(open, next-1); found {
			doubts = append(doubts, fmt.Sprintf("these payments come in addition to the pending ones of %s; to replace those instead, "+
				"sign them with a higher fee into a file that begins with nonce %d", pending.File, pending.First))
		}
	}
	available := d.account.Balance - min(d.account.Balance, d.account.PendingDebit)
	if cost := f.Total + f.Fees; available < cost {
		doubts = append(doubts, fmt.Sprintf("the file needs %d coins, and the key has only %d that no pending transaction takes", cost, available))
	}
	return doubts
}
