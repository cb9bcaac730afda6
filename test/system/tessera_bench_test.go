package system_test

import (
	"crypto/rand"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"golang.org/x/mod/sumdb/note"

	"github.com/lp2pnode/lp2pnode/internal/testenv"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
)

// streamClients is how many clients send a stream of events. Each waits for its answer.
const streamClients = 2000

// BenchmarkStream sends a stream of events to lp2pnode serve: as items with the four validators of
// BenchmarkNetwork, and as records with one validator. Both run under rules 2, by turns on a fresh ledger
// and on one without a burst left. With -benchtime 3x, each figure is the median of three runs.
// It reads these variables:
//
//	LP2P_BENCH_TESSERA  Tessera's cmd/conformance/posix, which then gets the same clients, by turns
//	LP2P_BENCH_SECONDS  twice the length of a run, if not 30
func BenchmarkStream(b *testing.B) {
	d := runLength(b) / 2
	withoutBurst := programWithoutBurst(b)
	path := program(b)
	b.Run("items", func(b *testing.B) {
		compareStreams(b, consortiumOf(b, path, 0).underRules2(), withoutBurst, d, measureItems)
	})
	b.Run("records", func(b *testing.B) {
		compareStreams(b, consortiumOfSize(b, path, 0, 1).underRules2(), withoutBurst, d, measureRecords)
	})
}

// streamResult has the measurements of a server under the stream.
type streamResult struct {
	clientsResult
	cpu float64 // µs of a processor for each request, in all its processes
}

func (r streamResult) addTo(all figures, prefix string) {
	all.add(prefix+"per-s", r.rate)
	all.add(prefix+"p50-ms", r.medianMS)
	all.add(prefix+"cpu-µs", r.cpu)
}

// streamMeasure sends the stream to new validators for a time. It may add figures of its own.
type streamMeasure func(b *testing.B, c *consortium, d time.Duration, all figures) streamResult

// compareStreams compares a burst with the lasting rate and with Tessera.
func compareStreams(b *testing.B, c *consortium, withoutBurst string, d time.Duration, measure streamMeasure) {
	b.Helper()
	all, tessera := figures{}, os.Getenv("LP2P_BENCH_TESSERA")
	for b.Loop() {
		lasting := measure(b, c.runningProgram(withoutBurst), d, figures{})
		lasting.addTo(all, "lasting-")
		burst := measure(b, c, d, all)
		burst.addTo(all, "")
		all.add("lasting-of-burst", lasting.rate/burst.rate)
		if tessera != "" {
			other := measureTessera(b, tessera, d)
			other.addTo(all, "tessera-")
			all.add("of-tessera", burst.rate/other.rate)
			all.add("lasting-of-tessera", lasting.rate/other.rate)
		}
	}
	all.report(b)
}

// measureRecords sends the stream as records to new validators.
func measureRecords(b *testing.B, c *consortium, d time.Duration, all figures) streamResult {
	b.Helper()
	n := c.start(b, "", "--reach=false")
	defer n.remove()
	return measureServe(b, serveWriter(b, c, n.nodes[0], "--rate", "0"), recordsPath, n, d, recordCheck(c.rules), all)
}

// measureItems sends the stream as items to new validators, and measures the growth of one's store.
func measureItems(b *testing.B, c *consortium, d time.Duration, all figures) streamResult {
	b.Helper()
	n := c.start(b, "", "--reach=false")
	defer n.remove()
	last := n.nodes[loadNodes-1]
	before := tableBytes(b, last)
	last.run()
	last.await("all peers", func() bool { return last.status().Peers == loadNodes-1 })
	r := measureServe(b, serveWriter(b, c, n.nodes[0], "--rate", "0"), itemsPath, n, d, itemCheck(c.rules), all)
	all.add("store-B", float64(tableBytes(b, last)-before)/float64(r.requests))
	return r
}

// tableBytes stops a node, and returns the size of its store's tables. It starts the node once in
// between, which moves everything from the write-ahead log into tables.
func tableBytes(b *testing.B, p *process) (size int64) {
	b.Helper()
	p.Stop()
	p.run()
	p.Stop()
	err := filepath.WalkDir(p.Dir, func(path string, entry fs.DirEntry, err error) error {
		if ext := filepath.Ext(path); err != nil || ext != ".sst" && ext != ".blob" {
			return err
		}
		info, err := entry.Info()
		if err == nil {
			size += info.Size()
		}
		return err
	})
	if err != nil || size == 0 {
		b.Fatalf("the tables in %s have %d bytes: %v", p.Dir, size, err)
	}
	return size
}

// measureServe sends the stream to serve, and ends it.
func measureServe(b *testing.B, s *serveProcess, path string, n *consortiumNetwork, d time.Duration, check answerCheck, all figures) streamResult {
	b.Helper()
	defer s.kill()
	pid := s.cmd.Process.Pid
	serveBefore, nodesBefore := processorTimeOf(b, pid), n.processorTime()
	r := measureClients(b, s.endpoint(path), streamClients, d, check)
	serveTime, nodesTime := processorTimeOf(b, pid)-serveBefore, n.processorTime()-nodesBefore
	all.add("serve-cpu-µs", float64(serveTime.Microseconds())/float64(r.requests))
	all.add("serve-MB", float64(memoryMBOf(b, pid, "VmHWM:")))
	return streamResult{r, float64((serveTime + nodesTime).Microseconds()) / float64(r.requests)}
}

// measureTessera sends the stream to a new log of Tessera with default settings. That answers with
// the index of an entry, without a signature or consensus.
func measureTessera(b *testing.B, program string, d time.Duration) streamResult {
	b.Helper()
	key, _, err := note.GenerateKey(rand.Reader, "bench")
	if err != nil {
		b.Fatal(err)
	}
	host := net.JoinHostPort("127.0.0.1", testenv.FreePort())
	cmd := exec.Command(program, "--storage_dir", b.TempDir(), "--listen", host)
	cmd.Env = append(os.Environ(), "LOG_PRIVATE_KEY="+key)
	if err := cmd.Start(); err != nil {
		b.Fatal(err)
	}
	defer func() {
		_ = cmd.Process.Kill() // it may have ended
		_ = cmd.Wait()
	}()
	nodetest.Await(b, "Tessera", func() bool {
		conn, err := net.Dial("tcp", host)
		return err == nil && conn.Close() == nil
	})
	before := processorTimeOf(b, cmd.Process.Pid)
	r := measureClients(b, endpoint{host: host, path: "/add", token: "none"}, streamClients, d, func(c *endpointConn) error {
		_, err := strconv.ParseUint(c.answer.String(), 10, 64)
		return err
	})
	return streamResult{r, float64((processorTimeOf(b, cmd.Process.Pid) - before).Microseconds()) / float64(r.requests)}
}
