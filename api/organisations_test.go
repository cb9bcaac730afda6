package api

import (
	"encoding/json"
	"errors"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
)

// The keys of the chain of newConsortium.
const validatorKey, northKey, writerKey, strangerKey = 1, 2, 3, 4

func (n *testNode) request(organisation string, seed byte) chain.WriterRequest {
	key, _ := keyOf(seed)
	return n.Rules().SignWriterRequest(organisation, key.Seed())
}

// newConsortium returns a node whose block 1 adds a writer to north.
func newConsortium(t *testing.T) *testNode {
	t.Helper()
	_, validator := keyOf(validatorKey)
	_, administrator := keyOf(northKey)
	cfg := toyConfig()
	cfg.Params.Validators, cfg.Params.MaxDataBytes = chain.Validators{validator: 1, testAddress: 1}, 2048
	cfg.Params.Organisations = map[string]chain.Address{"north": administrator}
	n := openNode(t, cfg)
	n.add(t, n.sign(northKey, chain.Transaction{To: chain.SystemAddress, Data: chain.AddWriterOrder(n.request("north", writerKey))}))
	n.mine(t, testAddress)
	return n
}

func TestValidatorThatWasNeverAPeerHasTheNameInItsBlocks(t *testing.T) {
	_, administrator := keyOf(northKey)
	for note, want := range map[string]string{"north": "north", "any text": ""} {
		cfg := toyConfig()
		cfg.FS = vfs.NewMem()
		cfg.DataDir = "/validator"
		validator, err := node.Address(cfg)
		if err != nil {
			t.Fatal(err)
		}
		cfg.Params.Consensus = "authority"
		cfg.Params.BlockIntervalMS = 100
		cfg.Params.InitialDifficulty = 1
		cfg.Params.RetargetWindow = 0
		cfg.Params.MaxDataBytes = 2048
		cfg.Params.Validators = chain.Validators{validator: 1}
		cfg.Params.Organisations = map[string]chain.Address{"north": administrator}
		follower := toyConfig()
		follower.Params = cfg.Params
		n := openNode(t, follower)

		cfg.Mine = true
		cfg.MineAlone = true
		cfg.BlockData = note
		producer := nodetest.Start(t, cfg)
		nodetest.AwaitHeight(t, 1, producer)
		hash, err := producer.Store().HashAt(1)
		if err != nil {
			t.Fatal(err)
		}
		block, err := producer.Store().Block(hash)
		if err == nil {
			_, err = n.ledger.AddBlocks(chain.Source{Origin: chain.FromGossip}, block)
		}
		if err != nil {
			t.Fatal(err)
		}
		_, c := serve(t, n)
		if got, err := c.Validators(t.Context()); err != nil || got.Validators[0].Name != want {
			t.Errorf("with the note %q, want the name %q, got %+v, %v", note, want, got, err)
		}
	}
}

func TestEveryViewOfARecordHasItsOrganisation(t *testing.T) {
	n := newConsortium(t)
	url, _ := serve(t, n)
	tx := n.add(t, n.sign(writerKey, chain.Transaction{Data: "minutes"}))
	hash := chain.DataHashes(tx.Data)[0].String()
	require := func(paths ...string) {
		t.Helper()
		for _, path := range paths {
			if _, body := call(t, "GET", url+path); !strings.Contains(string(body), `"organisation":"north"`) {
				t.Errorf("%s: got %s", path, body)
			}
		}
	}
	require("/v1/pool", "/v1/transactions/"+tx.ID().String(), "/v1/accounts/"+string(tx.From))
	n.mine(t, testAddress)
	require("/v1/transactions/"+tx.ID().String(), "/v1/accounts/"+string(tx.From)+"/history", "/v1/records/"+hash,
		"/v1/records?sha256="+hash, "/v1/records?from=North&sha256="+hash, "/v1/records?from="+string(tx.From)+"&sha256="+hash)
	_, body := call(t, "GET", url+"/v1/blocks/latest/names")
	wantParts(t, body, `{"`+string(tx.From)+`":"north"}`)
	resp, body := call(t, "GET", url+"/v1/records?from=nrth&sha256="+hash)
	wantProblem(t, resp, body, http.StatusNotFound, "there is no organisation nrth")
}

func TestEventsHaveNames(t *testing.T) {
	n := newConsortium(t)
	_, c := serve(t, n)
	_, administrator := keyOf(northKey)
	var tx *chain.Transaction
	for e, err := range c.Events(t.Context(), n.Rules().Genesis().Cursor(), client.EventBlock, client.EventTransaction) {
		if err != nil {
			t.Fatal(err)
		}
		from := administrator
		if tx != nil {
			from = tx.From
		}
		if got := e.Organisation(from); got != "north" {
			t.Fatalf("event %s: got the name %q", e.Kind, got)
		}
		switch {
		case tx == nil:
			tx = n.add(t, n.sign(writerKey, chain.Transaction{Data: "minutes"}))
		case e.Kind == client.EventTransaction:
			n.mine(t, testAddress)
		default:
			return
		}
	}
}

