package api

import (
	"bytes"
	"encoding/json"
	"errors"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/canonical"
	"github.com/lp2pnode/lp2pnode/internal/token"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
)

// sealed returns a block with a proof of work.
func sealed(h chain.Header, txs ...*chain.Transaction) *chain.Block {
	h.TxCount, h.TxRoot = chain.TxSummary(txs)
	for h.Hash = h.ComputeHash(); h.Hash.Compare(chain.Target(h.Difficulty)) > 0; h.Hash = h.ComputeHash() {
		h.Nonce++
	}
	return chain.NewBlock(h, txs)
}

// child returns the header of a block one second after its parent.
func child(parent chain.State, note string) chain.Header {
	return parent.NextHeader(testAddress, note, parent.Tip.Timestamp+1000)
}

// asSaved returns JSON as an editor on Windows may save it.
func asSaved(t testing.TB, raw []byte) []byte {
	t.Helper()
	var indented bytes.Buffer
	if err := json.Indent(&indented, raw, "", "\t"); err != nil {
		t.Fatal(err)
	}
	return []byte("\uFEFF" + strings.ReplaceAll(indented.String()+"\n", "\n", "\r\n"))
}

func TestEachOutcomeOfASubmittedBlockIsData(t *testing.T) {
	n := newNode(t)
	states := n.grow(t, n.ledger.Tip(), "", 13)
	_, c := serve(t, n)
	tip := states[13]
	with := func(change func(*chain.Header)) []byte {
		h := child(tip, "changed")
		change(&h)
		return sealed(h).Raw()
	}
	next := sealed(child(tip, "Hello <&>"), n.sign(1, chain.Transaction{Data: "a record"}))
	edited := func(old, replacement string) []byte {
		return bytes.Replace(next.Raw(), []byte(old), []byte(replacement), 1)
	}
	overdrawn := sealed(child(tip, ""), n.sign(1, chain.Transaction{To: testAddress, Amount: 5}))
	unsigned := *n.sign(1, chain.Transaction{})
	unsigned.Data = "another text"
	deep, err := n.ledger.RawBlock(states[1].Tip.Hash)
	if err != nil {
		t.Fatal(err)
	}
	for _, row := range []struct {
		name    string
		body    []byte
		outcome client.BlockOutcome
		rule    string
		best    bool
		words   string
	}{
		{"edited text", edited("Hello", "Hullo"), client.BlockRefused, "hash", false, "rule hash: want "},
		{"missing field", edited(`"height":14,`, ""), client.BlockRefused, "form", false, `field "height" is missing`},
		{"unknown field", edited(`"height"`, `"colour":1,"height"`), client.BlockRefused, "form", false, `unknown field "colour"`},
		{"cut off", next.Raw()[:100], client.BlockRefused, "form", false, "unexpected EOF"},
		{"header", next.Canonical(), client.BlockRefused, "form", false, `"transactions"`},
		{"too easy", with(func(h *chain.Header) { h.Difficulty = 1 }), client.BlockRefused, "difficulty", false, "want 2, got 1"},
		{"forged transaction", sealed(child(tip, ""), chain.NewTransaction(unsigned)).Raw(), client.BlockRefused, "signature", false, ""},
		{"overdrawn", overdrawn.Raw(), client.BlockRefused, "balance", false, ""},
		{"child of that", sealed(child(tip.Extend(&overdrawn.Header), "")).Raw(), client.BlockRefused, "prev_hash", false, "a valid block"},
		{"stale", sealed(child(states[1], "stale")).Raw(), client.BlockRefused, "policy", false, "more than 10 below the tip"},
		{"orphan", with(func(h *chain.Header) { h.PrevHash[0]++ }), client.BlockUnknownParent, "", false, "submit that block first"},
		{"far ahead", with(func(h *chain.Header) { h.Timestamp = canonical.MaxInteger }), client.BlockEarly, "", false, "clock"},
		{"saved by an editor", asSaved(t, next.Raw()), client.BlockStored, "", true, ""},
		{"again", next.Raw(), client.BlockKnown, "", true, ""},
		{"deep and known", deep, client.BlockKnown, "", true, ""},
		{"overtaken", sealed(child(states[11], "late")).Raw(), client.BlockStored, "", false, ""},
	} {
		got, err := c.SubmitBlock(t.Context(), row.body)
		if err != nil {
			t.Fatalf("%s: %v", row.name, err)
		}
		if got.Outcome != row.outcome || got.Rule != row.rule || got.Best != row.best || !strings.Contains(got.Detail, row.words) {
			t.Errorf("%s: want %s, rule %q, best %t and %q, got %+v", row.name, row.outcome, row.rule, row.best, row.words, got)
		}
		stored, err := n.ledger.Has(got.Hash)
		if want := row.outcome == client.BlockStored || row.outcome == client.BlockKnown; stored != want || err != nil {
			t.Errorf("%s: stored is %t, %v", row.name, stored, err)
		}
	}
	if got := n.ledger.Tip().Tip.Hash; got != next.Hash {
		t.Errorf("want the tip %s, got %s", next.Hash, got)
	}
	if events := n.Network().EventCounts(); len(events) > 0 {
		t.Errorf("want no penalty, got %v", events)
	}
}

