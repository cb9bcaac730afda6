package main

import (
	"crypto/sha256"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/api/client/job"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/keys"
)

// sender returns the node of the desk, and a Sender with a new key that the commands know by name.
func (d *desk) sender(name string, key keys.Key) (*client.Client, *client.Sender) {
	env := environment(d.env)
	if _, err := keys.Open(filepath.Join(env.get("LP2P_DATA_DIR"), "keys")).Add(name, key, keys.Passphrase{}); err != nil {
		d.t.Fatal(err)
	}
	api := client.New(env.get("LP2P_API"))
	return api, client.NewSender(api, key.Private(), client.SenderConfig{})
}

func TestBothUnicodeFormsOfANameAreOneRecord(t *testing.T) {
	const nfc, nfd = "caf\u00e9.txt", "cafe\u0301.txt"
	d := newDesk(t, func(cfg *node.Config) { cfg.Mine = true }) // so it needs no peers; it does not run
	for dir, name := range map[string]string{"linux": nfc, "mac": nfd} {
		if err := os.Mkdir(filepath.Join(d.dir, dir), 0o700); err != nil {
			t.Fatal(err)
		}
		write(t, filepath.Join(d.dir, dir, name), "one")
	}
	d.want("record @mac/"+nfd, exitSuccess, `"name":"`+nfc)
	d.want("record @linux/"+nfc, exitSuccess, "sent this file before.*"+d.last)

	_, release := d.sender("old", keys.Generate()) // which kept the form of a name
	for _, subject := range []string{"", "menu"} {
		data, _ := record.Record{Subject: subject, File: &record.File{Name: nfd, SHA256: sha256.Sum256([]byte("one")), Size: 3}}.Encode()
		sent, err := release.Send(t.Context(), client.SendOptions{NoWait: true}, chain.Transaction{Data: data})
		if err != nil {
			t.Fatal(err)
		}
		lines := []string{"@mac/" + nfd + " --subject menu", "@linux/" + nfc + " --subject menu"}
		if subject == "" {
			lines = []string{"@mac/" + nfd, "@linux/" + nfc, "@mac", "@linux"}
		}
		for _, blocks := range []int{0, 6} {
			d.mine(blocks)
			for _, line := range lines {
				d.want("record --key old "+line, exitSuccess, sent[0].Transaction.ID().String())
			}
		}
	}
	d.want("record --key old --again @mac/"+nfd, exitSuccess, `"name":"`+nfc)
}

// newStakeDesk returns a desk whose node is the only validator, with a bond of 100. The key desk has
// units and no node.
func newStakeDesk(t *testing.T) (*desk, *client.Client, *client.Sender) {
	user := keys.Generate()
	var validator keys.Key
	d := newDesk(t, func(cfg *node.Config) {
		cfg.FS, cfg.DataDir = vfs.Default, t.TempDir()
		address, err := node.Address(*cfg)
		raw, _ := os.ReadFile(filepath.Join(cfg.DataDir, "node.key"))
		if validator, _ = keys.Decode(raw, keys.Passphrase{}); err != nil || validator.Address() != address {
			t.Fatalf("the key of the node: %v", err)
		}
		p := &cfg.Params
		p.Consensus, p.InitialDifficulty, p.EpochBlocks, p.UnbondingBlocks, p.MinBond = "stake", 1, 10, 20, 1
		p.Validators, p.Allocations = chain.Validators{address: 100}, map[chain.Address]uint64{address: 1000, user.Address(): 1000}
	})
	d.sender("node", validator)
	api, sender := d.sender("desk", user)
	return d, api, sender
}

func TestScriptCannotStopFinalityWithABond(t *testing.T) {
	const quiet, lost = "^transaction", "^lp2pnode: nothing was sent, because this change would lose the quorum"
	d, api, sender := newStakeDesk(t)
	_, err := job.Order(t.Context(), api, sender, chain.Transaction{Amount: 100}, nil)
	if jobCode(err) != job.CodeNoQuorum || d.node.Ledger().Pool().Len() > 0 {
		t.Errorf("without a function that confirms, want the warning as the error, got %v", err)
	}
	d.want("validator propose "+string(sender.Address()), exitFailure, "^lp2pnode: .*bonds decide.*validator bond --help")
	d.want("validator bond 49 --key desk", exitSuccess, quiet)
	d.want("validator bond 1 --key desk", exitFailure, lost+".*power 101, .* only 100 online.*no connected node has it")
	d.want("validator bond 100 --key node", exitSuccess, quiet)
	d.want("validator unbond 102 --key node", exitFailure, lost)
	d.want("validator unbond 100 --key node", exitSuccess, quiet)
	d.want("validator unbond 49 --key desk", exitSuccess, quiet)
	d.want("validator unbond 100 --key node", exitSuccess, "^warning: this takes back the last bond.*pending")
	d.want("validator bond 1 --key desk", exitFailure, lost+".*power 1, .* only 0 online")
	d.want("send "+string(chain.SystemAddress)+" 1 --key desk", exitFailure, lost)
}

func TestBanOfANeededValidatorGetsAWarning(t *testing.T) {
	for others, want := range map[uint64]string{2: "may lose the quorum", 3: ""} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "application/json")
			fmt.Fprintf(w, `{"validators":[{"address":%q,"power":%d,"connected":true},{"address":%q,"power":1,"connected":true}]}`, keys.Generate().Address(), others, chain.SystemAddress)
		}))
		defer server.Close()
		var out strings.Builder
		err := (&cli{err: toFile(&out)}).confirmBan(t.Context(), client.New(server.URL), chain.SystemAddress)
		if err != nil || !strings.Contains(out.String(), want) || (want == "") != (out.Len() == 0) {
			t.Errorf("beside power %d: got %q, %v", others, &out, err)
		}
	}
}

func TestStakerIsWarnedBeforeSpendingTheFeeForAnUnbond(t *testing.T) {
	d, _, _ := newStakeDesk(t)
	d.node.Ledger().Pool().SetMinFee(10)
	d.want("validator bond 990 --key node", exitSuccess, "^warning: this leaves 0 coins.*fee of 10, so you cannot unbond")
	d, _, _ = newStakeDesk(t)
	d.node.Ledger().Pool().SetMinFee(10)
	d.want("send desk 981 --key node", exitSuccess, "^warning: this leaves 9 coins")
}

func TestStakerIsWarnedBeforeARecordTakesTheFeeForAnUnbond(t *testing.T) {
	d, _, _ := newStakeDesk(t)
	d.node.Ledger().Pool().SetMinFee(600)
	d.want("record --text one --key desk", exitSuccess, "^no new blocks") // It has no bond.
	d.want("record --text one --key node", exitSuccess, "^warning: this leaves 400 coins")
}
