package api

import (
	"cmp"
	"errors"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/ending"
	"github.com/lp2pnode/lp2pnode/internal/ending/endingtest"
	"github.com/lp2pnode/lp2pnode/internal/token"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
)

const (
	templateOfTestAddress = templatePath + "?miner=" + string(testAddress)
	operatorHeader        = "Authorization: Bearer " + adminToken

	// awkwardNote has the characters that URLs and the encoders of JSON treat specially.
	awkwardNote = " 20.5 °C, <a&b>; 100%+ \"\\/\u2028\x7f\x01\n😀 "
)

func TestSealedTemplateJoinsTheChainWithTheWaitingRecord(t *testing.T) {
	withValidator := toyConfig()
	withValidator.Params.Validators = chain.Validators{testAddress: 1}
	withValidator.Params.MaxDataBytes = 2048
	for name, n := range map[string]*testNode{
		"a node that does not mine": newNode(t),
		"a miner without peers":     newMiner(t),
		"a closed ledger":           closedNode(t, ""),
		"validators":                openNode(t, withValidator),
		"organisations":             newConsortium(t),
	} {
		t.Run(name, func(t *testing.T) {
			_, c := serve(t, n)
			_, pupil := keyOf(strangerKey)
			note := awkwardNote + strings.Repeat("x", chain.MaxNoteBytes-len(awkwardNote))
			record := n.add(t, n.sign(writerKey, chain.Transaction{Data: "a record"}))
			template, err := c.Template(t.Context(), pupil, note)
			if err != nil {
				t.Fatal(err)
			}
			got, err := c.SubmitBlock(t.Context(), sealed(template.Header, template.Transactions...).Raw())
			if err != nil || !got.Best {
				t.Fatalf("want a block of the best chain, got %+v, %v", got, err)
			}
			tip, err := c.Block(t.Context(), client.Latest)
			if err != nil {
				t.Fatal(err)
			}
			if tip.Miner != pupil || tip.Data != note || tip.TxCount != 1 || tip.Transactions[0].ID() != record.ID() {
				t.Errorf("want the pupil's address and note, and the record, got %s", tip.Raw())
			}
		})
	}
}

func TestTemplateWithoutAMinerPaysTheMinerAddress(t *testing.T) {
	for _, configured := range []chain.Address{"", testAddress} {
		cfg := toyConfig()
		cfg.MinerAddress = configured
		n := openNode(t, cfg)
		_, c := serve(t, n)
		template, err := c.Template(t.Context(), "", "")
		if want := cmp.Or(configured, chain.Address(n.ID())); err != nil || template.Miner != want {
			t.Errorf("want a template for %s, got %+v, %v", want, template, err)
		}
		if status, err := c.Status(t.Context()); err != nil || status.Miner != "" {
			t.Errorf("want no miner in the status of a node that does not mine, got %+v, %v", status, err)
		}
	}
}

func TestOnlyTheOperatorGetsTemplates(t *testing.T) {
	n := newNode(t)
	url, _ := serve(t, n)
	url += templateOfTestAddress
	reading, _, err := token.SetOf(n.Node).Add("anna", false)
	if err != nil {
		t.Fatal(err)
	}
	resp, body := call(t, http.MethodGet, url)
	wantProblem(t, resp, body, http.StatusUnauthorized, "api.token")
	resp, body = call(t, http.MethodGet, url, "Authorization: Bearer "+reading)
	wantProblem(t, resp, body, http.StatusForbidden, "a reading token does not allow")
	if resp, _ := call(t, http.MethodHead, url); resp.StatusCode != http.StatusUnauthorized {
		t.Errorf("HEAD without a token: got %s", resp.Status)
	}
}

