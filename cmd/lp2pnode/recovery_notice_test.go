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
	"github.com/lp2pnode/lp2pnode/chain"
)

const unnamedRecovery = "this rests on a recovery that you have not named"

// recoveryReader checks records of a network whose first node has adopted a recovery alone. The second node has not.
type recoveryReader struct {
	*desk
	hash chain.Hash
}

// answerOf is the part of a result that the notice concerns, or must leave alone.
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
	r.want(line, status, `(?m)^[^\n]*; `+unnamedRecovery+`$.*the recovery `+r.hash.String()+`.*--recovery none`)
	found, _ := r.ask(line)
	if !slices.Equal(found.Recoveries, []chain.Hash{r.hash}) {
		r.t.Errorf("%s: want the recovery in JSON, got %+v", line, found)
	}
	if strings.Count(found.Summary, unnamedRecovery) > 1 {
		r.t.Errorf("%s: want the notice once, got %s", line, found.Summary)
	}
	return found
}

// wantOnlyANotice also requires that naming the recovery changes nothing but the notice.
func (r recoveryReader) wantOnlyANotice(line string, status int) {
	r.t.Helper()
	unnamed := r.wantNotice(line, status)
	named, got := r.ask(line + " --recovery " + r.hash.String())
	if got != status || named.Result != unnamed.Result || named.Code != unnamed.Code || named.Recoveries != nil {
		r.t.Errorf("%s: want %+v without its recoveries, got %+v and status %d", line, unnamed, named, got)
	}
}

func (r recoveryReader) wantNoNotice(line string) {
	r.t.Helper()
	if found, status := r.ask(line); status != exitSuccess || found.Recoveries != nil {
		r.t.Errorf("%s: want success without a notice, got %+v and status %d", line, found, status)
	}
}

func TestWhateverRestsOnAnUnnamedRecoverySaysSo(t *testing.T) {
	withValidators(t, func(t *testing.T, h *histories) {
		d := &desk{t: t, env: h.env, dir: h.dir}
		lone := " --api " + virtualAddress(0)
		h.check(os.WriteFile(filepath.Join(h.dir, "genesis.json"), h.nodes[0].Rules().Params.Canonical(), 0o600))
		h.check(os.WriteFile(filepath.Join(h.dir, "report"), []byte("report"), 0o600))
		d.want("record @report --subject diploma --key files --receipt @report.json"+lone, exitSuccess, "")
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

		r.wantOnlyANotice(current+lone, exitSuccess)
		r.wantOnlyANotice("verify @report.json --text other"+lone, exitFailure)
		r.wantOnlyANotice("verify @app.jsonl --file @app.log"+lone, exitSuccess)
		r.wantOnlyANotice(export+lone, exitSuccess)
		_, status := r.ask(series + honest)
		r.wantOnlyANotice(series+lone, status)
		for _, line := range []string{offline + " --api off", current + honest, current + honest + " --recovery none", current + lone + honest, export + honest} {
			r.wantNoNotice(line)
		}
		for _, refused := range []string{lone + " --recovery none", honest + named, lone + named + " --recovery " + strings.Repeat("1", 64)} {
			d.want(current+refused, exitUsage, "^NOT PROVED YET: [^\n]*the node has other recoveries")
			d.want(offline+refused, exitSuccess, "^VALID: [^\n]*but the node has other recoveries\n")
			d.want(series+refused, exitUsage, "node_silent: the node has other recoveries")
			if found, _ := r.ask(series + refused); !regexp.MustCompile(`The node was not checked: .*recovery.* [0-9a-f]{64}`).MatchString(found.Basis) {
				t.Errorf("%s: want the hash in the basis of the audit, got %s", refused, found.Basis)
			}
		}
		d.want("record --text refused --key files --wait"+honest+named, exitFailure, "has not adopted the recovery "+r.hash.String())
		d.want("withdraw report --key files"+lone+" --recovery none", exitFailure, "a recovery that you have not named")
		d.want("verify --html"+lone, exitSuccess, unnamedRecovery+`.*"recoveries":\["`+r.hash.String())
		d.want("verify --html --recovery none"+lone, exitUsage, "a recovery that you have not named")
		d.want("status"+lone, exitSuccess, "recovery +"+r.hash.String()+"\n +all of this rests on a recovery")
		if found, _ := r.ask("status" + lone); !slices.Equal(found.Recoveries, []chain.Hash{r.hash}) {
			t.Errorf("want the recovery in the status, got %+v", found)
		}
		r.wantNoNotice("status" + honest)
		d.want("withdraw diploma --key files --wait"+lone+named, exitSuccess, "")
		r.wantOnlyANotice(export+lone, exitSuccess) // It quotes the verdict on that record.
		r.checkRoute(h)
		r.checkRestore(h)
	})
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
		if !check.Proved || strings.HasSuffix(check.Detail, unnamedRecovery) != isUnnamed || (check.Recoveries != nil) != isUnnamed {
			r.t.Errorf("%q: got %+v", query, check)
		}
	}
}

// checkRestore restores a backup of the first node.
func (r recoveryReader) checkRestore(h *histories) {
	lone := h.nodes[0]
	_, err := lone.Backup(r.t.Context(), "/backup", nil)
	h.check(err)
	_, err = vfs.Clone(lone.cfg.FS, vfs.Default, "/backup", filepath.Join(r.dir, "backup"))
	h.check(err)
	r.want("restore @backup --data-dir @archive", exitSuccess, "^[^\n]*verified; "+unnamedRecovery+"\n[^\n]*"+r.hash.String())
	if found, _ := r.ask("restore @backup --quick --data-dir @quick"); !slices.Equal(found.Recoveries, []chain.Hash{r.hash}) {
		r.t.Errorf("want the recovery in the result of restore, got %+v", found)
	}
	r.wantNotice("chain verify --data-dir @archive", exitSuccess)
}
