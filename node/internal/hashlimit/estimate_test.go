package hashlimit

import (
	"slices"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/canonical"
	"github.com/lp2pnode/lp2pnode/internal/hashlimitfile"
	"github.com/lp2pnode/lp2pnode/internal/safefile/datadir"
)

// blocks returns headers of difficulty 30,000 with these times between them.
func blocks(between ...time.Duration) []chain.Header {
	headers := []chain.Header{{Difficulty: 30_000}}
	for i, d := range between {
		headers = append(headers, chain.Header{Difficulty: 30_000, Timestamp: headers[i].Timestamp + uint64(d.Milliseconds())})
	}
	return headers
}

func TestOnlyAFarFasterNewcomerIsLimited(t *testing.T) {
	params := chain.Params{InitialDifficulty: 30_000, BlockIntervalMS: 5000}
	steady := slices.Repeat([]time.Duration{3466 * time.Millisecond}, 20) // the median at 6,000 hashes a second
	for _, row := range []struct {
		name           string
		headers        []chain.Header
		peerLimit, own float64
		want           float64
	}{
		{"a laptop at the cluster", blocks(steady...), 0, 30e6, 6000},
		{"nine times as fast", blocks(steady...), 0, 54_000, 0},
		{"a night without miners", blocks(append(steady, 12*time.Hour)...), 0, 54_000, 0},
		{"the first miner", nil, 0, 30e6, 0},
		{"one block says nothing", blocks(), 0, 30e6, 0},
		{"a limited peer before the first block", nil, 2000, 30e6, 6000},
		{"a limited peer beside a fast miner", blocks(time.Millisecond, time.Millisecond), 2000, 30e6, 0},
		{"a few unlucky blocks", blocks(time.Minute, time.Minute), 0, 30e6, 6000},
	} {
		if got := limitFor(params, row.headers, row.peerLimit, row.own); got != row.want {
			t.Errorf("%s: want the limit %g, got %g", row.name, row.want, got)
		}
	}
}

func FuzzSavedLimit(f *testing.F) {
	f.Add([]byte("6000\r\n"))
	f.Fuzz(func(t *testing.T, raw []byte) {
		disk := vfs.NewMem()
		if err := datadir.Replace(disk, hashlimitfile.Name, raw); err != nil {
			t.Fatal(err)
		}
		if limit, err := hashlimitfile.Read(disk, hashlimitfile.Name); err == nil && (limit < 0 || limit > canonical.MaxInteger) {
			t.Errorf("%q is read as %g", raw, limit)
		}
	})
}
