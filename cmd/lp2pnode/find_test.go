package main

import (
	"crypto/sha256"
	"fmt"
	"net/http/httptest"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/api"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
)

// desk runs commands in a directory, against a node whose blocks the test makes.
type desk struct {
	t    *testing.T
	node *node.Node
	env  []string
	dir  string
	last string // the id that the last command printed first
}

func newDesk(t *testing.T, change func(*node.Config)) *desk {
	cfg := nodetest.Config()
	cfg.Params.InitialDifficulty = 2
	change(&cfg)
	n := nodetest.Open(t, cfg)
	server := httptest.NewServer(api.New(n, api.Config{}))
	t.Cleanup(server.Close)
	d := &desk{t: t, node: n, env: []string{"LP2P_API=" + server.URL, "LP2P_DATA_DIR=" + t.TempDir()}, dir: t.TempDir()}
	d.want("key new default --no-passphrase", exitSuccess, "address")
	return d
}

// want runs a command line in which @ begins the name of a file, and compares status and output.
func (d *desk) want(line string, status int, pattern string) {
	d.t.Helper()
	args := strings.Fields(line)
	for i, arg := range args {
		if name, ok := strings.CutPrefix(arg, "@"); ok {
			args[i] = filepath.Join(d.dir, name)
		}
	}
	var out strings.Builder
	if got := run(d.t.Context(), args, d.env, strings.NewReader("one"), &out, &out); got != status || !regexp.MustCompile("(?s)"+pattern).MatchString(out.String()) {
		d.t.Errorf("%s: want status %d and %s, got %d:\n%s", line, status, pattern, got, &out)
	}
	d.last = regexp.MustCompile(`[0-9a-f]{64}`).FindString(out.String())
}

func (d *desk) mine(blocks int) {
	d.t.Helper()
	for range blocks {
		b, _, err := d.node.Ledger().Template(chain.Address(d.node.ID()), "")
		if err != nil {
			d.t.Fatal(err)
		}
		for b.Hash = b.ComputeHash(); d.node.Rules().Engine.VerifySeal(&b.Header) != nil; b.Hash = b.ComputeHash() {
			b.Nonce++
		}
		if _, err := d.node.Ledger().AddBlocks(chain.Source{Origin: chain.FromSync}, chain.NewBlock(b.Header, b.Transactions)); err != nil {
			d.t.Fatal(err)
		}
	}
}

func TestVersionsAreFoundReplacedAndWithdrawn(t *testing.T) {
	d := newDesk(t, func(cfg *node.Config) { cfg.Mine = true }) // so it needs no peers; it does not run
	write(t, filepath.Join(d.dir, "v1"), "one")
	write(t, filepath.Join(d.dir, "v2"), "two")
	hash := fmt.Sprintf("%X", sha256.Sum256([]byte("one")))
	d.want("key new other --no-passphrase", exitSuccess, "address")
	d.want("record --text see-"+hash+" --key other", exitSuccess, "pending")
	d.mine(1)
	d.want("find @v1", exitFailure, "^lp2pnode: .* has no record of .*v1, up to its block 1.*cannot see into archives")
	d.want("withdraw café", exitFailure, "has no record about")

	d.want("record @v1 --subject cafe\u0301", exitSuccess, `"subject":"café"`)
	first := d.last
	d.mine(1)
	d.want("find "+hash, exitSuccess, first+` +current \(not final\) +file "v1"`)
	d.want("withdraw café --key other", exitFailure, "has no record about")
	d.want("withdraw "+first+" --key other", exitFailure, "only its issuer")
	d.want("record @v2 --subject café --key other", exitSuccess, "pending")
	d.mine(6)
	d.want("find - --from default --receipt @r1", exitSuccess, "current  .*wrote")
	d.want("find @v1 --from other", exitFailure, "no record of .* from 12D3")
	d.want("verify @r1 --file @v1 --current", exitSuccess, "^VALID.*no later record")
	d.want("record @v1 --subject café --receipt @r1", exitSuccess, "is its receipt")

	d.want("record @v2 --subject café", exitSuccess, "nonce +1")
	d.mine(1)
	d.want("verify @r1 --file @v1", exitSuccess, "^VALID[^\n]*has replaced it\n.*"+d.last+" in block 9, which is not final yet")
	d.want("verify @r1 --current --json", exitFailure, `"NOT VALID".*"status": "replaced"`)
	d.want("record @v1 --subject café --receipt @r1", exitUsage, "is no longer current")
	d.want("withdraw "+first, exitFailure, "a later version has replaced")
	d.want("withdraw café --reason wrong", exitSuccess, "nonce +2")
	d.want("withdraw café --reason wrong", exitSuccess, "before.*nonce +2")
	d.mine(6)
	d.want("withdraw café", exitSuccess, "before.*nonce +2")
	d.want("verify @r1 --file @", exitUsage, "is a directory, but .* is the receipt of one record")
	d.want("verify @v1 --file @", exitUsage, "v1: it is not a receipt")
	d.want("verify @r1", exitSuccess, "last record about the subject is a withdrawal")
	d.want("history café --from default", exitSuccess, `latest +withdrawal "wrong".*withdrawn +file "v2".*replaced +file "v1"`)
	d.want("history café --limit 3", exitSuccess, `current +file "v2".*--after 3:0`)
	d.want("history café --limit 3 --after 3:0", exitSuccess, `RECORD\n[^\n]*"v1"[^\n]*\n$`)
	d.want("history café --limit 1 --reverse --json", exitSuccess, `"name": "v1".*"next": "2:0"`)
	d.want("record @v1 --subject café", exitSuccess, "nonce +3")

	block, err := d.node.Ledger().Store().HashAt(2)
	if err != nil {
		t.Fatal(err)
	}
	trust := "verify @r1 --trust " + block.String()
	d.want(trust, exitSuccess, "has replaced it")
	d.want(trust+" --api off", exitSuccess, "cannot show whether")
	d.want(trust+" --current", exitFailure, "has replaced it")
	d.want(trust+" --current --api off", exitUsage, "^NOT PROVED YET.*the API is off")
}

