package app

import (
	"errors"
	"net/http"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/lru"
)

// changing is a client that goes from one node to another after some requests.
type changing struct {
	from, to *world
	after    int
}

func (c *changing) RoundTrip(r *http.Request) (*http.Response, error) {
	c.after--
	if c.after < 0 {
		return c.to.client.HTTP.Transport.RoundTrip(r)
	}
	return c.from.client.HTTP.Transport.RoundTrip(r)
}

// fetch returns the page that an application gets after a block, when the stream has announced the final
// block of the first node.
func (c *changing) fetch(t *testing.T, at chain.Cursor) ([]block, error) {
	a, err := open(t.Context(), c.from.client, Config{Name: "test", Apply: count}, vfs.NewMem())
	check(t, err)
	defer a.Close()
	a.node = client.New("localhost")
	a.node.HTTP.Transport = c
	f := &fetcher{App: a, at: at}
	f.organisations, _ = lru.New[chain.Address, string](1)
	f.announced.Store(new(c.from.cursor(c.from.node.State().Height)))
	page, _, err := f.next(t.Context())
	return page, err
}

func (w *world) cursor(height uint64) chain.Cursor {
	hash, err := w.node.Store().HashAt(height)
	check(w.t, err)
	return chain.Cursor{Height: height, Hash: hash}
}

// The node that lags is honest, but has not learned that its blocks were abandoned.
func TestChangeToANodeOnAnAbandonedBranchAppliesNothingAndStopsNothing(t *testing.T) {
	t.Parallel()
	w, lagging := newWorld(t), newWorld(t)
	for range 3 {
		w.final("a")
	}
	lagging.block("abandoned")
	lagging.block("abandoned")
	for height := range uint64(2) {
		for after := range 3 {
			c := &changing{w, lagging, after}
			page, err := c.fetch(t, w.cursor(height))
			if errors.Is(err, errOtherChain) || after == 2 && len(page) == 0 {
				t.Errorf("from block %d, with a change after %d requests: got %d blocks, %v", height, after, len(page), err)
			}
			for _, b := range page {
				if b.Cursor != w.cursor(b.Height) {
					t.Errorf("from block %d, with a change after %d requests: got the abandoned block %d", height, after, b.Height)
				}
			}
		}
	}
}

func TestAnnouncedBlockDoesNotMakeAShortPageOfAnotherNodeFinal(t *testing.T) {
	t.Parallel()
	w, lagging := newWorld(t), newWorld(t)
	for range pageBlocks {
		w.block()
		lagging.block()
	}
	w.final()
	lagging.block()
	if page, _ := (&changing{w, lagging, 0}).fetch(t, w.cursor(0)); len(page) > 0 {
		t.Errorf("got %d blocks from a node that has no final one", len(page))
	}
}

func TestOrganisationDoesNotComeFromAnAbandonedBranch(t *testing.T) {
	t.Parallel()
	joining := func(organisation string) *world {
		w := newWorld(t, func(p *chain.Params) {
			p.Organisations = map[string]chain.Address{"north": address("north"), "south": address("south")}
		})
		request := w.node.Rules().SignWriterRequest(organisation, key("ann").Seed())
		w.submit(organisation, chain.Transaction{To: chain.SystemAddress, Data: chain.AddWriterOrder(request)})
		w.block()
		return w
	}
	w, lagging := joining("north"), joining("south")
	w.final("a")
	for after, want := range map[int]int{2: 0, 3: 1} { // the third request asks for the organisation
		page, err := (&changing{w, lagging, after}).fetch(t, w.cursor(1))
		if len(page) != want || want > 0 && page[0].transactions[0].Organisation != "north" {
			t.Errorf("with a change after %d requests: got %+v, %v", after, page, err)
		}
	}
}
