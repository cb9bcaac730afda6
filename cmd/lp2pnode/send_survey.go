package main

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
)

// silentFor is how long the node may take for its first answer before the command says so.
const silentFor = 3 * time.Second

// survey is what a command that sends asks the node once, beside the rules. A field is nil if the
// node was not asked, or has not answered.
type survey struct {
	status  *client.Status
	account *client.Account // of the key
	budget  *client.Budget
}

// survey gets the rules and the survey for a key in one round trip.
func (s *sender) survey(ctx context.Context, key chain.Address) error {
	if err := s.awaitFirstWriter(ctx, key); err != nil {
		return err
	}
	silent := time.AfterFunc(silentFor, func() {
		if !s.keys.hasNotedDelay.Load() {
			s.keys.progress("").note(fmt.Sprintf("waiting for an answer of the node at %s", s.node.Redacted()))
		}
	})
	defer silent.Stop()
	var requests sync.WaitGroup
	var errAccount error
	requests.Go(func() { s.surveyed.status, _ = localStatus(ctx, s.node) })
	requests.Go(func() { s.surveyed.budget, _ = s.node.Budget(ctx) }) // sending reports the error
	requests.Go(func() { s.surveyed.account, errAccount = s.node.Account(ctx, key) })
	err := s.fetchRules(ctx)
	requests.Wait()
	if err != nil {
		return err
	}
	return errAccount
}

// fetchRules gets the rules of the node's chain, once. It checks that this is the chain of the
// genesis file or of the data directory, if one is required: a signature is valid on one chain only.
func (s *sender) fetchRules(ctx context.Context) error {
	if s.rules != nil {
		return nil
	}
	params, err := s.node.Genesis(ctx)
	if err != nil {
		return err
	}
	o := s.keys.options
	if got, want := genesisHash(*params), genesisHash(o.node.Params); o.genesisFile != "" && got != want {
		return fmt.Errorf("the node at %s belongs to chain %s, genesis %s, but %s is chain %s, genesis %s",
			s.node.Redacted(), params.ChainID, got, o.genesisFile, o.node.Params.ChainID, want)
	}
	if own, isRequired := o.chainOfDirectory(); isRequired && genesisHash(*params) != own.Genesis {
		return errOtherChain(own.Dir, s.node, params.ChainID)
	}
	s.rules, err = chain.NewRules(*params)
	return err
}
