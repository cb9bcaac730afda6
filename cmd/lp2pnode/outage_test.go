package main

import (
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client"
)

// switchedNode is a transport to a node that can be away.
type switchedNode struct{ isAway atomic.Bool }

func (n *switchedNode) RoundTrip(*http.Request) (*http.Response, error) {
	if n.isAway.Load() {
		return nil, io.ErrUnexpectedEOF
	}
	header := http.Header{"Content-Type": {"application/json"}}
	return &http.Response{StatusCode: http.StatusOK, Header: header, Body: io.NopCloser(strings.NewReader("{}"))}, nil
}

func TestEachOutageAndEachReturnIsReportedOnce(t *testing.T) {
	for every, losses := range map[time.Duration]int{checkInterval: 2, 0: 0} { // Without a poll, the command reports the loss.
		synctest.Test(t, func(t *testing.T) {
			var link switchedNode
			var said strings.Builder
			node := client.New("localhost")
			node.HTTP.Transport = &link
			outages, stop := newCLI(nil, nil, nil, &said).watchOutages(t.Context(), node, every)
			for _, isAway := range []bool{false, true, true, false, true, false} {
				link.isAway.Store(isAway)
				if every == 0 && isAway {
					outages.noteWait()
				}
				time.Sleep(time.Minute)
			}
			stop()
			if got := said.String(); strings.Count(got, awayText("")) != losses || strings.Count(got, backText) != 2 {
				t.Errorf("with a poll every %s:\n%s", every, got)
			}
		})
	}
}
