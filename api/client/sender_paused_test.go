package client_test

import (
	"sync"
	"testing"

	"github.com/lp2pnode/lp2pnode/api/client"
)

func TestEqualJobsOfAnOutsideKeyStaySeparateIfTheNodePausesWrites(t *testing.T) {
	for _, texts := range [][]string{{"x"}, {"x", "y"}} {
		n := newTestNode(t)
		rival := sync.OnceFunc(func() {
			send(t, n.outside(outsideKey{}, t.TempDir()), noWait, texts...)
			n.Ledger().PauseWrites("the disk is full")
		})
		overtaken := outsideKey{func([]byte) error { rival(); return nil }} // after it has read the nonce
		opts := client.SendOptions{NoWait: true, Progress: func(client.SendProgress) { n.Ledger().PauseWrites("") }}
		send(t, n.outside(overtaken, t.TempDir()), opts, texts...)
		n.Ledger().PauseWrites("")
		n.want(append(texts, texts...)...)
	}
}
