package main

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/test/tier"
)

// vectorNamed returns a receipt of the first chain of the verdict vectors, and a genesis file.
func vectorNamed(t *testing.T, name string) (receipt, genesis string) {
	var chains []verdictChain
	raw, err := os.ReadFile("../../chain/record/testdata/verdicts.json")
	if err != nil || json.Unmarshal(raw, &chains) != nil {
		t.Fatalf("no vectors: %v", err)
	}
	for _, v := range chains[0].Vectors {
		if v.Name == name {
			return v.Receipt, verifyInput(t, chains[0].Genesis.Canonical())
		}
	}
	t.Fatalf("no vector %q", name)
	return "", ""
}

func TestVerifyReadsStandardInputAndPipes(t *testing.T) {
	const report = "annual report\n"
	receipt, genesis := vectorNamed(t, "right: a final record")
	saved := verifyInput(t, []byte(receipt))
	pipe := func(text string) string {
		r, w, err := os.Pipe()
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = r.Close() })
		go func() { _, _ = w.WriteString(text); _ = w.Close() }()
		return fmt.Sprint("/dev/fd/", r.Fd())
	}
	check := func(stdin string, status int, want string, args ...string) {
		var out strings.Builder
		args = slices.Concat([]string{"verify", "--api", "off", "--genesis", genesis}, args)
		if got := run(t.Context(), args, nil, strings.NewReader(stdin), &out, &out); got != status || !strings.Contains(out.String(), want) {
			t.Errorf("%q: want status %d and %q, got %d: %s", args, status, want, got, &out)
		}
	}
	check(report, exitSuccess, `VALID: stdin, as "report.txt", was`, saved, "--file", "-")
	check("other", exitFailure, "NOT VALID: stdin is not the file on record", saved, "--file", "-")
	check(receipt, exitUsage, "cannot be both", "-", "--file", "-")
	if runtime.GOOS == "linux" {
		check("", exitSuccess, `as "report.txt"`, pipe(receipt), "--file", pipe(report))
	}
}

func TestVerdictHasNoPasswordAndTakesNoProxyForTheNode(t *testing.T) {
	tier.Need(t, tier.Faults) // it waits for retries
	receipt, genesis := vectorNamed(t, "right: a final record")
	gateway := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(http.StatusServiceUnavailable)
		fmt.Fprint(w, `{"message":"Service Unavailable"}`)
	}))
	defer gateway.Close()
	for _, row := range []struct {
		url, want string
		flags     []string
	}{
		{serveVerdictChains(t)[0].url, "This depends on the node at http://127.0.0.1", nil},
		{gateway.URL, "but the node did not answer", []string{"--genesis", genesis}},
		{gateway.URL, `"code": "status_unknown"`, []string{"--genesis", genesis, "--current"}},
	} {
		_, out, stderr := runVerify(t, []byte(receipt), append(row.flags, "--json", "--api", strings.Replace(row.url, "//", "//clerk:secret@", 1))...)
		if !strings.Contains(out, row.want) || strings.Contains(out+stderr, "secret") {
			t.Errorf("want %q and no password, got %s%s", row.want, out, stderr)
		}
	}
}

func TestReceiptOnStandardInputIsNoFileOfTheDirectory(t *testing.T) {
	var batches struct {
		Genesis json.RawMessage
		Vectors []struct {
			Name, Receipt string
			Directory     map[string]string
		}
	}
	raw, err := os.ReadFile("../../chain/record/testdata/batches.json")
	if err != nil || json.Unmarshal(raw, &batches) != nil {
		t.Fatalf("no vectors: %v", err)
	}
	genesis, checked := verifyInput(t, batches.Genesis), 0
	for _, v := range batches.Vectors {
		if v.Name != "archive: a name with 31 combining marks" {
			continue
		}
		t.Chdir(t.TempDir())
		for path, content := range v.Directory {
			if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
				t.Fatal(err)
			}
			write(t, path, content)
		}
		for status, added := range [][2]string{exitSuccess: {"archive.jsonl", v.Receipt}, exitFailure: {"-", "new"}} {
			write(t, added[0], added[1])
			if got, out, stderr := runVerify(t, []byte(v.Receipt), "--api", "off", "--genesis", genesis, "--file", "."); got != status {
				t.Errorf("with a file %s: got %d, %s%s", added[0], got, out, stderr)
			}
			checked++
		}
	}
	if checked == 0 {
		t.Error("the vector is gone")
	}
}

func TestLaterFailureOfTheNodeHidesNoContradiction(t *testing.T) {
	receipt, genesis := vectorNamed(t, "forged: by former validators")
	node, err := url.Parse(serveVerdictChains(t)[0].url)
	if err != nil {
		t.Fatal(err)
	}
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/v1/records" || r.URL.Query().Get("from") == "1" {
			w.WriteHeader(http.StatusBadGateway)
			return
		}
		httputil.NewSingleHostReverseProxy(node).ServeHTTP(w, r)
	}))
	defer proxy.Close()
	if status, out, stderr := runVerify(t, []byte(receipt), "--api", proxy.URL, "--genesis", genesis); status != exitFailure {
		t.Errorf("got %d, %s%s", status, out, stderr)
	}
}
