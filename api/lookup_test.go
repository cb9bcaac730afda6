package api

import (
	"encoding/json"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/store"
	"github.com/lp2pnode/lp2pnode/internal/abbrev"
)

func lookUp(t *testing.T, base, text, kinds string) (result abbrev.Result) {
	t.Helper()
	query := url.Values{"q": {text}}
	if kinds != "" {
		query.Set("kind", kinds)
	}
	resp, body := call(t, "GET", base+"/v1/lookup?"+query.Encode())
	if err := json.Unmarshal(body, &result); err != nil || resp.StatusCode != http.StatusOK || result.Matches == nil {
		t.Fatalf("%s: %s: %s", text, resp.Status, body)
	}
	return result
}

func TestLookupFindsEveryFormOfAbbreviation(t *testing.T) {
	_, miner := keyOf(1)
	_, payee := keyOf(2)
	_, recorder := keyOf(3)
	_, allocated := keyOf(4)
	cfg := toyConfig()
	cfg.Params.Allocations = map[chain.Address]uint64{allocated: 5, miner: 500}
	cfg.Params.Reward = 0 // so testAddress has a history, but no account
	n := openNode(t, cfg)
	side := n.grow(t, n.ledger.Tip(), "side", 1)
	n.grow(t, side[0], "best", 2)
	included := n.add(t, n.sign(1, chain.Transaction{Data: "a record"}))
	block := n.mine(t, miner)
	replaced := n.add(t, n.sign(1, chain.Transaction{Nonce: 1, Fee: 1}))
	pending := n.add(t, n.sign(1, chain.Transaction{Nonce: 1, Fee: 50, To: payee, Amount: 1}))
	n.add(t, n.sign(3, chain.Transaction{Data: "another"}))
	base, _ := serve(t, n)

	for name, want := range map[string]abbrev.Match{
		"genesis":              {Kind: abbrev.Block, ID: n.Rules().Genesis().Hash.String(), Height: new(uint64(0))},
		"best block":           {Kind: abbrev.Block, ID: block.Hash.String(), Height: new(uint64(3))},
		"side branch":          {Kind: abbrev.Block, ID: side[1].Tip.Hash.String(), Height: new(uint64(1))},
		"included transaction": {Kind: abbrev.Transaction, ID: included.ID().String(), Height: new(uint64(3))},
		"pending transaction":  {Kind: abbrev.Transaction, ID: pending.ID().String()},
		"replaced transaction": {Kind: abbrev.Transaction, ID: replaced.ID().String()},
		"sender":               {Kind: abbrev.Account, ID: string(miner)},
		"allocation":           {Kind: abbrev.Account, ID: string(allocated)},
		"unpaid miner":         {Kind: abbrev.Account, ID: string(testAddress)},
		"pending recipient":    {Kind: abbrev.Account, ID: string(payee)},
		"pending sender":       {Kind: abbrev.Account, ID: string(recorder)},
		"the node":             {Kind: abbrev.Account, ID: n.ID()},
		"recorded text":        {Kind: abbrev.SHA256, ID: chain.DataHashes("a record")[0].String()},
	} {
		id, short := want.ID, abbrev.Shorten(want.ID)
		forms := []string{id, short, " " + short + "\n", strings.Replace(short, "…", "...", 1), id[:15], id[:16] + "…", "…" + id[len(id)-9:]}
		if want.Kind != abbrev.Account {
			forms = append(forms, "0x"+strings.ToUpper(id[:12]))
		}
		kinds := []string{string(want.Kind), "block,transaction,account,sha256"}
		if want.Kind != abbrev.SHA256 {
			kinds = append(kinds, "")
		}
		wanted, _ := json.Marshal(abbrev.Result{Matches: []abbrev.Match{want}, Complete: true})
		for _, form := range forms {
			for _, kind := range kinds {
				if got, _ := json.Marshal(lookUp(t, base, form, kind)); string(got) != string(wanted) {
					t.Errorf("%s as %q of kind %q: want %s, got %s", name, form, kind, wanted, got)
				}
			}
		}
	}
	if got := lookUp(t, base, block.Hash.Short(), "transaction"); len(got.Matches) > 0 || !got.Complete {
		t.Errorf("a block's hash as a transaction: got %+v", got)
	}
}

func TestLookupFindsAValidatorWithoutAnAccount(t *testing.T) {
	cfg := toyConfig()
	cfg.Params.Validators, cfg.Params.MaxDataBytes = chain.Validators{testAddress: 1}, 2048
	base, _ := serve(t, openNode(t, cfg))
	got := lookUp(t, base, abbrev.Shorten(string(testAddress)), "")
	if !slices.Equal(got.Matches, []abbrev.Match{{Kind: abbrev.Account, ID: string(testAddress)}}) {
		t.Errorf("got %+v", got)
	}
}

