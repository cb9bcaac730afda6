package main

import (
	"bytes"
	"encoding/json"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/api/client/job"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/internal/safefile/datadir"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/keys"
)

const unnamedRecovery = "this rests on a recovery that you have not named"

// recoveryReader checks records of a network whose first node has adopted a recovery alone. The second node has not.
type recoveryReader struct {
	*desk
	hash chain.Hash
}

// answerOf is the part of a result that an unnamed recovery concerns.
type answerOf struct {
	Result, Code, Summary, Basis string
	Recoveries                   []chain.Hash
}

// ask runs a line with --json, and returns the answer and the exit status.
func (r recoveryReader) ask(line string) (found answerOf, status int) {
	r.t.Helper()
	args := strings.Fields(strings.ReplaceAll(line, "@", r.dir+string(filepath.Separator)))
	status, out, errs := execute(r.t, r.env, append(args, "--json")...)
	if err := json.Unmarshal([]byte(out), &found); err != nil {
		r.t.Fatalf("%s: %v\n%s%s", line, err, out, errs)
	}
	return found, status
}

// wantNotice requires the notice at the end of the first line, and the hash in the text and in JSON.
func (r recoveryReader) wantNotice(line string, status int) answerOf {
	r.t.Helper()
	r.want(line, status, `(?m)^[^\n]*; `+unnamedRecovery+`$.*the recovery `+r.hash.String()+`.*--recovery HASH`)
	found, _ := r.ask(line)
	if !slices.Equal(found.Recoveries, []chain.Hash{r.hash}) {
		r.t.Errorf("%s: want the recovery in JSON, got %+v", line, found)
	}
	if strings.Count(found.Summary, unnamedRecovery) > 1 {
		r.t.Errorf("%s: want the notice once, got %s", line, found.Summary)
	}
	return found
}

// wantUnproved requires that a line gets no result from the lone node, and gets a status once the recovery is named.
func (r recoveryReader) wantUnproved(line string, statusIfNamed int) {
	r.t.Helper()
	for _, line := range []string{line, line + " --recovery none"} {
		found, status := r.ask(line)
		isRefused := status == exitUsage && found.Code == "untrusted_recovery" && strings.Contains(found.Summary, "a recovery that you have not named")
		if !isRefused || !slices.Equal(found.Recoveries, []chain.Hash{r.hash}) || strings.Count(found.Basis, r.hash.String()) != 1 {
			r.t.Errorf("%s: want NOT PROVED YET with the hash, got %+v and status %d", line, found, status)
		}
	}
	if named, status := r.ask(line + " --recovery " + r.hash.String()); status != statusIfNamed || named.Recoveries != nil {
		r.t.Errorf("%s: want status %d with the hash, got %+v and status %d", line, statusIfNamed, named, status)
	}
}

func (r recoveryReader) wantNoNotice(line string) {
	r.t.Helper()
	if found, status := r.ask(line); status != exitSuccess || found.Recoveries != nil {
		r.t.Errorf("%s: want success without a notice, got %+v and status %d", line, found, status)
	}
}