func TestOrganisationsAndTheirKeysAreListed(t *testing.T) {
	n := newConsortium(t)
	url, c := serve(t, n)
	_, writer := keyOf(writerKey)
	proposed := n.request("north", strangerKey)
	n.add(t, n.sign(northKey, chain.Transaction{Nonce: 1, To: chain.SystemAddress, Data: chain.RevokeWriterOrder(writer, 1)}))
	vote := n.add(t, n.sign(validatorKey, chain.Transaction{To: chain.SystemAddress, Data: chain.AdministratorOrder(proposed)}))
	n.mine(t, testAddress)
	all, err := c.Organisations(t.Context())
	if want := []client.OrganisationProposal{{Voter: vote.From, Organisation: "north", Administrator: proposed.Key}}; err != nil || len(all.Organisations) != 1 || !slices.Equal(all.Proposals, want) {
		t.Errorf("got %+v, %v", all, err)
	}
	var keys, paged []client.WriterEntry
	for w, err := range c.Writers(t.Context(), "north") {
		if err != nil {
			t.Fatal(err)
		}
		keys = append(keys, w)
	}
	want := []client.WriterEntry{
		{Address: all.Organisations[0].Administrator, Organisation: "north", State: chain.WriterAdministrator},
		{Address: writer, Organisation: "north", State: chain.WriterStolen, Added: 1, Revoked: 2, StolenSince: 1},
		{Address: proposed.Key, Organisation: "north", State: chain.WriterProposed, Added: 2},
	}
	for page := (client.WriterPage{}); len(paged) == 0 || page.Next != ""; paged = append(paged, page.Writers...) {
		_, body := call(t, "GET", url+"/v1/organisations/north/writers?limit=1&after="+page.Next)
		if page = (client.WriterPage{}); json.Unmarshal(body, &page) != nil || len(page.Writers) != 1 {
			t.Fatalf("got %s", body)
		}
	}
	if !slices.Equal(keys, want) || !slices.Equal(paged, want) {
		t.Errorf("got %+v, and by pages %+v; want %+v", keys, paged, want)
	}
	if a, err := c.Account(t.Context(), proposed.Key); err != nil || a.Organisation != "" || a.Writer != want[2].Writer {
		t.Errorf("a proposed key: got %+v, %v", a, err)
	}
}

func TestStrangerGetsTheWayToBeAdmitted(t *testing.T) {
	n := newConsortium(t)
	_, c := serve(t, n)
	_, err := c.Submit(t.Context(), n.sign(strangerKey, chain.Transaction{Data: "spam"}))
	if p, ok := errors.AsType[*client.Problem](err); !ok || p.Status != http.StatusConflict || p.Rule != "writer" || !strings.Contains(p.Detail, "lp2pnode writer request") {
		t.Errorf("got %v", err)
	}
}

func TestVerdictOfTheNodeNamesOrganisationAndTheft(t *testing.T) {
	n := newConsortium(t)
	url, c := serve(t, n)
	tx := n.add(t, n.sign(writerKey, chain.Transaction{Data: "minutes"}))
	n.mine(t, testAddress)
	n.add(t, n.sign(northKey, chain.Transaction{Nonce: 1, To: chain.SystemAddress, Data: chain.RevokeWriterOrder(tx.From, 2)}))
	n.mine(t, testAddress)
	receipt, err := c.Receipt(t.Context(), tx.ID())
	if err != nil {
		t.Fatal(err)
	}
	var unconfirmed, check client.ReceiptCheck
	_, raw := postJSON(t, url+"/v1/receipts/verify?accept=stolen", receipt.Canonical())
	if err := json.Unmarshal(raw, &unconfirmed); err != nil || unconfirmed.Code != record.CodeNodeLacksBlock {
		t.Errorf("a node without a quorum vouches for a block that is not final: %+v, %v", unconfirmed, err)
	}
	_, raw = postJSON(t, url+"/v1/receipts/verify?trust="+receipt.Tip.Hash.String(), receipt.Canonical())
	if err := json.Unmarshal(raw, &check); err != nil || check.Organisation != "north" || check.Status != record.Stolen || check.Code != record.CodeStolen || check.Proved || !strings.Contains(check.Detail, ", from north, but its key was reported stolen for that time") {
		t.Errorf("got %+v, %v", check, err)
	}
	for query, want := range map[string]string{"accept=erased,stolen": `"result":"VALID"`, "accept=stolen&current": `"result":"NOT VALID"`, "accept=differs": "query.accept: want stolen"} {
		_, body := postJSON(t, url+"/v1/receipts/verify?"+query, receipt.Canonical())
		wantParts(t, body, want)
	}
	_, body := postJSON(t, url+"/v1/receipts/verify?from=south", receipt.Canonical())
	wantParts(t, body, "NOT VALID: stolen: the record is not from south")
}

func TestChainWithoutOrganisationsSaysSo(t *testing.T) {
	url, _ := serve(t, newNode(t))
	for _, path := range []string{"/v1/organisations", "/v1/organisations/north/writers"} {
		resp, body := call(t, "GET", url+path)
		wantProblem(t, resp, body, http.StatusNotFound, "has no organisations")
	}
}
