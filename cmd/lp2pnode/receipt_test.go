package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/keys"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// vectorReceipts returns the canonical receipts of the protocol's vectors.
func vectorReceipts(t *testing.T) [][]byte {
	t.Helper()
	raw, err := os.ReadFile("../../chain/testdata/vectors.json")
	if err != nil {
		t.Fatal(err)
	}
	var vectors struct {
		Receipts []chain.Receipt `json:"receipts"`
	}
	if err := json.Unmarshal(raw, &vectors); err != nil {
		t.Fatal(err)
	}
	var receipts [][]byte
	for _, r := range vectors.Receipts {
		receipts = append(receipts, r.Canonical())
	}
	if len(receipts) == 0 {
		t.Fatal("the vectors have no receipt")
	}
	return receipts
}

// tipOf returns the hash of the tip in a receipt.
func tipOf(t *testing.T, raw []byte) string {
	t.Helper()
	r, err := chain.DecodeReceipt(raw)
	if err != nil {
		t.Fatal(err)
	}
	return r.Tip.Hash.String()
}

// runVerify runs verify with a receipt on stdin.
func runVerify(t *testing.T, raw []byte, args ...string) (code int, stdout, stderr string) {
	t.Helper()
	var out, err strings.Builder
	code = run(t.Context(), append([]string{"verify", "-"}, args...), os.Environ(), bytes.NewReader(raw), &out, &err)
	return code, out.String(), err.String()
}

func TestVectorReceiptsVerify(t *testing.T) {
	for i, raw := range vectorReceipts(t) {
		for _, end := range []string{"", "\n"} {
			code, out, err := runVerify(t, append(bytes.Clone(raw), end...), "--trust", tipOf(t, raw))
			if code != exitSuccess || err != "" || !strings.HasPrefix(out, "VALID: ") {
				t.Errorf("receipt %d ending in %q: %d %s%s", i, end, code, out, err)
			}
		}
	}
}

