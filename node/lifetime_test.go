package node_test

import (
	"context"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/node/nodetest"
)

func TestCloseEndsARunThatIsStillGoing(t *testing.T) {
	cfg := nodetest.Config()
	cfg.FS = vfs.NewMem()
	cfg.DataDir = "/data"
	for _, moment := range []string{"while it runs", "while it starts", "before it starts"} {
		n := nodetest.Open(t, cfg) // which needs the lock of the last round
		if moment == "before it starts" {
			_ = n.Close() // the second call returns the same
		}
		ended := make(chan error, 1)
		go func() { ended <- n.Run(context.Background()) }()
		if moment == "while it runs" {
			<-n.Ready()
		}
		if err := n.Close(); err != nil {
			t.Errorf("Close %s: %v", moment, err)
		}
		if err := <-ended; err != nil {
			t.Errorf("Close %s: want Run to return nil, got %v", moment, err)
		}
	}
}
