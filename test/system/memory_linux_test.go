package system_test

import (
	"bytes"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

const (
	promisedMemory = 128 << 20 // by docs/performance.md
	largestBody    = 9 << 20
	largestRecord  = 990_000
)

// TestNodeFitsIn128MB runs nodes with the memory that the manual promises and a quarter of a
// processor, on a chain with a validator and 100 MB of records. It logs their peaks.
func TestNodeFitsIn128MB(t *testing.T) {
	tier.Need(t, tier.Memory)
	tier.Need(t, tier.Long)
	c := makeRecordChain(t)
	source := newProcess(t, "source", c.copyOfValidator(t), "--genesis", c.genesis, "--mine=false")
	source.run()
	for run := range tier.Size(1, 1, 10) {
		t.Run(fmt.Sprint("catching up ", run), func(t *testing.T) {
			t.Parallel()
			fresh := startSmall(t, t.TempDir(), "--genesis", c.genesis, "--mine=false", "--bootstrap", source.Addr())
			fresh.await("the whole chain", func() bool {
				fresh.requireAlive()
				var s status
				return fresh.get("/v1/status", &s) == nil && s.Height >= c.height
			})
			fresh.logPeaks()
		})
		t.Run(fmt.Sprint("largest requests ", run), func(t *testing.T) {
			t.Parallel()
			validator := startSmall(t, c.copyOfValidator(t), "--genesis", c.genesis, "--mine-alone")
			for _, r := range c.requests {
				validator.flood(r)
			}
			validator.logPeaks()
		})
	}
}

// TestNewMemberFitsIn128MB joins a ledger of four validators whose records have each come alone, with a trusted block.
func TestNewMemberFitsIn128MB(t *testing.T) {
	tier.Need(t, tier.Memory)
	tier.Need(t, tier.Long)
	const pairs = 5000
	c := consortiumOf(t, "lp2pnode", 0)
	history := c.withHistory(t, t.TempDir(), pastLoad{pairs: pairs, records: 1, every: time.Second})
	source := newProcess(t, "source", history, "--genesis", c.genesis)
	source.run()
	fresh := startSmall(t, t.TempDir(), joinFlags(c, source)...)
	fresh.await("all certificates", func() bool {
		fresh.requireAlive()
		return fresh.hasDecision(pairs - 1)
	})
	fresh.logPeaks()
}

// recordChain is the chain of a sole validator: blocks that are full of records
// of 24 kB, then blocks with one record each that fills them.
type recordChain struct {
	genesis, dir string
	height       uint64
	requests     []largeRequest

	rules *chain.Rules
	seed  []byte // of the only writer
	nonce uint64
}

func makeRecordChain(t *testing.T) *recordChain {
	c := &recordChain{genesis: filepath.Join(t.TempDir(), "genesis.json"), dir: t.TempDir(), seed: bytes.Repeat([]byte{5}, ed25519.SeedSize)}
	writer := chain.AddressOf(ed25519.NewKeyFromSeed(c.seed).Public().(ed25519.PublicKey))
	out, err := exec.CommandContext(t.Context(), "lp2pnode", "genesis", "new", c.genesis, "--consensus", "authority", "--interval", "200ms",
		"--max-block-bytes", "1000000", "--max-data-bytes", "1000000", "--validator", c.dir, "--public", "--organisation", "north="+string(writer)).CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	c.rules = rulesOf(t, c.genesis)
	validator := newProcess(t, "validator", c.dir, "--genesis", c.genesis, "--mine-alone")
	validator.run()
	fetch := func(method, path string, body []byte) []byte {
		status, answer, err := validator.send(largeRequest{method: method, path: path, body: body}, largestBody)
		if err != nil || status != http.StatusOK {
			t.Fatalf("%s: got %d, %.200s, %v", path, status, answer, err)
		}
		return answer
	}
	var receiptPath string
	var last *chain.Transaction
	for i := range 12 {
		size := 24_000
		if i >= 9 {
			size = largestRecord
		}
		var batch []byte
		batch, last = c.batch(size)
		if outcomes := fetch(http.MethodPost, batchPath, batch); bytes.Contains(outcomes, []byte(`"problem"`)) {
			t.Fatalf("a record is refused: %.2000s", outcomes)
		}
		receiptPath = fmt.Sprintf("/v1/transactions/%s/receipt?final=true", last.ID())
		validator.await("a receipt", func() bool { return validator.get(receiptPath, nil) == nil })
	}
	c.height = validator.status().Height
	var state struct{ Included struct{ Height uint64 } }
	if err := validator.get("/v1/transactions/"+last.ID().String(), &state); err != nil {
		t.Fatal(err)
	}
	full := state.Included.Height
	receipt := fetch(http.MethodGet, receiptPath, nil)
	oldBlock := fetch(http.MethodGet, fmt.Sprint("/v1/blocks/", full-60), nil)
	validator.Stop()
	c.requests = append(largestReads(writer, last, full), c.largestWrites(last, receipt, oldBlock)...)
	return c
}

// batch returns as many new records of a size as one request takes, and the last of them.
func (c *recordChain) batch(size int) (lines []byte, last *chain.Transaction) {
	for len(lines)+size+1000 < largestBody {
		random := make([]byte, size/4*3)
		_, _ = rand.Read(random) // it never fails
		last = c.rules.Sign(chain.Transaction{Nonce: c.nonce, Data: base64.StdEncoding.EncodeToString(random)}, c.seed)
		lines = append(append(lines, last.Raw()...), '\n')
		c.nonce++
	}
	return lines, last
}

func (c *recordChain) copyOfValidator(t *testing.T) string {
	dir := t.TempDir()
	if out, err := exec.CommandContext(t.Context(), "cp", "-a", c.dir+"/.", dir).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	return dir
}

const batchPath = "/v1/transactions/batch"

// largeRequest is a request with the status that it gets when the node has room for it.
type largeRequest struct {
	method, path string
	body         []byte
	want         int
}

// largestReads returns the routes whose work or response grows with the blocks. The block at the
// height full has only the transaction tx.
func largestReads(writer chain.Address, tx *chain.Transaction, full uint64) (requests []largeRequest) {
	for _, path := range []string{
		fmt.Sprintf("/v1/blocks?limit=100&from=%d", full-20),
		fmt.Sprintf("/v1/blocks/%d", full),
		fmt.Sprintf("/v1/blocks/%d/names", full),
		"/v1/events?from=genesis&kinds=block",
		fmt.Sprintf("/v1/transactions/%s", tx.ID()),
		fmt.Sprintf("/v1/transactions/%s/receipt", tx.ID()),
		fmt.Sprintf("/v1/accounts/%s/history?limit=100", writer),
		fmt.Sprintf("/v1/records/%x?limit=100", sha256.Sum256([]byte(tx.Data))),
		"/v1/lookup?q=" + tx.ID().String()[:8],
		"/v1/records?limit=100&order=newest",
		"/v1/headers?limit=2000", "/v1/forks?depth=1000", "/v1/reorgs?limit=100", "/v1/decisions", "/v1/pool?limit=1000",
		"/v1/status", "/v1/validators", "/v1/organisations", "/v1/genesis", "/openapi.json", "/metrics",
	} {
		requests = append(requests, largeRequest{method: http.MethodGet, path: path, want: http.StatusOK})
	}
	return requests
}

// largestWrites returns valid bodies at the limits of their routes, and the invalid ones that cost most.
func (c *recordChain) largestWrites(tx *chain.Transaction, receipt, oldBlock []byte) []largeRequest {
	padded := func(body []byte, size int) []byte {
		return append(bytes.Clone(body), bytes.Repeat([]byte(" "), size-len(body))...)
	}
	fields := func(count int) []byte {
		body := []byte(`{"transactions":[]`)
		for i := count; i > 0; i-- {
			body = fmt.Appendf(body, `,"%x":0`, i)
		}
		return append(body, '}')
	}
	text := func(size int) []byte { return fmt.Appendf(nil, `{"data":"%s"}`, strings.Repeat("x", size)) }
	handovers := []byte(`{"finality":{"handovers":[` + strings.Repeat(`{"certificate":{}},`, 33_000) + `{}]}}`)
	post := func(path string, body []byte, want int) largeRequest {
		return largeRequest{http.MethodPost, path, body, want}
	}
	batch, _ := c.batch(24_000)
	return []largeRequest{
		post("/v1/explain", fields(850_000), http.StatusOK),
		post("/v1/explain", fields(100_000), http.StatusOK),
		post("/v1/explain", padded(text(2_000_000), largestBody), http.StatusOK),
		post("/v1/explain", padded(oldBlock, largestBody), http.StatusOK),
		post("/v1/blocks", padded(oldBlock, largestBody), http.StatusOK),
		post("/v1/receipts/verify", padded(receipt, chain.MaxReceiptBytes), http.StatusOK),
		post("/v1/receipts/verify", handovers, http.StatusUnprocessableEntity),
		post("/v1/transactions", tx.Raw(), http.StatusOK),
		post(batchPath, text(largestBody-20), http.StatusOK),
		post(batchPath, bytes.Repeat([]byte("1\n"), 10_000), http.StatusOK),
		post(batchPath, batch, http.StatusOK),
	}
}

// smallNode is a node with the promised memory and a quarter of a processor.
type smallNode struct {
	*process
	peakAnonymous int // kB, as far as requireAlive has seen
}

func startSmall(t *testing.T, dir string, args ...string) *smallNode {
	memory := memoryGroup(t, promisedMemory)
	p := newProcess(t, "small", dir, args...)
	p.Program = []string{
		"sh", "-c", `echo $$ >"$0"/cgroup.procs && echo $$ >"$1"/cgroup.procs && shift && exec "$@"`,
		memory, quarterProcessorGroup(t, memory), "lp2pnode",
	}
	p.run()
	return &smallNode{process: p}
}

// kilobytes returns a figure of /proc/PID/status, which has none once the process has ended.
func (n *smallNode) kilobytes(name string) (size int) {
	n.t.Helper()
	raw, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", n.PID()))
	_, rest, _ := strings.Cut(string(raw), name+":")
	if _, err := fmt.Sscan(rest, &size); err != nil {
		n.t.Fatalf("the node has ended: %v", n.Wait())
	}
	return size
}

func (n *smallNode) requireAlive() {
	n.t.Helper()
	n.peakAnonymous = max(n.peakAnonymous, n.kilobytes("RssAnon"))
}

func (n *smallNode) logPeaks() {
	n.t.Helper()
	n.t.Logf("peak: %d MiB resident, and %d MiB without the program's file", n.kilobytes("VmHWM")>>10, n.peakAnonymous>>10)
}

// flood sends a request as often at once as the node has slots for it. Each gets its answer or is asked
// to try again, and at least one passes.
func (n *smallNode) flood(r largeRequest) {
	n.t.Helper()
	count := 64
	if r.method == http.MethodPost {
		count = 32
	}
	statuses := make(chan int, count)
	var senders sync.WaitGroup
	defer senders.Wait()
	for range count {
		senders.Go(func() {
			status, answer, err := n.send(r, 200)
			if err != nil || status != r.want && status != statusTryAgain {
				n.t.Errorf("%s with %d bytes: got %d, %s, %v", r.path, len(r.body), status, answer, err)
			}
			statuses <- status
		})
	}
	passed := false
	for tick := time.Tick(20 * time.Millisecond); count > 0; {
		select {
		case status := <-statuses:
			passed = passed || status == r.want
			count--
		case <-tick:
			n.requireAlive()
		}
	}
	if !passed {
		n.t.Errorf("%s with %d bytes: no request has got status %d", r.path, len(r.body), r.want)
	}
}

// statusTryAgain stands for any refusal with the header Retry-After.
const statusTryAgain = -1

// send returns the status of a response and the first keep bytes of its body. It reads 1 MiB beyond
// those, and then leaves.
func (p *process) send(r largeRequest, keep int64) (int, []byte, error) {
	req, err := http.NewRequestWithContext(p.t.Context(), r.method, p.API.URL()+r.path, bytes.NewReader(r.body))
	if err != nil {
		return 0, nil, err
	}
	token, err := os.ReadFile(filepath.Join(p.Dir, "api.token"))
	if err != nil {
		return 0, nil, err
	}
	req.Header.Set("Authorization", "Bearer "+strings.TrimSpace(string(token)))
	req.Header.Set("Content-Type", "application/json")
	if r.path == batchPath {
		req.Header.Set("Content-Type", "application/x-ndjson")
	}
	req.Close = true
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return 0, nil, err
	}
	defer resp.Body.Close()
	if resp.StatusCode >= http.StatusBadRequest && resp.Header.Get("Retry-After") != "" {
		return statusTryAgain, nil, nil
	}
	body, err := io.ReadAll(io.LimitReader(resp.Body, keep))
	if err == nil {
		_, err = io.Copy(io.Discard, io.LimitReader(resp.Body, 1<<20))
	}
	return resp.StatusCode, body, err
}