// TestGenesisFileProvesAReceipt uses the receipts of chains with validators in the protocol's
// vectors. Only the genesis file of the right chain proves them.
func TestGenesisFileProvesAReceipt(t *testing.T) {
	raw, err := os.ReadFile("../../chain/testdata/finality.json")
	if err != nil {
		t.Fatal(err)
	}
	var vectors struct {
		Chains []struct {
			Name    string
			Genesis json.RawMessage
		}
		Receipts []struct {
			Chain, Why string
			Receipt    json.RawMessage
			Trusted    []string
			Valid      bool
		}
	}
	if err := json.Unmarshal(raw, &vectors); err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	for _, c := range vectors.Chains {
		if err := os.WriteFile(filepath.Join(dir, c.Name), c.Genesis, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	verify := func(receipt []byte, genesis string, more ...string) (int, string) {
		code, out, stderr := runVerify(t, receipt, append([]string{"--api", "off", "--genesis", filepath.Join(dir, genesis)}, more...)...)
		return code, out + stderr
	}
	for _, r := range vectors.Receipts {
		var recoveries []string
		for _, hash := range r.Trusted {
			recoveries = append(recoveries, "--recovery", hash)
		}
		want, words := exitSuccess, "VALID: "
		if !r.Valid {
			want, words = exitFailure, "NOT VALID: "
		}
		if code, out := verify(r.Receipt, r.Chain, recoveries...); code != want || !strings.HasPrefix(out, words) {
			t.Errorf("%s: exit %d, %s", r.Why, code, out)
		}
		if code, out := verify(r.Receipt, "pow-votes", recoveries...); code != exitFailure {
			t.Errorf("%s, with the genesis file of another chain: exit %d, %s", r.Why, code, out)
		}
		if code, out := verify(r.Receipt, r.Chain); r.Valid && r.Trusted != nil && (code != exitUsage || !strings.HasPrefix(out, "NOT PROVED YET: ") || !strings.Contains(out, "pass --recovery "+r.Trusted[0])) {
			t.Errorf("%s, without --recovery: exit %d, %s", r.Why, code, out)
		}
	}
	for _, other := range []string{"pow-fixed", "pow-plain"} {
		if code, out := verify(vectorReceipts(t)[0], other); code != exitFailure || !strings.Contains(out, "has not signed the record for chain "+other) {
			t.Errorf("a receipt without the field finality, and chain %s: exit %d, %s", other, code, out)
		}
	}
	if code, out, _ := runVerify(t, vectors.Receipts[0].Receipt, "--api", "off"); code != exitUsage || !strings.Contains(out, "pass it with --genesis") {
		t.Errorf("without the genesis file: exit %d, %s", code, out)
	}
}

// TestReceiptsVerifyInAnyJSONForm changes the white space and the order of fields.
func TestReceiptsVerifyInAnyJSONForm(t *testing.T) {
	for i, raw := range vectorReceipts(t) {
		var fields map[string]json.RawMessage
		if err := json.Unmarshal(raw, &fields); err != nil {
			t.Fatal(err)
		}
		reversed := []byte("{")
		for _, name := range slices.Backward(slices.Sorted(maps.Keys(fields))) {
			reversed = fmt.Appendf(reversed, "%q:%s,", name, fields[name])
		}
		reversed[len(reversed)-1] = '}'
		var indented bytes.Buffer
		if err := json.Indent(&indented, reversed, "\r\n", "\t"); err != nil {
			t.Fatal(err)
		}
		if code, out, err := runVerify(t, indented.Bytes(), "--trust", tipOf(t, raw)); code != exitSuccess || !strings.HasPrefix(out, "VALID: ") {
			t.Errorf("receipt %d: exit %d, %s%s", i, code, out, err)
		}
	}
}

// TestEveryChangedByteIsFound checks that the verdict is NOT VALID.
func TestEveryChangedByteIsFound(t *testing.T) {
	tier.Need(t, tier.Faults)
	raw := vectorReceipts(t)[1]
	tip := tipOf(t, raw)
	for at := range raw {
		changed := bytes.Clone(raw)
		changed[at] ^= 1
		code, out, err := runVerify(t, changed, "--trust", tip)
		if code != exitFailure || err != "" || !strings.HasPrefix(out, "NOT VALID: - ") {
			t.Fatalf("byte %d (%q) changed to %q: exit %d, %q, %q", at, raw[at], changed[at], code, out, err)
		}
	}
	if code, _, err := runVerify(t, append(bytes.Clone(raw), "{}"...), "--trust", tip); code != exitFailure {
		t.Errorf("with {} after it: exit %d, %s", code, err)
	}
}

// TestReceiptIsNotProvedWithoutATrustedBlock matters because anybody can make a consistent
// receipt.
func TestReceiptIsNotProvedWithoutATrustedBlock(t *testing.T) {
	for _, raw := range vectorReceipts(t) {
		code, out, err := runVerify(t, raw, "--api", "off")
		if code != exitUsage || err != "" || !strings.HasPrefix(out, "NOT PROVED YET: no trust anchor confirms this receipt; confirm this hash independently and pass it with --trust: "+tipOf(t, raw)+"\n") {
			t.Errorf("exit %d, %q, %q", code, out, err)
		}
	}
	code, out, err := runVerify(t, []byte("{}"), "--api", "off")
	if code != exitFailure || err != "" || !strings.HasPrefix(out, "NOT VALID: - is not a receipt") {
		t.Errorf("exit %d, %q, %q", code, out, err)
	}
}

// TestMissingWorkIsFound changes a header and its hash, but does no work for it.
func TestMissingWorkIsFound(t *testing.T) {
	r, err := chain.DecodeReceipt(vectorReceipts(t)[0])
	if err != nil {
		t.Fatal(err)
	}
	for r.Tip.Difficulty = 1 << 40; (chain.ProofOfWork{}).VerifySeal(&r.Tip) == nil; r.Tip.Nonce++ {
		r.Tip.Hash = r.Tip.ComputeHash()
	}
	r.Tip.Hash = r.Tip.ComputeHash()
	code, out, _ := runVerify(t, r.Canonical(), "--trust", r.Tip.Hash.String())
	if code != exitFailure || !strings.HasPrefix(out, "NOT VALID: ") || !strings.Contains(out, "rule work: ") {
		t.Errorf("exit %d, %s", code, out)
	}
}

// TestTimeOfAReceiptIsThatOfItsLastBlock matters because a miner can date its own block back.
func TestTimeOfAReceiptIsThatOfItsLastBlock(t *testing.T) {
	raw := vectorReceipts(t)[0]
	r, err := chain.DecodeReceipt(raw)
	if err != nil {
		t.Fatal(err)
	}
	code, out, _ := runVerify(t, raw, "--trust", r.Tip.Hash.String())
	summary, _, _ := strings.Cut(out, "\n")
	_, text, _ := strings.Cut(summary, " was on record by ")
	by, err := time.Parse("2 Jan 2006 15:04:05 UTC", text)
	if tip := time.UnixMilli(int64(r.Tip.Timestamp)); code != exitSuccess || err != nil || by.Before(tip) || by.Sub(tip) >= time.Second {
		t.Errorf("want the second after %s, got %s, %v", tip.UTC(), summary, err)
	}
}

// TestVerdictThatCannotBePrintedIsNotAVerdict checks that the exit status is neither that of
// VALID nor that of NOT VALID.
func TestVerdictThatCannotBePrintedIsNotAVerdict(t *testing.T) {
	raw := vectorReceipts(t)[0]
	closed, err := os.Open(os.DevNull) // only for reading
	if err != nil {
		t.Fatal(err)
	}
	defer closed.Close()
	if code := run(t.Context(), []string{"verify", "-", "--trust", tipOf(t, raw)}, os.Environ(), bytes.NewReader(raw), closed, io.Discard); code != exitUsage {
		t.Errorf("exit %d", code)
	}
}

// TestReceiptAfterAReorgWaitsAgain checks a reorg between the last confirmation and the receipt,
// which moves the transaction to another block.
func TestReceiptAfterAReorgWaitsAgain(t *testing.T) {
	tier.Need(t, tier.Slow)
	t.Parallel()
	raw := vectorReceipts(t)[0]
	r, err := chain.DecodeReceipt(raw)
	if err != nil {
		t.Fatal(err)
	}
	id, block, receipts := chain.NewTransaction(r.Transaction).ID(), chain.Hash{1}, 0
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		if strings.HasSuffix(req.URL.Path, "/receipt") {
			block = r.Header.Hash
			receipts++
			_, _ = w.Write(raw)
			return
		}
		fmt.Fprintf(w, `{"id":%q,"state":"included","included":{"block":%q,"confirmations":6}}`, id, block)
	}))
	defer server.Close()
	c := &cli{err: toFile(io.Discard)}
	if _, err := newWaiter(c, client.New(server.URL), id).receipt(t.Context()); err != nil || receipts != 2 {
		t.Errorf("want the receipt asked for again, got %d, %v", receipts, err)
	}
}

