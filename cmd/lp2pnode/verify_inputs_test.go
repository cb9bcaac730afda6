package main

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"runtime"
	"slices"
	"strings"
	"testing"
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
