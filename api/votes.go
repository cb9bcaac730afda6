package api

import (
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/store"
	"github.com/lp2pnode/lp2pnode/internal/ending"
	"github.com/lp2pnode/lp2pnode/internal/group/ballot"
)

// systemAccountView is the system account at the tip, with the votes that lead to it from a final block.
type systemAccountView struct {
	*chain.SystemAccount
	final                         chain.Final
	onValidators, onOrganisations []client.Vote // decided after final, the earliest first
}

// readSystemAccount returns the view from a final block. It begins again if a reorg takes a block away under it.
func (h *handlers) readSystemAccount(final chain.Final) (systemAccountView, error) {
	const attempts = 3
	for range attempts {
		view, err := h.tryReadSystemAccount(final)
		if !errors.Is(err, store.ErrNotFound) {
			return view, err
		}
	}
	return systemAccountView{}, newProblem(http.StatusServiceUnavailable, "the node's chain has changed while it read the votes; try again")
}

func (h *handlers) tryReadSystemAccount(final chain.Final) (view systemAccountView, err error) {
	st := h.node.Store()
	view.final = final
	view.SystemAccount, err = chain.ReadSystemAccount(st.Account)
	if err != nil || h.node.Rules().Params.Consensus == "stake" { // Nobody votes there.
		return view, err
	}
	blocks, err := blocksWithOrders(st, final.Height)
	if err != nil {
		return view, err
	}
	for _, hash := range blocks {
		before, after, err := systemAccountsAround(st, hash)
		if err != nil {
			return view, err
		}
		if after == nil {
			continue
		}
		view.SystemAccount = after // The block may have arrived since the system account was read.
		if maps.Equal(before.Validators, after.Validators) && maps.Equal(before.Organisations, after.Organisations) {
			continue
		}
		block, err := st.Block(hash)
		if err != nil {
			return view, fmt.Errorf("read block %s: %w", hash, err)
		}
		onValidators, onOrganisations := ballot.DecidedIn(block, before, after)
		view.onValidators = append(view.onValidators, onValidators...)
		view.onOrganisations = append(view.onOrganisations, onOrganisations...)
	}
	return view, nil
}

// blocksWithOrders returns the blocks above a height that have a transaction to the system account, the lowest first.
func blocksWithOrders(st *store.Store, above uint64) (blocks []chain.Hash, err error) {
	var before *store.TxPos
	for {
		latest, err := st.History(chain.SystemAddress, before, 1)
		if err != nil {
			return nil, fmt.Errorf("read the governance transactions: %w", err)
		}
		if len(latest) == 0 || latest[0].Height <= above {
			slices.Reverse(blocks)
			return blocks, nil
		}
		blocks = append(blocks, latest[0].Block)
		before = &store.TxPos{Height: latest[0].Height}
	}
}

// systemAccountsAround returns the system account before and after a block of the best chain, or nil if the block leaves it alone.
func systemAccountsAround(st *store.Store, block chain.Hash) (before, after *chain.SystemAccount, err error) {
	diff, err := st.UndoData(block)
	if err != nil {
		return nil, nil, fmt.Errorf("read the changes of block %s: %w", block, err)
	}
	i := slices.IndexFunc(diff, func(c chain.AccountChange) bool { return c.Address == chain.SystemAddress })
	if i < 0 {
		return nil, nil, nil
	}
	before, errBefore := chain.ReadSystemAccount(func(chain.Address) (chain.Account, error) { return diff[i].Old, nil })
	after, errAfter := chain.ReadSystemAccount(func(chain.Address) (chain.Account, error) { return diff[i].New, nil })
	return before, after, errors.Join(errBefore, errAfter)
}

// votes returns the votes that are decided after a final block, and the open ones. If the system account cannot be read, it
// returns none, and the check of the store says why.
func (h *handlers) votes(final chain.Final) []client.Vote {
	rules := h.node.Rules()
	if rules.Params.Validators == nil || ending.IsLast(final.ProofStart, rules) {
		return nil
	}
	nominees := h.nominees()
	if rules.Params.Consensus == "stake" && len(nominees) == 0 { // The system account is large there.
		return nil
	}
	view, err := h.readSystemAccount(final)
	if err != nil {
		return nil
	}
	open := len(nominees) + len(view.Ballots) + len(view.OrganisationBallots)
	if open+len(view.onValidators)+len(view.onOrganisations) == 0 {
		return nil
	}
	self := chain.Address(h.node.ID())
	v := h.validatorsOf(view)
	all := organisationsOf(view)
	return slices.Concat(ballot.Decided(&v, &all), ballot.Open(self, &v, &all), ballot.OnOwner(self, &v, nominees))
}

// nominees returns the choice of each validator that nominates another node of the network than its owner.
func (h *handlers) nominees() map[chain.Address]chain.Address {
	list := h.node.Admission().Members()
	document := list.Document()
	if document == nil {
		return nil
	}
	state := list.State()
	nominees := map[chain.Address]chain.Address{}
	for voter, n := range state.Nominations {
		isAdmitted := slices.Contains(document.Members, n.Owner) || state.Validators[n.Owner] > 0
		if isAdmitted && n.Owner != document.Owner {
			nominees[voter] = n.Owner
		}
	}
	return nominees
}

// voteMetrics implements prometheus.Collector. It counts the votes of /v1/status.
type voteMetrics struct{ handlers *handlers }

// Describe implements prometheus.Collector.
func (voteMetrics) Describe(chan<- *prometheus.Desc) {}

// Collect implements prometheus.Collector.
func (m voteMetrics) Collect(to chan<- prometheus.Metric) {
	n := m.handlers.node
	if n.Rules().Params.Validators == nil {
		return
	}
	votes := m.handlers.votes(n.Ledger().Final())
	count := func(name, help string, matches func(client.Vote) bool) {
		desc := prometheus.NewDesc(name, help, []string{"kind"}, nil)
		counts := map[string]float64{}
		for _, vote := range votes {
			if matches(vote) {
				counts[vote.Kind]++
			}
		}
		for _, kind := range ballot.Kinds {
			to <- prometheus.MustNewConstMetric(desc, prometheus.GaugeValue, counts[kind], kind)
		}
	}
	count("lp2pnode_votes_open", "Changes for which some validators have voted, but not enough. Absent on a chain without validators.",
		func(vote client.Vote) bool { return vote.DecidedAt == 0 })
	count("lp2pnode_votes_waiting", "Open votes that this node, a validator, has not cast. Absent on a chain without validators.",
		func(vote client.Vote) bool { return vote.Waiting })
	count("lp2pnode_votes_decided", "Changes whose deciding vote is in a block that is not final yet. Absent on a chain without validators.",
		func(vote client.Vote) bool { return vote.DecidedAt > 0 })
}
