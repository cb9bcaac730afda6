package system_test

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"golang.org/x/sys/unix"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/node"
)

// largeLoad is ten years of a ledger with 10 million records in 200,000 blocks. Its first pair has only orders.
var largeLoad = pastLoad{pairs: 100_001, records: 100, every: 10 * 365 * 24 * time.Hour / 100_000}

// largeDirectory returns the directory in which the large ledger is kept between runs.
func largeDirectory(b *testing.B) string {
	b.Helper()
	dir := os.Getenv("LP2P_LARGE")
	if dir == "" {
		b.Skip("set LP2P_LARGE to a directory with 4 GB of free space")
	}
	return dir
}

// BenchmarkGenerateLargeLedger writes the ledger for BenchmarkLargeLedger into the new directory LP2P_LARGE.
func BenchmarkGenerateLargeLedger(b *testing.B) {
	dir := largeDirectory(b)
	if err := os.Mkdir(dir, 0o700); err != nil {
		b.Fatal(err)
	}
	consortiumOf(b, "", 0).withHistory(b, dir, largeLoad)
	b.ReportMetric(float64(diskBytes(b, dir))/1e9, "GB")
}

// BenchmarkLargeLedger runs the release's build on the ledger of BenchmarkGenerateLargeLedger, as a validator with
// 128 MB, 1,024 file descriptors and none of its files in the system's cache. The other validators are ordinary nodes.
// All run on hard links of the tables, so the ledger stays as it is. It needs root, and TMPDIR on the same mount.
func BenchmarkLargeLedger(b *testing.B) {
	dir := largeDirectory(b)
	c := newConsortium(b, 0)
	c.genesis = filepath.Join(dir, node.GenesisFile)
	c.rules = rulesOf(b, c.genesis)
	var nodes []*process
	addrs := []string{freeAddr(b), freeAddr(b), freeAddr(b)}
	for i, addr := range addrs { // a quorum, which needs the vote of the first
		p := newProcess(b, organisationName(i), linkedCopy(b, dir, c.dataDir(b, "", c.validators[i])), "--listen", addr, "--bootstrap", strings.Join(addrs, ","), "--reach=false")
		nodes = append(nodes, p)
	}
	small := nodes[0]
	small.Program = []string{"sh", "-c", `echo $$ >"$0"/cgroup.procs && ulimit -n 1024 && exec "$@"`, memoryGroup(b, promisedMemory), c.program}
	dropFromCache(b, small.Dir)
	began := time.Now()
	small.run()
	b.ReportMetric(time.Since(began).Seconds(), "start-s")
	b.ReportMetric(processorTime(b, small).Seconds(), "start-cpu-s")

	const rounds = 51
	random := rand.New(rand.NewPCG(1, 2))
	for _, r := range c.largeRequests(random) {
		var took []time.Duration
		before := processorTime(b, small)
		for range rounds {
			path := r.path()
			began := time.Now()
			status, body, err := small.send(largeRequest{method: http.MethodGet, path: path}, largestBody)
			took = append(took, time.Since(began))
			if err != nil || status != http.StatusOK || !bytes.Contains(body, []byte(r.want)) {
				b.Fatalf("%s: want %s, got %d, %.300s, %v", path, r.want, status, body, err)
			}
		}
		b.ReportMetric(median(took), r.name+"-ms")
		b.ReportMetric(float64((processorTime(b, small)-before).Microseconds())/1000/rounds, r.name+"-cpu-ms")
	}

	nodes[1].run()
	nodes[2].run()
	var waits []time.Duration
	for nonce := range uint64(rounds) {
		tx := c.rules.Sign(fileRecord("", nonce), c.writers[loadNodes].private.Seed())
		began := time.Now()
		if _, err := small.API.Submit(b.Context(), tx); err != nil {
			b.Fatal(err)
		}
		small.await("a receipt", func() bool {
			return small.get(fmt.Sprintf("/v1/transactions/%s/receipt?final=true", tx.ID()), nil) == nil
		})
		waits = append(waits, time.Since(began))
	}
	b.ReportMetric(median(waits), "record-ms")
	b.ReportMetric(float64(memoryMB(b, small, "RssAnon:")), "anonymous-MB")
	files, _ := os.ReadDir(fmt.Sprintf("/proc/%d/fd", small.PID())) // memoryMB has just read there
	b.ReportMetric(float64(len(files)), "files")
	b.ReportMetric(0, "ns/op")
}

