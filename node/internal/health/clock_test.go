package health

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
)

// TestOnlyConfiguredPeersCanProveClockWrong checks that two configured peers that agree can
// stop mining. Any number of other peers only causes a warning that names them.
func TestOnlyConfiguredPeersCanProveClockWrong(t *testing.T) {
	const maxAhead = 30 * time.Second
	type offsets []time.Duration
	hour, day := time.Hour, 24*time.Hour
	for _, row := range []struct {
		name               string
		configured, others offsets
		wrong              bool
		warning            string // part of the warning, or "" for none
	}{
		{"no peers", nil, nil, false, ""},
		{"clocks that agree", offsets{0, time.Second}, offsets{-time.Second}, false, ""},
		{"twenty unknown peers", nil, slices.Repeat(offsets{hour}, 20), false, "this clock is 1h0m0s behind the clocks of 20 peers ("},
		{"twenty unknown peers against two configured peers", offsets{0, 0}, slices.Repeat(offsets{hour}, 20), false, "behind the clocks of 20 peers"},
		{"one configured peer", offsets{-hour}, nil, false, "ahead of the clock of peer "},
		{"two configured peers", offsets{hour, hour}, nil, true, "this clock is 1h0m0s behind the clocks of 2 peers ("},
		{"two configured peers, and unknown peers that share the error", offsets{hour, hour}, slices.Repeat(offsets{0}, 20), true, "behind the clocks of 2 peers"},
		{"two configured peers that disagree", offsets{hour, -day}, nil, false, "behind the clock of peer "},
		{"two of four configured peers", offsets{hour, hour, 0, 0}, nil, false, ""},
		{"three of four configured peers", offsets{hour, hour, hour, 0}, nil, true, "behind the clocks of 3 peers"},
		{"off by the limit", offsets{maxAhead, maxAhead}, nil, false, "this clock is 30s behind"},
		{"off by half of the limit", offsets{maxAhead / 2}, nil, false, ""},
	} {
		var peers []PeerClock
		for i, offset := range row.configured {
			peers = append(peers, PeerClock{chain.Address(fmt.Sprintf("c%02d", i)), offset, true})
		}
		for i, offset := range row.others {
			peers = append(peers, PeerClock{chain.Address(fmt.Sprintf("o%02d", i)), offset, false})
		}
		got := CompareClocks(peers, nil, maxAhead)
		if got.Wrong != row.wrong || (got.Warning == "") != (row.warning == "") || !strings.Contains(got.Warning, row.warning) {
			t.Errorf("%s: want wrong %t and a warning with %q, got %+v", row.name, row.wrong, row.warning, got)
		}
	}
}

func TestMoreThanAThirdOfTheValidatorsConfirmAClock(t *testing.T) {
	validators := chain.Validators{"me": 1, "a": 1, "b": 1, "c": 1, "d": 1, "liar": 1, "another": 1}
	peers := []PeerClock{{"liar", time.Hour, true}, {"another", time.Hour, true}, {"a", 0, false}, {"b", 0, false}, {"c", 0, false}}
	if !CompareClocks(peers[:4], validators, time.Second).Wrong || CompareClocks(peers, validators, time.Second).Wrong {
		t.Error("want a clock that two of seven validators cannot confirm against the bootstrap peers, but three can")
	}
}

func TestOnePeerHasNoMedian(t *testing.T) {
	var f Facts
	f.Clock.Peers = 1
	if got := checkClock(&f).Detail; got != "0s off the clock of 1 peer" {
		t.Errorf("got %q", got)
	}
}