func TestRecordWithoutASubjectIsWithdrawnByItsID(t *testing.T) {
	d := newDesk(t, func(*node.Config) {})
	write(t, filepath.Join(d.dir, "v1"), "one")
	d.want("record @v1", exitSuccess, `\{"name":"v1",`)
	id := d.last
	d.mine(6)
	d.want("find @v1 --receipt @r1", exitSuccess, "unknown.*may lack the latest records, because it has no peers")
	d.want("verify @r1 --current", exitUsage, "^NOT PROVED YET.*it has no peers")
	d.want("withdraw "+strings.ToUpper(id), exitSuccess, `"subject":"`+id)
	d.mine(1)
	d.want("verify @r1", exitSuccess, "has withdrawn it")
	d.want("record @v1", exitSuccess, "--again.*has replaced or withdrawn that record")
	for line, pattern := range map[string]string{
		"find @":                     "is a directory",
		"find @none":                 "neither a file nor a SHA-256",
		"find @v1 --receipt @r1":     "--receipt: .*exists",
		"find @v1 --limit 0":         "--limit: want",
		"find @v1 --after x":         "want height:index",
		"find @v1 --from=":           "--from is empty",
		"find @v1 --api off":         "is off",
		"history \x01":               "without control characters",
		"record @v1 --subject=":      "--subject: want a subject",
		"record @ --subject archive": "--subject is for one file or text",
	} {
		d.want(line, exitUsage, "^lp2pnode: [^\n]*"+pattern+"[^\n]*\n$")
	}
}

func TestRecordSaysFirstThatTheBudgetMakesItWait(t *testing.T) {
	d := newDesk(t, func(cfg *node.Config) {
		cfg.FreeRate, cfg.Params.MaxBlockBytes, cfg.Params.MaxDataBytes = 1, 16_384, 1000
	})
	for i := range 60 {
		write(t, filepath.Join(d.dir, fmt.Sprint(i)), "content")
	}
	d.want("record @0", exitSuccess, "^transaction")
	d.want("record @", exitSuccess, `^warning: without a fee, 60 new records will wait about 1h\d+m .*16384 bytes left, and grows by 1 a second.*DIR --receipt FILE.*--lines.*60 pending`)
	d.mine(3)
	if left := d.node.Ledger().Pool().Len(); left < 10 || left > 20 {
		t.Errorf("%d records wait after three blocks, want those beyond 16,384 bytes", left)
	}
	d.want("record --text behind", exitSuccess, `^warning: without a fee, 1 new record will wait about 1h`)
	d.want("record --text "+strings.Repeat("x", 1001), exitFailure, "^lp2pnode: ")
	write(t, filepath.Join(d.dir, "empty"), "")
	d.want("record @empty --lines --receipt @log", exitSuccess, `^warning: without a fee, 1 new record will wait about .*wait:\s+--fee 1`)
}
