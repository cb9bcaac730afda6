package main

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/abbrev"
	"github.com/lp2pnode/lp2pnode/node"
)

func TestOnlyLookupsAcceptAnAbbreviation(t *testing.T) {
	const address, hash = "…Yt5XRWTd", "000e18…0b969a"
	env := []string{"HOME=" + t.TempDir(), "LP2P_API=off"}
	for line, where := range map[string]string{
		"send @ 5": "", "send bob 5 --key @": "", "key export @": "",
		"writer add @": "", "writer revoke @": "", "writer revoke bob --stolen-since #": "block",
		"validator propose @": "", "validator nominate @": "", "validator withdraw @": "",
		"validator recover --validator @=2": "", "expel @": "", "expel north --node @": "",
		"ban add @": "", "ban remove @": "", "member add @": "", "member remove @": "",
		"peers forget @": "", "invite revoke @": "", "found union --administrator @": "",
		"genesis new --validator @": "", "genesis new --allocate @=5": "", "genesis new --organisation north=@": "",
		"record --resume #": "tx", "record --replace #": "tx", "record --text new --subject #": "tx",
		"verify r.json --from @": "", "verify r.json --trust #": "", "verify r.json --recovery #": "",
		"found union --confirm #": "", "chain import c.bin --recovery #": "", "--trust #": "", "--miner-address @": "",
	} {
		typed := strings.NewReplacer("@", address, "#", hash).Replace(line)
		want := "--wide"
		if where != "" {
			want = "run lp2pnode " + where + " "
		}
		status, _, stderr := execute(t, env, strings.Fields(typed)...)
		if status != exitUsage || !strings.Contains(stderr, "abbreviation") || !strings.Contains(stderr, want) || strings.Count(stderr, "\n") != 1 {
			t.Errorf("%s: want one line with %q, got status %d: %s", typed, want, status, stderr)
		}
	}
}

func TestEveryListedLookupExists(t *testing.T) {
	places := map[string]bool{}
	eachCommand(newRoot(newCLI(nil, nil, nil, nil)), func(cmd *cobra.Command) {
		path := strings.TrimPrefix(cmd.CommandPath(), "lp2pnode ")
		for _, name := range strings.Fields(cmd.Use)[1:] {
			places[path+" "+name] = true
		}
		for _, flag := range []string{"at", "from"} {
			places[path+" --"+flag] = cmd.Flags().Lookup(flag) != nil
		}
	})
	for _, place := range lookups {
		if !places[place] {
			t.Errorf("there is no %s", place)
		}
	}
}

func TestHistoryOfARecordWithoutASubjectLeadsToItsTransaction(t *testing.T) {
	d := newDesk(t, func(cfg *node.Config) { cfg.Mine = true }) // so it needs no peers; it does not run
	d.want("record --text alone", exitSuccess, "pending")
	id := d.last
	d.mine(1)
	d.want("history "+abbrev.Shorten(id), exitFailure, "has no record about.*to see the transaction itself, run lp2pnode tx "+id)
	for _, unknown := range []string{"notes", strings.Repeat("ab", 32)} {
		d.want("history "+unknown, exitFailure, "has no record about [^;]*$")
	}
}

func TestHeightsNamesAndSubjectsWinOverPrefixes(t *testing.T) {
	d := newDesk(t, func(cfg *node.Config) { cfg.Mine = true }) // so it needs no peers; it does not run
	d.want("record --text first --subject notes", exitSuccess, "pending")
	id, short := d.last, abbrev.Shorten(d.last)
	d.mine(2)
	d.want("history "+id[:12], exitSuccess, `"first"`)
	d.want("history "+id[:4], exitFailure, "has no record about")
	d.want("withdraw "+short, exitFailure, "has no record about.*run lp2pnode tx "+short)
	d.want("record --text second --subject "+id[:12], exitSuccess, "pending")
	d.mine(1)
	d.want("history "+id[:12], exitSuccess, `RECORD\n[^\n]*"second"[^\n]*\n$`)
	d.want("tx "+id[:6], exitSuccess, id)
	d.want("receipt "+short+" --at "+abbrev.Shorten(d.node.Ledger().Tip().Tip.Hash.String()), exitSuccess, `"height":3`)

	d.want("key new "+id[:8]+" --no-passphrase", exitSuccess, "address")
	d.want("account "+id[:8], exitSuccess, "nonce +0")
	d.want("block 0002", exitSuccess, "^height +2\n")
	d.want("block 12345678", exitFailure, "no block of height 12345678")
	d.want("block 123456789012", exitFailure, "no block at .* matches 123456789012")
	d.want("find 20260101", exitUsage, "no such file")
}

func TestLookupsListCandidatesAndNameTheirBound(t *testing.T) {
	one, two := chain.Hash{0xab, 0xcd, 1}, chain.Hash{0xab, 0xcd, 2}
	match := func(id chain.Hash) string { return fmt.Sprintf(`{"kind":"transaction","id":%q,"height":7}`, id) }
	for _, c := range []struct {
		matches  string
		complete bool
		status   int
		want     string
	}{
		{match(one) + "," + match(two), true, exitUsage, fmt.Sprintf("ambiguous.*%s at height 7.*%s at height 7\n$", one, two)},
		{match(one) + "," + match(two), false, exitUsage, "ambiguous.*reached its bound"},
		{match(one), false, exitSuccess, "^warning: the search reached its bound"},
		{"", false, exitUsage, "reached its bound without a match"},
		{"", true, exitFailure, "no transaction at .* matches abcd"},
		{match(chain.Hash{1}), true, exitFailure, "does not match abcd"},
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Content-Type", "application/json")
			switch {
			case r.URL.Path == "/v1/transactions/"+one.String():
				fmt.Fprintf(w, `{"id":%q,"state":"expired"}`, one)
			case r.URL.Path == "/v1/lookup":
				fmt.Fprintf(w, `{"matches":[%s],"complete":%t}`, c.matches, c.complete)
			case r.URL.Path == "/v1/reorgs":
				fmt.Fprint(w, `[]`)
			default:
				w.Header().Set("Content-Type", "application/problem+json")
				w.WriteHeader(http.StatusNotFound)
				fmt.Fprint(w, `{"status":404,"detail":"no such path"}`)
			}
		}))
		status, _, stderr := execute(t, []string{"LP2P_API=" + server.URL}, "tx", "abcd")
		server.Close()
		if status != c.status || !regexp.MustCompile("(?s)"+c.want).MatchString(stderr) {
			t.Errorf("%+v: got status %d: %s", c, status, stderr)
		}
	}
}
