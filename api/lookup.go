package api

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/store"
	"github.com/lp2pnode/lp2pnode/internal/abbrev"
	people "github.com/lp2pnode/lp2pnode/internal/input"
)

const lookupDescription = `Finds the full hashes and addresses that an abbreviation stands for. The other routes need full values.
The search covers the chain with its side branches, the mempool, the validators and the peers. It reads at most 100,000
entries of each index, beginning with the newest blocks, and sets complete to false if it stops early. Anyone can
generate a value with a given abbreviation, so never sign, grant or trust on the strength of a match.`

func addLookupRoute(r *routes, h *handlers) {
	o := operation(chainRoutes, "GET /v1/lookup", "lookup", "The full hashes and addresses that an abbreviation stands for")
	r.add(described(o, lookupDescription), h.lookup)
}

type lookupInput struct {
	Text  string   `query:"q" required:"true" doc:"a prefix, or the form abc…def, abc… or …def, also with three dots" example:"000e18…0b969a"`
	Kinds []string `query:"kind" enum:"block,transaction,account,sha256" doc:"what to find; by default all but sha256, the hash of a recorded file or text"`
}

// lookupResult is the response of GET /v1/lookup.
type lookupResult struct {
	abbrev.Result
	Behind     string `json:"behind,omitempty" doc:"if nothing matches: why the node may not have the value yet"`
	BehindCode string `json:"behind_code,omitempty" doc:"the same for programs, as in /v1/records"`
}

func (h *handlers) lookup(ctx context.Context, in *lookupInput) (*output[lookupResult], error) {
	patterns := in.patterns()
	if len(patterns) == 0 {
		return nil, newProblem(http.StatusUnprocessableEntity,
			"query.q: want at least %d characters of a hash or an address, as in 000e18, 000e18…0b969a or …Yt5XRWTd; got %.80q",
			abbrev.MinLength, in.Text)
	}
	result := lookupResult{Matches: []abbrev.Match{}, Complete: true}
	for _, p := range patterns {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		search := &abbrev.Search{Pattern: p, Rows: abbrev.MaxRows}
		if err := h.search(search); err != nil {
			return nil, fmt.Errorf("search for %s %s: %w", p.Kind, in.Text, err)
		}
		result.Complete = result.Complete && !search.Bounded
		for _, id := range search.Found {
			height, err := h.heightOf(p.Kind, id)
			if err != nil {
				return nil, fmt.Errorf("read %s %s: %w", p.Kind, id, err)
			}
			result.Matches = append(result.Matches, abbrev.Match{Kind: p.Kind, ID: id, Height: height})
		}
	}
	if len(result.Matches) == 0 {
		return ok(result), cannotDeny(h.node)
	}
	return ok(result), nil
}

// patterns returns a pattern for each wanted kind of value that the text can abbreviate.
func (in *lookupInput) patterns() (patterns []abbrev.Pattern) {
	for _, kind := range []abbrev.Kind{abbrev.Block, abbrev.Transaction, abbrev.Account, abbrev.SHA256} {
		byDefault := len(in.Kinds) == 0 && kind != abbrev.SHA256
		wanted := byDefault || slices.Contains(in.Kinds, string(kind))
		if p, valid := abbrev.Parse(kind, people.Token(in.Text)); valid && wanted {
			patterns = append(patterns, p)
		}
	}
	return patterns
}

// search reads the memory before the store, so that it finds a transaction that enters a block meanwhile.
func (h *handlers) search(s *abbrev.Search) error {
	switch s.Kind {
	case abbrev.Transaction:
		h.searchPool(s)
	case abbrev.Account:
		if err := h.searchUnstoredAccounts(s); err != nil {
			return err
		}
	}
	return h.node.Ledger().Store().WithSnapshot(func(snapshot store.Snapshot) error { return snapshot.Search(s) })
}

// searchPool searches the pending transactions, and the recent ones that were replaced or have expired.
func (h *handlers) searchPool(s *abbrev.Search) {
	pool := h.node.Ledger().Pool()
	backlog := pool.BacklogIDs(s.Rows)
	s.Bounded = s.Bounded || len(backlog) == s.Rows
	for _, id := range slices.Concat(pool.IDs(), backlog) {
		s.Add(id.String())
	}
	recent, _ := pool.AddedSince(0, s.Rows)
	for _, id := range recent {
		if _, removed := pool.Removal(id); removed {
			s.Add(id.String())
		}
	}
}

// searchUnstoredAccounts searches the addresses that the node displays although they may have no account yet.
func (h *handlers) searchUnstoredAccounts(s *abbrev.Search) error {
	addresses, err := h.validatorsAndCandidates()
	if err != nil {
		return err
	}
	addresses = append(addresses, chain.Address(h.node.ID()), h.node.MinerAddress())
	for _, p := range h.node.Network().Peers() {
		addresses = append(addresses, chain.Address(p.ID.String()))
	}
	entries := h.node.Ledger().Pool().Entries(s.Rows)
	s.Bounded = s.Bounded || len(entries) == s.Rows
	for _, e := range entries {
		addresses = append(addresses, e.Transaction.From, e.Transaction.To)
	}
	for _, a := range addresses {
		if s.Matches(string(a)) && checkAddress(a) == nil { // a peer may have another type of key
			s.Add(string(a))
		}
	}
	return nil
}

// validatorsAndCandidates returns the validators and those that they vote on, if the chain has any.
func (h *handlers) validatorsAndCandidates() (addresses []chain.Address, err error) {
	finality, has := h.node.Finality()
	if !has {
		return nil, nil
	}
	for _, v := range finality.Validators {
		addresses = append(addresses, v.Address)
	}
	system, err := chain.ReadSystemAccount(h.node.Ledger().Store().Account)
	if err != nil {
		return nil, err
	}
	for _, ballot := range system.Ballots {
		addresses = append(addresses, ballot.Validator)
	}
	for address := range system.Validators { // One may have been added in a block that is not final yet.
		addresses = append(addresses, address)
	}
	return addresses, nil
}

// heightOf returns the height of a block or of an included transaction, and nil for anything else.
func (h *handlers) heightOf(kind abbrev.Kind, id string) (*uint64, error) {
	hash, _ := chain.ParseHash(id) // only an account has none
	switch kind {
	case abbrev.Block:
		b, err := h.node.Ledger().Store().BlockInfo(hash)
		return &b.Header.Height, err
	case abbrev.Transaction:
		at, err := h.node.Ledger().Store().Transaction(hash)
		if errors.Is(err, store.ErrNotFound) {
			return nil, nil
		}
		return &at.Height, err
	}
	return nil, nil
}