func TestLookupRefusesWhatIsNoAbbreviation(t *testing.T) {
	base, _ := serve(t, newNode(t))
	for _, text := range []string{"abc", "…", "12D3KooW…", "12D3KooWabc", "report.pdf", "ab…cd…ef", "Yt5XRWTd", strings.Repeat("a", 65)} {
		resp, body := call(t, "GET", base+"/v1/lookup?q="+url.QueryEscape(text))
		wantProblem(t, resp, body, http.StatusUnprocessableEntity, "want at least 4 characters of a hash or an address")
	}
	resp, body := call(t, "GET", base+"/v1/lookup?q=abcd&kind=peer")
	wantProblem(t, resp, body, http.StatusUnprocessableEntity, "query.kind")
}

func TestOtherRoutesSayWhereToGetTheFullValue(t *testing.T) {
	base, _ := serve(t, newNode(t))
	hash, address := url.PathEscape("000e18…0b969a"), url.PathEscape("…4kx6nXTN")
	for route, want := range map[string]string{
		"GET /v1/blocks/" + hash:                  "GET /v1/lookup",
		"GET /v1/transactions/" + hash:            "GET /v1/lookup",
		"GET /v1/records/" + hash:                 "GET /v1/lookup",
		"GET /v1/accounts/" + address:             "GET /v1/lookup",
		"GET /v1/records?id=" + hash:              "from its source",
		"GET /v1/records?from=" + address:         "from its source",
		"DELETE /v1/admin/bans?id=" + address:     "from its source",
		"DELETE /v1/admin/removals?id=" + address: "from its source",
	} {
		method, path, _ := strings.Cut(route, " ")
		resp, body := call(t, method, base+path, "Authorization: Bearer "+adminToken)
		wantProblem(t, resp, body, http.StatusUnprocessableEntity, want)
	}
}

func FuzzAbbreviation(f *testing.F) {
	for _, text := range []string{"000e18…0b969a", "...4kx6nXTN", "12D3KooWzzzz", "0XABCD…", string(testAddress)} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		for kind, full := range map[abbrev.Kind]string{abbrev.Block: chain.Hash{0, 0x0e, 0x18}.String(), abbrev.Account: string(testAddress)} {
			p, valid := abbrev.Parse(kind, text)
			if !valid {
				continue
			}
			first, before := p.First(), p.Before(full)
			if len(first) != 0 && len(first) != 32 || before && p.Matches(full) {
				t.Errorf("%s %q: the search starts at %x, and ends before a match: %v", kind, text, first, before)
			}
		}
	})
}

func TestSearchSaysWhenItReachesItsBound(t *testing.T) {
	n := newNode(t)
	states := n.grow(t, n.ledger.Tip(), "", 20)
	for name, c := range map[string]struct {
		kind           abbrev.Kind
		text, id       string
		found, bounded bool
	}{
		"a new block by its end":        {abbrev.Block, "…" + states[19].Tip.Hash.String()[56:], states[19].Tip.Hash.String(), true, true},
		"an old block by its start":     {abbrev.Block, states[1].Tip.Hash.Short(), states[1].Tip.Hash.String(), true, false},
		"no block":                      {abbrev.Block, "…00000000", "", false, true},
		"an account with a long record": {abbrev.Account, abbrev.Shorten(string(testAddress)), string(testAddress), true, false},
	} {
		p, _ := abbrev.Parse(c.kind, c.text)
		search := &abbrev.Search{Pattern: p, Rows: 3}
		if err := n.Store().WithSnapshot(func(s store.Snapshot) error { return s.Search(search) }); err != nil {
			t.Fatal(err)
		}
		if slices.Contains(search.Found, c.id) != c.found || search.Bounded != c.bounded {
			t.Errorf("%s: want found %v and bounded %v, got %+v", name, c.found, c.bounded, search)
		}
	}
}

func TestSearchKeepsTenMatches(t *testing.T) {
	p, _ := abbrev.Parse(abbrev.Block, "0000")
	search := abbrev.Search{Pattern: p}
	for i := range abbrev.MaxMatches + 1 {
		if search.Bounded {
			t.Fatalf("the search is bounded after %d matches", i)
		}
		search.Add(chain.Hash{31: byte(i)}.String())
	}
	if len(search.Found) != abbrev.MaxMatches || !search.Bounded {
		t.Errorf("got %+v", search)
	}
}