// newCertifiedReceipt returns a receipt with a valid certificate, its bytes without that, and its genesis.
func newCertifiedReceipt(t *testing.T) (r *chain.Receipt, early, genesis []byte) {
	validator := keys.Generate()
	d := newDesk(t, func(cfg *node.Config) { cfg.Params.Validators = chain.Validators{validator.Address(): 1} })
	d.want("record --text a --wait=false", exitSuccess, "pending")
	d.mine(2)
	d.finalizeTip(validator)
	id, _ := chain.ParseHash(d.last)
	r, err := d.node.Ledger().Receipt(id)
	if err != nil {
		t.Fatal(err)
	}
	uncertified := *r
	uncertified.Finality = nil
	return r, uncertified.Canonical(), d.node.Rules().Params.Canonical()
}

// TestReceiptWaitsForAFinalTip checks a chain with validators, on which the transaction's block is
// final before the next one exists. The node is of a release that refuses the query final.
func TestReceiptWaitsForAFinalTip(t *testing.T) {
	tier.Need(t, tier.Slow)
	t.Parallel()
	r, raw, genesis := newCertifiedReceipt(t)
	id, confirmations, asked := chain.NewTransaction(r.Transaction).ID(), 0, []int{}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		switch {
		case strings.HasSuffix(req.URL.Path, "/status"):
			fmt.Fprintf(w, `{"final":{"height":1,"hash":%q}}`, r.Header.Hash)
		case req.URL.Path == "/v1/genesis":
			_, _ = w.Write(genesis)
		case req.URL.Query().Has("final"):
			w.Header().Set("Content-Type", "application/problem+json")
			w.WriteHeader(http.StatusUnprocessableEntity)
			fmt.Fprint(w, `{"status":422}`)
		case strings.HasSuffix(req.URL.Path, "/receipt"):
			if asked = append(asked, confirmations); len(asked) > 1 {
				raw = r.Canonical()
			}
			_, _ = w.Write(raw)
		default:
			confirmations++
			fmt.Fprintf(w, `{"id":%q,"state":"included","included":{"block":%q,"confirmations":%d,"final":true}}`, id, r.Header.Hash, confirmations)
		}
	}))
	defer server.Close()
	c := &cli{err: toFile(io.Discard)}
	got, err := newWaiter(c, client.New(server.URL), id).receipt(t.Context())
	if err != nil || got.Finality == nil || len(asked) != 2 || asked[1] <= asked[0] {
		t.Errorf("asked with %d confirmations, got %+v, %v", asked, got, err)
	}
}

// TestReceiptSaysWhyFinalityWaits covers both blocks that have to become final: that of the
// transaction, and a later one.
func TestReceiptSaysWhyFinalityWaits(t *testing.T) {
	id := chain.Hash{1}
	for _, final := range []bool{false, true} {
		ctx, interrupt := context.WithCancel(t.Context())
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Content-Type", "application/json")
			switch r.URL.Path {
			case "/v1/status":
				fmt.Fprint(w, `{"mining":true,"final":{},"problems":[{"name":"finality","detail":"2 of 4 validators do not vote","fix":"call them"}]}`)
			case "/v1/events":
				interrupt()
			case "/v1/transactions/" + id.String() + "/receipt":
				w.Header().Set("Content-Type", "application/problem+json")
				w.WriteHeader(http.StatusConflict)
				fmt.Fprint(w, `{"status":409}`)
			default:
				fmt.Fprintf(w, `{"id":%q,"state":"included","included":{"confirmations":1,"final":%t}}`, id, final)
			}
		}))
		defer server.Close()
		var stderr strings.Builder
		run(ctx, []string{"receipt", id.String(), "--api", server.URL}, nil, nil, io.Discard, &stderr)
		if want := "finality: 2 of 4 validators do not vote; call them\n"; strings.Count(stderr.String(), want) != 1 {
			t.Errorf("final %t: want %q once, got %q", final, want, &stderr)
		}
	}
}