func TestNoUnnamedRecoveryCounts(t *testing.T) {
	withValidators(t, func(t *testing.T, h *histories) {
		d := &desk{t: t, env: h.env, dir: h.dir}
		lone := " --api " + virtualAddress(0)
		h.check(os.WriteFile(filepath.Join(h.dir, "genesis.json"), h.nodes[0].Rules().Params.Canonical(), 0o600))
		h.check(os.WriteFile(filepath.Join(h.dir, "report"), []byte("report"), 0o600))
		d.want("record @report --subject diploma --key files --receipt @report.json"+lone, exitSuccess, "")
		id := d.last
		d.want("record @app.log --lines --key log --receipt @app.jsonl"+lone, exitSuccess, "")
		var key struct{ From string }
		_, out, _ := execute(t, h.env, "verify", filepath.Join(h.dir, "report.json"), "--json", "--api", "off")
		h.check(json.Unmarshal([]byte(out), &key))
		d.want("records --gapless --receipts @export --from "+key.From+lone, exitSuccess, "")
		recovery := h.loseQuorum(h.nodes[0])
		h.adopt(h.nodes[0], recovery)
		h.start(h.nodes[2])
		h.start(h.nodes[3])
		h.awaitOneLedger(h.nodes[1:])

		r := recoveryReader{d, recovery.Hash()}
		named := " --recovery " + r.hash.String()
		honest := " --api " + virtualAddress(1)
		offline := "verify @report.json --file @report --genesis @genesis.json"
		current := offline + " --current"
		series := "verify @app.jsonl --series --genesis @genesis.json --current"
		export := "verify @export --gapless --genesis @genesis.json --from " + key.From

		r.wantUnproved(current+lone, exitSuccess)
		r.wantUnproved(offline+lone, exitSuccess)
		r.wantUnproved(offline+lone+","+virtualAddress(0)+"/", exitSuccess)
		r.wantUnproved("verify @report.json --file @report"+lone, exitSuccess)
		r.wantUnproved("verify @app.jsonl --file @app.log"+lone, exitSuccess)
		r.wantUnproved(export+lone, exitSuccess)
		_, status := r.ask(series + honest)
		r.wantUnproved(series+lone, status)
		d.want("verify @report.json --text other"+lone, exitFailure, "^NOT VALID")
		both := lone + "," + virtualAddress(1)
		for _, line := range []string{offline + " --api off", current + honest, current + honest + " --recovery none", current + both, export + honest} {
			r.wantNoNotice(line)
		}
		h.nodes[1].closeAPI()
		r.wantUnproved(offline+honest+","+virtualAddress(0), exitSuccess)
		h.nodes[1].openAPI()
		for _, lacking := range []string{honest + named, lone + named + " --recovery " + strings.Repeat("1", 64)} {
			d.want(current+lacking, exitUsage, "^NOT PROVED YET: [^\n]*the node has other recoveries")
			d.want(offline+lacking, exitUsage, "^NOT PROVED YET: [^\n]*but the node has other recoveries\n.*--api off")
			d.want(series+lacking, exitUsage, "node_silent: the node has other recoveries")
			if found, _ := r.ask(series + lacking); !regexp.MustCompile(`The node was not checked: .*recovery.* [0-9a-f]{64}`).MatchString(found.Basis) {
				t.Errorf("%s: want the hash in the basis of the audit, got %s", lacking, found.Basis)
			}
		}
		d.want("record --text refused --key files --wait"+honest+named, exitFailure, "has not adopted the recovery "+r.hash.String())
		d.want("withdraw report --key files"+lone, exitFailure, "a recovery that you have not named, "+r.hash.String())
		d.want("record @app.log --lines --key log --receipt @kept.jsonl"+lone, exitFailure, "To get them, name the agreed recoveries with --recovery")
		d.want("verify --html"+lone, exitUsage, "a recovery that you have not named")
		d.want("verify --html --predecessor @genesis.json --recovery "+strings.Repeat("1", 64)+lone, exitUsage, "a recovery that you have not named")
		d.want("verify --html"+lone+named, exitSuccess, "<html")
		d.want("records"+lone, exitSuccess, "diploma")
		d.want("tx "+id+lone, exitSuccess, "included")
		d.want("tx "+id+" --wait final"+lone, exitFailure, "a recovery that you have not named, "+r.hash.String())
		d.want("tx "+id+" --wait final"+lone+named, exitSuccess, "included")
		publish := "checkpoint publish @www --origin north.example.org/union --log-key @log.key --once" + lone
		d.want(publish, exitFailure, "a recovery that you have not named, "+r.hash.String())
		d.want(publish+named, exitSuccess, "")
		r.checkSettings(current + lone)
		r.checkLibrary(h)
		d.want("status"+lone, exitSuccess, "recovery +"+r.hash.String()+"\n +all of this rests on a recovery")
		if found, _ := r.ask("status" + lone); !slices.Equal(found.Recoveries, []chain.Hash{r.hash}) {
			t.Errorf("want the recovery in the status, got %+v", found)
		}
		r.wantNoNotice("status" + honest)
		d.want("withdraw diploma --key files --wait"+lone+named, exitSuccess, "")
		r.wantUnproved(export+lone, exitSuccess) // It quotes the verdict on that record.
		d.want("record --text later --key files --receipt @later.json"+lone+named, exitSuccess, "")
		d.want("verify @later.json --genesis @genesis.json --data-dir @missing", exitUsage, "no node with an API uses .*--recovery "+r.hash.String())
		r.checkRoute(h)
		r.checkRestore(h)
	})
}

// checkSettings names the recovery in each place that a user has for it.
func (r recoveryReader) checkSettings(line string) {
	write := func(path, text string) {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			r.t.Fatal(err)
		}
	}
	key := `recovery = ["` + r.hash.String() + `"]`
	write(filepath.Join(r.dir, "named.toml"), key+"\ndata-dir = 'node'")
	write(filepath.Join(r.dir, "wrong.toml"), `recovery = ["abc"]`)
	r.wantNoNotice(line + " --config @named.toml")
	r.want(line+" --config @named.toml --recovery none", exitUsage, "^NOT PROVED YET")
	r.want("config check @named.toml", exitSuccess, "is valid")
	r.want("config check @wrong.toml", exitUsage, "wrong.toml:1: recovery: want hashes")

	withVariable := recoveryReader{&desk{t: r.t, dir: r.dir, env: append(slices.Clone(r.env), "LP2P_RECOVERY="+r.hash.String())}, r.hash}
	withVariable.wantNoNotice(line)
	withVariable.want(line+" --recovery none", exitUsage, "^NOT PROVED YET")

	stored := filepath.Join(environment(r.env).get("LP2P_DATA_DIR"), datadir.SettingsName)
	write(stored, key)
	defer os.Remove(stored)
	r.want(line, exitUsage, "^NOT PROVED YET")
	r.want("config check "+stored, exitUsage, "cannot name recoveries: use LP2P_RECOVERY")
}