func TestSubmittedBlockIsPublishedNowOrWhenItIsDue(t *testing.T) {
	var ahead atomic.Int64
	cfg := toyConfig()
	cfg.Now = func() time.Time { return time.Now().Add(time.Duration(ahead.Load())) }
	n := nodetest.Start(t, cfg)
	_, c := serve(t, &testNode{n.Node, n.Ledger()})
	published := func() (count uint64) {
		for _, messages := range n.Network().MessageCounts() {
			if messages.Topic == "blocks" && messages.Outcome == "own" {
				count += messages.Count
			}
		}
		return count
	}
	genesis := n.Ledger().Tip()
	soon := time.Now().Add(5 * time.Minute).Truncate(time.Second)
	early := sealed(genesis.NextHeader(testAddress, "early", uint64(soon.UnixMilli())))
	got, err := c.SubmitBlock(t.Context(), early.Raw())
	if err != nil || got.Outcome != client.BlockEarly || !got.Due.Equal(soon.Add(-15*time.Second)) || published() != 0 {
		t.Fatalf("want an early block that is not published, got %+v, %v, %d messages", got, err, published())
	}
	ahead.Store(int64(5 * time.Minute))
	got, err = c.SubmitBlock(t.Context(), sealed(child(genesis, "in time")).Raw())
	if err != nil || got.Outcome != client.BlockStored {
		t.Fatalf("got %+v, %v", got, err)
	}
	nodetest.Await(t, "both blocks to be published", func() bool { return published() == 2 })
	info, err := n.Ledger().Store().BlockInfo(early.Hash)
	if err != nil || info.Source.Origin != chain.FromAPI {
		t.Errorf("want the early block from the API, got %+v, %v", info.Source, err)
	}
}

func TestOnlyTheOperatorSubmitsBlocks(t *testing.T) {
	n := newNode(t)
	url, _ := serve(t, n)
	url += "/v1/blocks"
	raw := sealed(child(n.ledger.Tip(), "")).Raw()
	reading, _, err := token.SetOf(n.Node).Add("anna", false)
	if err != nil {
		t.Fatal(err)
	}
	resp, body := postJSON(t, url, raw)
	wantProblem(t, resp, body, http.StatusUnauthorized, "api.token")
	resp, body = postJSON(t, url, raw, "Authorization: Bearer "+reading)
	wantProblem(t, resp, body, http.StatusForbidden, "a reading token does not allow")
	resp, body = postJSON(t, url, append(raw, bytes.Repeat([]byte(" "), maxBodyBytes)...), "Authorization: Bearer "+adminToken)
	wantProblem(t, resp, body, http.StatusRequestEntityTooLarge, "")
	if height := n.ledger.Tip().Tip.Height; height != 0 {
		t.Errorf("want no block, got height %d", height)
	}
}

func TestValidatorDoesNotSignASubmittedBlock(t *testing.T) {
	cfg := toyConfig()
	cfg.DataDir, cfg.Mine = t.TempDir(), true
	own, err := node.Address(cfg)
	if err != nil {
		t.Fatal(err)
	}
	cfg.Params.Consensus, cfg.Params.Validators, cfg.Params.InitialDifficulty = "authority", chain.Validators{own: 1}, 1
	cfg.Params.Reward, cfg.Params.MaxDataBytes = 0, 2048
	n := openNode(t, cfg)
	template, _, err := n.ledger.Template(own, "sign this")
	if err != nil {
		t.Fatal(err)
	}
	_, c := serve(t, n)
	got, err := c.SubmitBlock(t.Context(), sealed(template.Header).Raw())
	if err != nil || got.Outcome != client.BlockRefused || got.Want != "a signature" {
		t.Errorf("want a refusal for the missing signature, got %+v, %v", got, err)
	}
}

func FuzzCanonicalBlock(f *testing.F) {
	rules, err := chain.NewRules(toyConfig().Params)
	if err != nil {
		f.Fatal(err)
	}
	raw := sealed(child(rules.GenesisState(), "Hello <&>")).Raw()
	f.Add(raw)
	f.Add(bytes.ReplaceAll(raw, []byte(`,"`), []byte(",\r\n \"")))
	f.Add([]byte(`{"a":0,"transactions":[],"tx_count":0}`))
	f.Fuzz(func(t *testing.T, body []byte) {
		got, err := canonicalBlock(body)
		if _, notCanonical := rules.DecodeBlock(body); notCanonical == nil && !bytes.Equal(got, body) {
			t.Fatalf("a canonical block became %s, %v", got, err)
		}
		if err != nil && !errors.Is(err, chain.ErrInvalid) {
			t.Fatalf("want a broken rule, got %v", err)
		}
	})
}
