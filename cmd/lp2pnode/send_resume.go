package main

import (
	"context"
	"errors"
	"fmt"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/records/sendhook"
)

// continueSent is --resume of record and send, and record --replace. It gets the values of these flags, of which one is "".
func (s *sender) continueSent(ctx context.Context, resume, replace string) (err error) {
	flag, which := "--resume", resume
	if replace != "" {
		flag, which = "--replace", replace
	}
	var id chain.Hash
	if which != "all" {
		if id, err = parseID(which); err != nil || id == (chain.Hash{}) {
			return usagef("%s: want all, or the id of a transaction, got %.80q", flag, which)
		}
	}
	if which == "all" && s.isPayer {
		fmt.Fprintln(s.keys.err, "warning: --resume all leaves out payments, because a dropped one may no longer be due: name each by its ID")
	}
	if replace != "" && s.fee == "" {
		return usagef("--replace needs the new fee: pass --fee AMOUNT")
	}
	var t chain.Transaction
	s.continues = true
	if err := s.prepare(ctx, &t); err != nil {
		return err
	}
	if replace != "" {
		if err := s.checkReplacements(ctx, id, t.Fee); err != nil {
			return err
		}
	}
	confirming := sendhook.WithConfirmation(ctx, func(txs []*chain.Transaction) error { return s.confirmContinued(ctx, txs) })
	results, err := s.watch(confirming, 0, func(ctx context.Context, opts client.SendOptions) ([]client.Sent, error) {
		if resume != "" {
			return s.library.Resume(ctx, opts, id)
		}
		return s.library.Replace(ctx, opts, id, t.Fee)
	})
	if len(results) == 0 && err != nil {
		if !client.MayPass(err) && s.needsNodeKey(ctx, id) {
			return fmt.Errorf("%w; it is the node's own key, so pass --node-key", err)
		}
		return s.explainBalance(ctx, err)
	}
	if which != "all" {
		if tx := results[0].Transaction; resume != "" && tx != nil && tx.Fee < t.Fee && results[0].State == client.SendPending {
			fmt.Fprintf(s.keys.err, "warning: the node has the transaction with a fee of %d: to raise that, run lp2pnode record --replace %s --fee %d%s\n",
				tx.Fee, tx.ID(), t.Fee, printable(s.advisedCommands().FillFlags))
		}
		return s.showConfirmed(ctx)(s.conclude(ctx, results[0]))
	}
	list := []*sent{}
	var revoked revokedRecords
	for _, result := range results {
		if result.Transaction != nil {
			list = append(list, s.newSent(result))
			continue
		}
		isCounted := !hasEnded(result.Err) && revoked.add(result.Err) // After the end, each line has the data to record elsewhere.
		if !isCounted && !errors.Is(err, result.Err) {
			fmt.Fprintln(s.keys.err, printable(result.Err.Error()))
		}
	}
	if revoked.n > 0 && errors.Is(err, client.ErrRevoked) {
		err = nil
	}
	shown := s.keys.show(func(out *printer, list []*sent) {
		for _, tx := range list {
			out.row(tx.ID, tx.State)
		}
	})(list, nil)
	if isInterrupt(ctx, err) {
		err = s.repeatToContinue(ctx, err)
	}
	return errors.Join(err, revoked.err("transaction"), shown)
}

// needsNodeKey reports whether a transaction is from the node of this machine, while the command signs with another key.
func (s *sender) needsNodeKey(ctx context.Context, id chain.Hash) bool {
	own := s.surveyed.status
	if own == nil || own.DataDir == "" || own.PeerID == string(s.key.Address()) {
		return false
	}
	status, err := s.node.Transaction(ctx, id)
	return err == nil && !status.Transaction.IsZero() && string(status.Transaction.From) == own.PeerID
}
