package client

import (
	"context"
	"iter"
	"net/url"

	"github.com/lp2pnode/lp2pnode/chain"
)

// Organisations are those of a chain at the tip, GET /v1/organisations.
type Organisations struct {
	Organisations []Organisation         `json:"organisations" doc:"by name, also the removed ones"`
	Proposals     []OrganisationProposal `json:"proposals" doc:"open votes of validators"`
	Decided       []Vote                 `json:"decided,omitempty" doc:"changes that have passed in blocks that are not final yet, which organisations has already; the earliest first"`

	Behind     string `json:"behind,omitempty" doc:"why the node may lack the latest governance transactions, such as a revocation"`
	BehindCode string `json:"behind_code,omitempty" doc:"the same for programs, as in /v1/records"`
}

// Organisation is a name that the genesis file or the validators have admitted.
type Organisation struct {
	Name          string        `json:"name"`
	Administrator chain.Address `json:"administrator,omitempty" doc:"the key that adds and revokes writers; absent if the organisation is removed"`
}

// OrganisationProposal is the open vote of a validator on an organisation.
type OrganisationProposal struct {
	Voter         chain.Address `json:"voter"`
	Organisation  string        `json:"organisation"`
	Administrator chain.Address `json:"administrator,omitempty" doc:"the proposed key; absent in a vote to remove the organisation"`
}

// Organisations returns the organisations of the chain. A chain without any is a *Problem.
func (c *Client) Organisations(ctx context.Context) (*Organisations, error) {
	return c.get[*Organisations](ctx, "/v1/organisations")
}

// WriterPage is a page of an organisation's keys, GET /v1/organisations/{name}/writers.
type WriterPage struct {
	Writers []WriterEntry `json:"writers" doc:"the oldest first"`
	Next    string        `json:"next,omitempty" doc:"send it as after to get the next page; absent on the last one"`

	Behind     string `json:"behind,omitempty" doc:"why the node may lack the latest governance transactions, such as a revocation"`
	BehindCode string `json:"behind_code,omitempty" doc:"the same for programs, as in /v1/records"`
}

// WriterEntry is a key of an organisation.
type WriterEntry struct {
	Address chain.Address `json:"address"`
	chain.Writer
}

// Writers iterates over all keys that an organisation has or had, the oldest first, up to the last
// one or an error.
func (c *Client) Writers(ctx context.Context, organisation string) iter.Seq2[WriterEntry, error] {
	return func(yield func(WriterEntry, error) bool) {
		for after := ""; ; {
			query := url.Values{"after": {after}, "limit": {"1000"}}
			page, err := c.get[*WriterPage](ctx, "/v1/organisations/"+url.PathEscape(organisation)+"/writers?"+query.Encode())
			if err != nil {
				yield(WriterEntry{}, err)
				return
			}
			for _, w := range page.Writers {
				if !yield(w, nil) {
					return
				}
			}
			if page.Next == "" || page.Next == after {
				return
			}
			after = page.Next
		}
	}
}

// Names has the organisation of each sender of a block that has one.
type Names map[chain.Address]string

// BlockNames returns the organisations of the senders in a block, which ref names as for Block.
// They are the node's word: only a receipt proves a name.
func (c *Client) BlockNames(ctx context.Context, ref string) (Names, error) {
	return c.get[Names](ctx, "/v1/blocks/"+url.PathEscape(ref)+"/names")
}