func TestTemplateNamesWhatIsWrongWithItsParameters(t *testing.T) {
	url, _ := serve(t, newNode(t))
	for path, want := range map[string]string{
		templatePath + "?miner=me": "query.miner: ",
		templatePath + "?miner=12D3KooWcpJ7As7BWAwRMfu1VU2WCqNjvq387JEYKDBj4kx6nXTN": "is not an Ed25519 peer id",
		templateOfTestAddress + "&data=x" + strings.Repeat("%C2%B0", 128):            "at most 256 bytes, got 257",
		templateOfTestAddress + "&data=%FF%0A":                                       `want a note in UTF-8, got "\xff\n"`,
		templatePath + "?miner=" + string(chain.AddressOf(make([]byte, 32))):         "no key can have",
		templateOfTestAddress + "&data=a&data=b":                                     "want one value",
		templateOfTestAddress + "&note=a":                                            "query.note: unknown",
	} {
		resp, body := call(t, http.MethodGet, url+path, operatorHeader)
		wantProblem(t, resp, body, http.StatusUnprocessableEntity, want)
	}
}

// wantNoTemplate fails unless a node refuses a template with a status, a code and words. Only status 503 invites a retry.
func wantNoTemplate(t *testing.T, n *testNode, status int, code, words string) {
	t.Helper()
	_, c := serve(t, n)
	_, err := c.Template(t.Context(), testAddress, "")
	p, ok := errors.AsType[*client.Problem](err)
	if !ok || p.Status != status || p.Code != code || !strings.Contains(p.Detail, words) {
		t.Fatalf("want status %d with the code %q and %q, got %#v", status, code, words, err)
	}
	if invitesRetry := p.RetryAfter > 0; invitesRetry != (status == http.StatusServiceUnavailable) {
		t.Errorf("status %d has Retry-After %d", status, p.RetryAfter)
	}
}

func TestValidatorsThatTakeTurnsGiveNoTemplate(t *testing.T) {
	cfg := toyConfig()
	cfg.Params.Consensus = "authority"
	cfg.Params.Validators = chain.Validators{testAddress: 1}
	cfg.Params.InitialDifficulty = 1
	cfg.Params.MaxDataBytes = 2048
	wantNoTemplate(t, openNode(t, cfg), http.StatusConflict, "", "take turns")
}

func TestNodeThatMustNotProduceBlocksGivesNoTemplate(t *testing.T) {
	t.Run("writes are paused", func(t *testing.T) {
		n := newNode(t)
		n.ledger.PauseWrites("the disk is full")
		wantNoTemplate(t, n, http.StatusServiceUnavailable, "writes_paused", "the disk is full")
	})
	t.Run("the chain has not begun", func(t *testing.T) {
		cfg := toyConfig()
		cfg.Now = func() time.Time { return time.UnixMilli(int64(cfg.Params.Timestamp)).Add(-time.Hour) }
		wantNoTemplate(t, openNode(t, cfg), http.StatusServiceUnavailable, "future_tip", "waiting for the genesis time")
	})
	// The node has no complaint about such a tip, so it is the ledger that refuses the next block.
	t.Run("the tip is as far ahead of the clock as it may be", func(t *testing.T) {
		cfg := toyConfig()
		tipTime := cfg.Params.Timestamp + 1000
		cfg.Now = func() time.Time { return time.UnixMilli(int64(tipTime - cfg.Params.MaxAheadMS())) }
		n := openNode(t, cfg)
		n.grow(t, n.ledger.Tip(), "", 1)
		wantNoTemplate(t, n, http.StatusServiceUnavailable, "future_tip", "the tip, block 1, has the timestamp")
	})
	t.Run("the ledger has ended", func(t *testing.T) {
		cfg := endingtest.Config()
		cfg.Params.Consensus = "pow"
		n := nodetest.Start(t, cfg)
		endingtest.End(t, n.Node)
		wantNoTemplate(t, &testNode{n.Node, n.Ledger()}, http.StatusConflict, ending.Code, "have ended this ledger")
	})
}

func TestAccountThatCannotHoldTheRewardGetsNoTemplate(t *testing.T) {
	cfg := toyConfig()
	cfg.Params.Allocations = map[chain.Address]uint64{testAddress: 1<<53 - 1}
	wantNoTemplate(t, openNode(t, cfg), http.StatusConflict, "", "or mine for another one")
}
