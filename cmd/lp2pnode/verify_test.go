package main

import (
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/api"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/ledger"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// verdictChain is a chain of the verdict vectors, which chain/record/testdata/README.md describes.
type verdictChain struct {
	Genesis chain.Params
	Blocks  []string
	Final   []chain.Handover
	Vectors []struct {
		Name, Receipt        string
		Options, Want, Codes map[string]string
	}
	url string // of a node with this chain
}

func serveVerdictChains(t *testing.T) []*verdictChain { return serveVectors(t, "verdicts.json") }

// serveVectors starts a node for each chain in a file of the vectors of package record.
func serveVectors(t *testing.T, file string) (chains []*verdictChain) {
	t.Helper()
	raw, err := os.ReadFile("../../chain/record/testdata/" + file)
	if err = errors.Join(err, json.Unmarshal(raw, &chains)); err != nil || len(chains) == 0 {
		t.Fatalf("no vectors: %v", err)
	}
	for _, c := range chains {
		cfg := nodetest.Config()
		cfg.Params, cfg.FS = c.Genesis, vfs.NewMem()
		n := nodetest.Open(t, cfg)
		_, err := n.Ledger().Import(t.Context(), strings.NewReader(strings.Join(c.Blocks, "\n")+"\n"), ledger.ImportOptions{})
		if err == nil && c.Final != nil {
			err = n.Ledger().Finality().Finalize(c.Final...)
		}
		if err := errors.Join(err, n.Close()); err != nil { // a node reads its final block when it opens
			t.Fatal(err)
		}
		server := httptest.NewServer(api.New(nodetest.Open(t, cfg), api.Config{}))
		t.Cleanup(server.Close)
		c.url = server.URL
	}
	return chains
}

// verifyInput returns the path of a new file.
func verifyInput(t *testing.T, content []byte) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "report.txt")
	if err := os.WriteFile(path, content, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestVerdictVectorsInTheCommand(t *testing.T) {
	tier.Need(t, tier.Slow)
	checkVectorsInTheCommand(t, "verdicts.json")
}

func TestNameVectorsInTheCommand(t *testing.T) {
	tier.Need(t, tier.Processes)
	checkVectorsInTheCommand(t, "names.json")
}

func checkVectorsInTheCommand(t *testing.T, file string) {
	status := map[string]int{"VALID": exitSuccess, "NOT VALID": exitFailure, "NOT PROVED YET": exitUsage}
	chains := serveVectors(t, file)
	for i, c := range chains {
		genesis := verifyInput(t, c.Genesis.Canonical())
		for _, v := range c.Vectors {
			var options []string
			for name, value := range v.Options {
				if name == "file" {
					value = verifyInput(t, []byte(value))
				}
				options = append(options, "--"+name+"="+value)
			}
			check := func(want, code string, flags ...string) {
				exit, out, stderr := runVerify(t, []byte(v.Receipt), slices.Concat(flags, options, []string{"--json"})...)
				var got struct{ Result, Code, Summary string }
				err := json.Unmarshal([]byte(out), &got)
				if result, by, _ := strings.Cut(want, " by "); err != nil || exit != status[result] || got.Result != result || code != "" && got.Code != code || !strings.Contains(got.Summary, by) {
					t.Errorf("%s, %s: want %s (%s), got exit %d, %+v%s", v.Name, flags, want, code, exit, got, stderr)
				}
			}
			check(v.Want["alone"], v.Codes["alone"], "--api", "off")
			check(v.Want["genesis"], v.Codes["genesis"], "--api", "off", "--genesis", genesis)
			// checkUnanswered is for a named node that gives no answer about the receipt, so that only the genesis file is left.
			checkUnanswered := func(url string) {
				want, code := v.Want["genesis"], v.Codes["genesis"]
				if strings.HasPrefix(want, "VALID") {
					want, code = "NOT PROVED YET", "node_silent"
				}
				check(want, code, "--api", url, "--genesis", genesis)
			}
			checkUnanswered(chains[1-i].url)
			if v.Options["recovery"] != "" { // The command refuses the node, which has not adopted the recovery.
				check(v.Want["alone"], v.Codes["alone"], "--api", c.url)
				checkUnanswered(c.url)
			} else {
				check(v.Want["node"], v.Codes["node"], "--api", c.url)
				check(v.Want["node"], v.Codes["node"], "--api", c.url, "--genesis", genesis)
			}
			check("NOT VALID", "", "--api", c.url, "--genesis", verifyInput(t, chains[1-i].Genesis.Canonical()))
		}
	}
}

func TestVerdictVectorsInTheAPI(t *testing.T) {
	for _, c := range slices.Concat(serveVerdictChains(t), serveVectors(t, "names.json")) {
		for _, v := range c.Vectors {
			query := url.Values{}
			for name, value := range v.Options {
				query.Set(name, value)
			}
			code, compared := v.Codes["node"], query.Has("file") || query.Has("text")
			if compared && (code == "differs" || code == "needs_receipt_file") {
				continue // the route compares nothing
			}
			if query.Has("file") && (code == "valid" || code == "other_name") || query.Has("text") && strings.Contains(v.Name, "file") {
				code = "not_compared"
			}
			if query.Has("current") || strings.Contains(v.Name, "an archive") {
				continue // the route has no such demand, and takes no receipt file
			}
			query.Del("file")
			query.Del("text")
			query.Del("complete")
			resp, err := http.Post(c.url+"/v1/receipts/verify?"+query.Encode(), "application/json", strings.NewReader(v.Receipt))
			if err != nil {
				t.Fatal(err)
			}
			var got struct {
				Result, Code, Detail, Date string
				Proved                     bool
			}
			if err := errors.Join(json.NewDecoder(resp.Body).Decode(&got), resp.Body.Close()); err != nil {
				t.Fatal(err)
			}
			if resp.StatusCode == http.StatusUnprocessableEntity && v.Options == nil && v.Want["alone"] == "NOT VALID" {
				continue // the answer to a damaged receipt
			}
			if resp.StatusCode == http.StatusUnprocessableEntity && c.Genesis.Organisations == nil && query.Get("from") == "north" {
				continue // there, the route takes only an address
			}
			result, by, _ := strings.Cut(v.Want["node"], " by ")
			if got.Result != result || got.Code != code || got.Proved != (result == "VALID") || !strings.Contains(got.Detail, by) || (got.Date != "") != strings.Contains(by, "UTC") {
				t.Errorf("%s: want %s, got %s, %+v", v.Name, v.Want["node"], resp.Status, got)
			}
		}
	}
}

func TestEmptyFlagSkipsNoCheck(t *testing.T) {
	for _, flag := range []string{"--file", "--trust", "--genesis", "--from", "--text", "--name", "--subject"} {
		if code, out, stderr := runVerify(t, vectorReceipts(t)[0], "--api", "off", flag, ""); code != exitUsage || !strings.Contains(stderr, flag+" is empty") {
			t.Errorf("%s: exit %d, %s%s", flag, code, out, stderr)
		}
	}
}