// checkLibrary uses one Go client, which has not been told of the recovery, for a write, a verdict and a read.
func (r recoveryReader) checkLibrary(h *histories) {
	ctx := r.t.Context()
	path := filepath.Join(r.dir, "report.json")
	receipt, err := os.ReadFile(path)
	h.check(err)
	for _, address := range []string{virtualAddress(0), virtualAddress(0) + "," + virtualAddress(0) + "/"} {
		for _, isNamed := range []bool{false, true} {
			c := client.New(address)
			c.HTTP.Transport = h.virtualNetwork
			if isNamed {
				c.TrustRecoveries(r.hash)
			}
			key := keys.Generate()
			_, err := client.NewSender(c, key.Private(), client.SenderConfig{}).Record(ctx, "from Go")
			if isNamed != (err == nil) || !isNamed && client.CodeOf(err) != client.CodeRecovery {
				r.t.Errorf("%s, named %t: the Sender returns %v", address, isNamed, err)
			}
			if account, err := c.Account(ctx, key.Address()); err != nil || (account.NextNonce > 0) != isNamed {
				r.t.Errorf("%s, named %t: a read returns %+v and %v", address, isNamed, account, err)
			}
			if v, err := job.Verify(ctx, path, job.VerifyOptions{Client: c}); err != nil || (v.Result == record.Valid) != isNamed {
				r.t.Errorf("%s, named %t: Verify returns %v and %v", address, isNamed, v, err)
			}
			if check, err := c.VerifyReceipt(ctx, receipt); err != nil || check.Proved != isNamed {
				r.t.Errorf("%s, named %t: VerifyReceipt returns %+v and %v", address, isNamed, check, err)
			}
		}
	}
}

func (r recoveryReader) checkRoute(h *histories) {
	receipt, err := os.ReadFile(filepath.Join(r.dir, "report.json"))
	h.check(err)
	for query, isUnnamed := range map[string]bool{"": true, "?recovery=" + r.hash.String(): false} {
		response, err := (&http.Client{Transport: h}).Post("http://"+virtualAddress(0)+"/v1/receipts/verify"+query, "application/json", bytes.NewReader(receipt))
		h.check(err)
		var check client.ReceiptCheck
		h.check(json.NewDecoder(response.Body).Decode(&check))
		h.check(response.Body.Close())
		if check.Proved == isUnnamed || (check.Recoveries != nil) != isUnnamed {
			r.t.Errorf("%q: got %+v", query, check)
		}
	}
}

// checkRestore restores a backup of the first node.
func (r recoveryReader) checkRestore(h *histories) {
	lone := h.nodes[0]
	_, err := lone.Backup(r.t.Context(), "/backup", nil)
	h.check(err)
	restored, err := node.Restore(r.t.Context(), lone.cfg.FS, "/backup", "/restored", nil)
	h.check(err)
	if !slices.Equal(restored.Recoveries, []chain.Hash{r.hash}) {
		r.t.Errorf("want the recovery in the result of node.Restore, got %+v", restored)
	}
	_, err = vfs.Clone(lone.cfg.FS, vfs.Default, "/backup", filepath.Join(r.dir, "backup"))
	h.check(err)
	r.want("restore @backup --data-dir @archive", exitSuccess, "^[^\n]*verified; "+unnamedRecovery+"\n[^\n]*"+r.hash.String())
	if found, _ := r.ask("restore @backup --quick --data-dir @quick"); !slices.Equal(found.Recoveries, []chain.Hash{r.hash}) {
		r.t.Errorf("want the recovery in the result of restore, got %+v", found)
	}
	r.wantNotice("chain verify --data-dir @archive", exitSuccess)
	named := &desk{t: r.t, dir: r.dir, env: append(slices.Clone(r.env), "LP2P_RECOVERY="+r.hash.String())}
	named.want("chain verify --data-dir @archive", exitSuccess, "verified from genesis\n$")
	named.want("restore @backup --data-dir @named", exitSuccess, "^[^\n]*verified\n")
}
