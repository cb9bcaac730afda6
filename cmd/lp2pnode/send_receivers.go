package main

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/cmd/internal/paymentlist"
)

const (
	// parallelAccounts is how many receivers of a list the command asks about at a time. It keeps so many connections open.
	parallelAccounts = 8
	// maxNamedReceivers is how many unused receivers of a list get a warning of their own.
	maxNamedReceivers = 10
)

// checkReceivers asks whether to pay addresses that are new to the chain and to the user. An address has no checksum, so it
// may be mistyped. Without a terminal it only prints a warning. The payments of a list take the place of t.
func (s *sender) checkReceivers(ctx context.Context, t *chain.Transaction) error {
	if t.To == "" || t.To == chain.SystemAddress {
		return nil
	}
	list := s.listed
	if list == nil {
		list = []paymentlist.Payment{{Transaction: *t}}
	}
	unused, err := s.unusedReceivers(ctx, list)
	if err != nil || len(unused) == 0 {
		return err
	}
	c := s.keys.cli
	question := fmt.Sprintf("Nobody has used %s yet. Send %s to it?", t.To, count(t.Amount, "coin"))
	if list[0].Line > 0 {
		c.warnOfUnusedReceivers(unused)
		question = "Sign the payments anyway?"
	} else if !c.canAsk() {
		fmt.Fprintf(c.err, "warning: %s\n", unusedAddressText(t.To))
	}
	if !c.canAsk() {
		return nil
	}
	yes, err := c.confirm(ctx, question)
	if err == nil && !yes {
		err = errors.New("nothing was sent")
	}
	return err
}

// unusedReceivers returns the first payment to each address that the chain has not seen, and that is none of the user's.
func (s *sender) unusedReceivers(ctx context.Context, list []paymentlist.Payment) ([]paymentlist.Payment, error) {
	isSeen := s.keys.ownAddresses()
	var asked []paymentlist.Payment
	for _, p := range list {
		if !isSeen[p.To] {
			isSeen[p.To] = true
			asked = append(asked, p)
		}
	}
	requests, ctx := errgroup.WithContext(ctx)
	requests.SetLimit(parallelAccounts)
	for i := range asked {
		requests.Go(func() error {
			account, err := s.node.Account(ctx, asked[i].To)
			if err == nil && (account.Balance > 0 || account.NextNonce > 0) {
				asked[i].To = ""
			}
			return err
		})
	}
	err := requests.Wait()
	return slices.DeleteFunc(asked, func(p paymentlist.Payment) bool { return p.To == "" }), err
}

func (c *cli) warnOfUnusedReceivers(unused []paymentlist.Payment) {
	for _, p := range unused[:min(len(unused), maxNamedReceivers)] {
		fmt.Fprintf(c.err, "warning: line %d: %s\n", p.Line, unusedAddressText(p.To))
	}
	if more := len(unused) - maxNamedReceivers; more > 0 {
		fmt.Fprintf(c.err, "warning: the same holds for %s of the list\n", count(more, "more receiver"))
	}
}
