package system_test

import (
	"bufio"
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"hash/crc32"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
)

// BenchmarkRequestKeys starts lp2pnode serve on the journal of an earlier release with the request keys
// of a week at 20 records a second. It reports the time and the peak memory of that migration, the time of the
// next start, and the peak memory from then on under the records of BenchmarkStream. It reads these variables:
//
//	LP2P_BENCH_KEYS     the number of request keys, if not 12 million; each needs 700 bytes of disk
//	LP2P_BENCH_SECONDS  six times the length of the stream, if not 30
func BenchmarkRequestKeys(b *testing.B) {
	keys, err := strconv.Atoi(cmp.Or(os.Getenv("LP2P_BENCH_KEYS"), "12000000"))
	if err != nil || keys < 1 {
		b.Fatalf("LP2P_BENCH_KEYS: want a whole number from 1 on, got %q", os.Getenv("LP2P_BENCH_KEYS"))
	}
	c := consortiumOfSize(b, program(b), 0, 1).underRules2()
	all := figures{}
	for b.Loop() {
		n := c.start(b, "", "--reach=false")
		s := serveWriter(b, c, n.nodes[0], "--rate", "0")
		s.kill()
		journals, _ := filepath.Glob(filepath.Join(s.dir, "serve", "*.journal"))
		if len(journals) != 1 {
			b.Fatalf("want one journal, got %q", journals)
		}
		if err := writeFirstJournal(journals[0], keys); err != nil {
			b.Fatal(err)
		}
		all.add("migration-s", timeStart(s))
		all.add("migration-cpu-s", processorTimeOf(b, s.cmd.Process.Pid).Seconds())
		all.add("migration-MB", float64(memoryMBOf(b, s.cmd.Process.Pid, "VmHWM:")))
		s.kill()
		all.add("disk-B", float64(bytesOf(b, journals[0]+".tables"))/float64(keys))
		all.add("start-s", timeStart(s))
		for key := 0; key < keys; key += keys/1000 + 1 {
			status, body, err := postRecord(b.Context(), http.DefaultClient, "http://"+s.host, s.token, fmt.Sprint("old-", key), "other data")
			if status != http.StatusUnprocessableEntity {
				b.Fatalf("want key %d refused as used, got status %d, %s, %v", key, status, body, err)
			}
		}
		measureServe(b, s, recordsPath, n, runLength(b)/6, recordCheck(c.rules), all).addTo(all, "")
		n.remove()
	}
	all.report(b)
}

// timeStart starts serve, and returns the seconds until it listens.
func timeStart(s *serveProcess) float64 {
	began := time.Now()
	s.start()
	return time.Since(began).Seconds()
}

// writeFirstJournal writes the journal of release 792ac13f with finished request keys of the last six days.
// Each eighth key still has the entry of its transaction, as some do between two rewrites.
func writeFirstJournal(path string, keys int) error {
	f, err := os.Create(path)
	if err != nil {
		return err
	}
	w := bufio.NewWriterSize(f, 1<<20)
	fmt.Fprintln(w, "lp2p-requests/1")
	var text []byte
	writeLine := func(format string, args ...any) {
		text = fmt.Appendf(text[:0], format, args...)
		fmt.Fprintf(w, "%08x %s\n", crc32.ChecksumIEEE(text), text)
	}
	tx := chain.NewTransaction(chain.Transaction{Data: "an event"})
	now := time.Now().Unix()
	for n := range keys {
		key := chain.Hash(sha256.Sum256(fmt.Append(nil, "old-", n)))
		id := chain.Hash(sha256.Sum256(key[:]))
		if n%8 == 0 {
			writeLine(`{"request":"%s","digest":"%s","transaction":%s}`, key, id, tx.Raw())
		}
		writeLine(`{"request":"%s","digest":"%[2]s","id":"%[2]s","time":%d}`, key, id.String(), now-int64(n%(6*86400)))
	}
	return errors.Join(w.Flush(), f.Close())
}

// bytesOf returns the size of the files in a directory.
func bytesOf(b *testing.B, dir string) (size int64) {
	b.Helper()
	entries, err := os.ReadDir(dir)
	if err != nil {
		b.Fatal(err)
	}
	for _, entry := range entries {
		info, err := entry.Info()
		if err != nil {
			b.Fatal(err)
		}
		size += info.Size()
	}
	return size
}
