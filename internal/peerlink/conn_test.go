package peerlink

import (
	"bytes"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lp2pnode/lp2pnode/internal/transfer"
)

func TestHeldPingFollowsTheQueuedDataOnce(t *testing.T) {
	c := newConn(nil, &countingConn{}, &siblings{})
	ping, data := appendPing(nil, 7), make([]byte, headerBytes+100)
	c.queued(200)
	for i, step := range []struct{ frame, want []byte }{{ping, nil}, {data, data}, {data, slices.Concat(data, ping)}, {data, data}} {
		if got := c.framesFor(step.frame); !bytes.Equal(got, step.want) {
			t.Errorf("frame %d: want %d bytes written, got %d", i, len(step.want), len(got))
		}
	}
}

func TestVotePassesAFullWindow(t *testing.T) {
	c := newConn(nil, &countingConn{}, &siblings{})
	c.queued(firstWindow)
	if c.admit(smallWrite) != nil || c.admit(smallWrite+1) == nil {
		t.Error("want only a small write to pass")
	}
}

func TestOnlyCongestionExcusesALongSilence(t *testing.T) {
	for name, row := range map[string]struct {
		congested []int // among four connections, of which the first is silent
		apart     []int
		want      time.Duration
	}{
		"none":           {nil, nil, transfer.Silence},
		"its own":        {[]int{0}, nil, congestedSilence},
		"one other":      {[]int{1}, nil, transfer.Silence},
		"most others":    {[]int{1, 2}, nil, congestedSilence},
		"only guests":    {[]int{1, 2}, []int{1, 2}, transfer.Silence},
		"all but guests": {[]int{1}, []int{2, 3}, congestedSilence},
	} {
		synctest.Test(t, func(t *testing.T) {
			all := &siblings{}
			var conns []*conn
			for i := range 4 {
				conns = append(conns, newConn(nil, &countingConn{}, all))
				all.add(conns[i])
				conns[i].window.addPing(time.Now())
			}
			for _, i := range row.apart {
				conns[i].isApart.Store(true)
			}
			time.Sleep(2 * maxPrompt)
			for _, i := range row.congested {
				conns[i].arrived() // while the answer is overdue
			}
			if conns[0].IsDeadAfter(row.want-time.Second) || !conns[0].IsDeadAfter(row.want) {
				t.Errorf("%s: want the peer dead after %v", name, row.want)
			}
		})
	}
}
