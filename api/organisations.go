package api

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/store"
	"github.com/lp2pnode/lp2pnode/internal/group/ballot"
	people "github.com/lp2pnode/lp2pnode/internal/input"
	"github.com/lp2pnode/lp2pnode/node"
)

func addOrganisationRoutes(r *routes, h *handlers) {
	r.add(operation(accountRoutes, "GET /v1/organisations", "organisations", "The organisations at the tip, and open votes on them",
		independentOfLag, readsNoBlocks), h.organisations)
	r.add(operation(accountRoutes, "GET /v1/organisations/{name}/writers", "writers", "The keys that an organisation has or had, the oldest first",
		readsNoBlocks), h.writers)
	r.add(operation(accountRoutes, "GET /v1/blocks/{ref}/names", "blockNames", "The organisation of each sender in a block", independentOfPin), h.blockNames)
}

// organisationSystemAccount returns the system account at the tip of a chain with organisations.
func (h *handlers) organisationSystemAccount() (systemAccountView, error) {
	if params := h.node.Rules().Params; params.Organisations == nil {
		return systemAccountView{}, newProblem(http.StatusNotFound, "chain %s has no organisations, so every key may write: lp2pnode genesis new --organisation creates a chain with them", params.ChainID)
	}
	return h.readSystemAccount(h.node.Ledger().Final())
}

func (h *handlers) organisations(ctx context.Context, _ *struct{}) (*output[client.Organisations], error) {
	var code, behind string
	if h.node.Rules().Params.Organisations != nil {
		code, behind = h.node.Behind(ctx)
	}
	system, err := h.organisationSystemAccount()
	if err != nil {
		return nil, err
	}
	out := organisationsOf(system)
	out.BehindCode, out.Behind = code, behind
	return ok(out), nil
}

func organisationsOf(system systemAccountView) client.Organisations {
	out := client.Organisations{Proposals: []client.OrganisationProposal{}, Decided: system.onOrganisations}
	for _, name := range slices.Sorted(maps.Keys(system.Organisations)) {
		out.Organisations = append(out.Organisations, client.Organisation{Name: name, Administrator: system.Organisations[name]})
	}
	for _, voter := range slices.Sorted(maps.Keys(system.OrganisationBallots)) {
		b := system.OrganisationBallots[voter]
		if b.Organisation == ballot.PlaceholderName(voter) {
			continue
		}
		out.Proposals = append(out.Proposals, client.OrganisationProposal{Voter: voter, Organisation: b.Organisation, Administrator: b.Administrator})
	}
	return out
}

// knownOrganisation returns a name as the system account has it, or a problem.
func (h *handlers) knownOrganisation(field, text string) (string, error) {
	name, err := people.Organisation(text)
	if err != nil {
		return "", newProblem(http.StatusUnprocessableEntity, "%s: %v", field, err)
	}
	system, err := h.organisationSystemAccount()
	if err != nil {
		return "", err
	}
	if _, known := system.Organisations[name]; !known {
		return "", newProblem(http.StatusNotFound, "there is no organisation %s; lp2pnode organisation list shows them", name)
	}
	return name, nil
}

// issuer reads the query parameter from, which may be empty.
func (h *handlers) issuer(from string) (key chain.Address, organisation string, err error) {
	switch {
	case from == "":
	case h.node.Rules().Params.Organisations == nil:
		key, err = people.Address(from)
	default:
		key, organisation, err = people.Issuer(from)
	}
	if err != nil {
		return "", "", newProblem(http.StatusUnprocessableEntity, "query.from: %v", err)
	}
	return key, organisation, nil
}

type writersInput struct {
	Name  string `path:"name" doc:"of an organisation" example:"north"`
	After string `query:"after" doc:"the field next of the page before"`
	Limit int    `query:"limit" minimum:"1" maximum:"1000" default:"100" doc:"number of keys"`
}

func (h *handlers) writers(ctx context.Context, in *writersInput) (*output[client.WriterPage], error) {
	after, err := parsePosition("after", in.After)
	if err != nil {
		return nil, err
	}
	name, err := h.knownOrganisation("path.name", in.Name)
	if err != nil {
		return nil, err
	}
	var page client.WriterPage
	page.BehindCode, page.Behind = h.node.Behind(ctx)
	found, err := h.node.Ledger().Store().Writers(name, after, in.Limit+1)
	if err != nil {
		return nil, fmt.Errorf("read the keys of %s: %w", name, err)
	}
	if len(found) > in.Limit {
		found = found[:in.Limit]
		last := found[in.Limit-1].Position
		page.Next = fmt.Sprintf("%d:%d", last.Height, last.Index)
	}
	page.Writers = convert(found, func(e store.WriterEntry) client.WriterEntry {
		return client.WriterEntry{Address: e.Key, Writer: e.Writer}
	})
	return ok(page), nil
}

type blockNamesInput struct {
	Ref string `path:"ref" doc:"a height on the best chain, the hash of any known block, or latest" example:"latest"`
}

func (h *handlers) blockNames(_ context.Context, in *blockNamesInput) (*output[client.Names], error) {
	hash, err := h.blockHash(in.Ref)
	if err != nil {
		return nil, err
	}
	b, err := h.node.Ledger().Store().Block(hash)
	if errors.Is(err, store.ErrNotFound) {
		return nil, newProblem(http.StatusNotFound, "this node does not have block %s", hash)
	}
	if err != nil {
		return nil, fmt.Errorf("read block %s: %w", hash, err)
	}
	names, err := namesOf(h.node, b.Transactions...)
	return ok(names), err
}

// namesOf returns the organisations that the senders of transactions have at the tip.
func namesOf(n *node.Node, txs ...*chain.Transaction) (client.Names, error) {
	names := client.Names{}
	if n.Rules().Params.Organisations == nil {
		return names, nil
	}
	for _, tx := range txs {
		if _, seen := names[tx.From]; seen {
			continue
		}
		w, err := n.Ledger().Store().Writer(tx.From)
		if err != nil {
			return nil, err
		}
		names[tx.From] = w.Name()
	}
	maps.DeleteFunc(names, func(_ chain.Address, name string) bool { return name == "" })
	return names, nil
}

// nameOf returns the organisation of a transaction's sender, or "". tx may be nil.
func nameOf(n *node.Node, tx *chain.Transaction) (string, error) {
	if tx == nil {
		return "", nil
	}
	w, err := n.Ledger().Store().Writer(tx.From)
	return w.Name(), err
}