// randomRequest is a kind of request, each time for another part of the large ledger.
type randomRequest struct {
	name string
	path func() string
	want string // in the response
}

func (c *consortium) largeRequests(random *rand.Rand) []randomRequest {
	perWriter := uint64((largeLoad.pairs - 1) * largeLoad.records / loadNodes)
	writer := func() benchKey { return c.writers[random.IntN(loadNodes)] }
	id := func() chain.Hash {
		key := writer()
		return c.rules.Sign(pastRecord(key.address, random.Uint64N(perWriter)), key.private.Seed()).ID()
	}
	height := func() int { return 1 + random.IntN(2*largeLoad.pairs-1000) }
	day := func() string { return time.Now().AddDate(0, 0, -10-random.IntN(3600)).Format(time.DateOnly) }
	const found = `"id"`
	return []randomRequest{
		{"hash", func() string {
			return fmt.Sprintf("/v1/records?sha256=%x", sha256.Sum256(fmt.Append(nil, writer().address, random.Uint64N(perWriter))))
		}, found},
		{"absent", func() string { return fmt.Sprintf("/v1/records?sha256=%064x", random.Uint64()) }, `"records":[]`},
		{"subject", func() string { return fmt.Sprint("/v1/records?subject=case-", random.Uint64N(perWriter/subjectEvery)) }, found},
		{"transaction", func() string { return fmt.Sprint("/v1/transactions/", id()) }, "invoice"},
		{"receipt", func() string { return fmt.Sprintf("/v1/transactions/%s/receipt", id()) }, "signatures"},
		{"page", func() string { return fmt.Sprintf("/v1/records?limit=100&after=%d:0", height()) }, found},
		{"page-of-organisation", func() string { return "/v1/records?limit=100&from=east&since=" + day() }, found},
		{"page-of-name", func() string {
			return fmt.Sprintf("/v1/records?limit=100&prefix=invoice-%05d", random.Uint64N(perWriter/100))
		}, found},
		{"blocks", func() string { return fmt.Sprint("/v1/blocks?limit=20&from=", height()) }, "invoice"},
		{"headers", func() string { return fmt.Sprint("/v1/headers?limit=100&from=", height()) }, "signature"},
		{"history", func() string { return fmt.Sprintf("/v1/accounts/%s/history?limit=100", writer().address) }, "height"},
		{"status", func() string { return "/v1/status" }, "store"},
		{"organisations", func() string { return "/v1/organisations" }, "east"},
		{"metrics", func() string { return "/metrics" }, "lp2pnode_store_size_bytes"},
	}
}

// linkedCopy gives a data directory the chain of another, and returns it.
func linkedCopy(b *testing.B, from, to string) string {
	b.Helper()
	err := filepath.WalkDir(from, func(path string, entry fs.DirEntry, err error) error {
		target := filepath.Join(to, strings.TrimPrefix(path, from))
		switch {
		case err != nil:
			return err
		case entry.IsDir():
			return os.MkdirAll(target, 0o700)
		case filepath.Ext(path) == ".sst":
			return os.Link(path, target)
		}
		return vfs.Copy(vfs.Default, path, target)
	})
	if err != nil {
		b.Fatal(err)
	}
	return to
}

// dropFromCache makes the system forget the content of the files below a directory.
func dropFromCache(b *testing.B, dir string) {
	b.Helper()
	err := filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		f, err := os.Open(path)
		if err != nil {
			return err
		}
		return errors.Join(f.Sync(), unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED), f.Close())
	})
	if err != nil {
		b.Fatal(err)
	}
}
