package main

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/keys"
)

func TestResultsOfANodeThatIsCutOffGetAWarning(t *testing.T) {
	const warning = "warning: the node is cut off"
	d := newDesk(t, func(*node.Config) {}) // It has no peers, and produces no blocks.
	d.want("record --text one --subject permit", exitSuccess, warning)
	id := d.last
	d.mine(6)
	d.want("receipt "+id+" --out @r", exitSuccess, warning)
	for _, line := range []string{"tx " + id, "account default", "pool", "records", "record --text two"} {
		d.want(line, exitSuccess, "warning: the node")
		d.want(line+" --json", exitSuccess, `"cut_off": ?"it has no peers"`)
	}
	d.want("status", exitSuccess, "synced +unknown")
	d.want("verify @r --text one --current", 2, "^NOT PROVED YET")
}

// TestWarningsOutlastAChangeOfTheNodesAddress names a node as localhost, which a command replaces
// by the node's own address when it takes the node's token.
func TestWarningsOutlastAChangeOfTheNodesAddress(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		w.Header().Set(client.CutOffHeader, "it has no peers")
		fmt.Fprint(w, "{}")
	}))
	defer server.Close()
	dir := t.TempDir()
	write(t, filepath.Join(dir, "api.token"), strings.Repeat("5e", 32))
	write(t, filepath.Join(dir, "node.json"), fmt.Sprintf(`{"pid":1,"api":%q}`, server.URL))
	var out strings.Builder
	warnings, api := &nodeWarnings{out: toFile(&out)}, client.New(strings.Replace(server.URL, "127.0.0.1", "localhost", 1))
	warnings.watch(api)
	api.SetLocalToken(dir)
	if _, err := api.Pool(t.Context(), 0, 0); err != nil || api.URL() != server.URL {
		t.Fatalf("want an answer of %s, got one of %s and %v", server.URL, api.URL(), err)
	}
	warnings.flush()
	if !strings.Contains(out.String(), "the node is cut off") {
		t.Errorf("want a warning, got %q", &out)
	}
}

func TestStrandedPaymentIsListedAndReleasedOnlyAfterAWarning(t *testing.T) {
	key := keys.Generate()
	d := newDesk(t, func(cfg *node.Config) {
		cfg.Mine = true // so it needs no peers; it does not run
		cfg.Params.Allocations = map[chain.Address]uint64{key.Address(): 100}
	})
	api, sender := d.sender("payer", key)
	payment := d.node.Rules().Sign(chain.Transaction{To: keys.Generate().Address(), Amount: 7, Nonce: 2}, key.Private().Seed())
	if _, err := api.Submit(t.Context(), payment); err != nil {
		t.Fatal(err)
	}
	fix := "record --text nonce-0 --key " + string(key.Address())
	d.want("pool", exitSuccess, "stranded: .*amount of 7.*lp2pnode "+fix)
	d.want("tx "+payment.ID().String(), exitSuccess, fix)
	d.want(fix, exitSuccess, "^warning: earlier payments of this key, with a total amount of 7")

	var pendingAtWarning []int
	api.OnWarning(func(w client.Diagnosis) {
		if w.Code == client.CodeReleasesPayments {
			pendingAtWarning = append(pendingAtWarning, d.node.Ledger().Pool().Len())
		}
	})
	if _, err := sender.Send(t.Context(), client.SendOptions{NoWait: true}, chain.Transaction{Data: "fills nonce 1"}); err != nil {
		t.Fatal(err)
	}
	if len(pendingAtWarning) != 1 || pendingAtWarning[0] != 2 {
		t.Errorf("want one warning of the Sender while 2 transactions are pending, got %v", pendingAtWarning)
	}
	d.mine(1)
	d.want("tx "+payment.ID().String(), exitSuccess, "included")
}

func TestPeersAndDoctorSayWhyGossipWasDropped(t *testing.T) {
	d := newDesk(t, func(*node.Config) {})
	rules, stranger := d.node.Rules(), string(keys.Generate().Address())
	answers := map[string]any{
		"/v1/status": client.Status{Genesis: rules.Genesis().Hash, Peers: 1, Synced: true},
		"/v1/peers": []client.Peer{{ID: stranger, State: client.PeerConnected, Events: []client.PeerEvent{
			{Event: "dropped", Reason: "signed message", Detail: "use StrictNoSign", At: time.Now(), Times: 3},
		}}},
		"/v1/discovery": client.Discovery{},
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(answers[r.URL.Path])
	}))
	defer server.Close()
	genesis := filepath.Join(d.dir, "genesis.json")
	write(t, genesis, string(rules.Params.Canonical()))
	env := []string{"LP2P_API=" + server.Listener.Addr().String(), "LP2P_DATA_DIR=" + t.TempDir()}
	for _, args := range [][]string{{"peers"}, {"doctor", "--mdns=false", "--genesis", genesis}} {
		_, out, errs := execute(t, env, args...)
		if !strings.Contains(out, stranger+" was dropped") || !strings.Contains(out, "use StrictNoSign") {
			t.Errorf("%s: got\n%s%s", args[0], out, errs)
		}
	}
}
