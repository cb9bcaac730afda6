package node_test

import (
	"context"
	"crypto/x509"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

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

func TestNodeRunsOnceAfterItCouldListen(t *testing.T) {
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	cfg := nodetest.Config()
	cfg.Listen = []string{fmt.Sprintf("/ip4/127.0.0.1/tcp/%d", taken.Addr().(*net.TCPAddr).Port)}
	blocked := nodetest.Open(t, cfg)
	for range 2 {
		if err := blocked.Run(t.Context()); err == nil || !strings.HasPrefix(err.Error(), "listen on") {
			t.Errorf("want each Run to try the port, got %v", err)
		}
	}

	n := nodetest.Open(t, nodetest.Config())
	wantRefusal := func(moment string) {
		t.Helper()
		if err := n.Run(t.Context()); err == nil || !strings.Contains(err.Error(), "Run was called before") {
			t.Errorf("Run %s the first one: want an error, got %v", moment, err)
		}
	}
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- n.Run(ctx) }()
	<-n.Ready()
	wantRefusal("during")
	stop()
	if err := <-ended; err != nil {
		t.Error(err)
	}
	wantRefusal("after")
}

func TestPartsOfANodeDoNotRunTwice(t *testing.T) {
	cfg := nodetest.Config()
	cfg.Mine = true
	cfg.MineAlone = true
	n := nodetest.Start(t, cfg)
	nodetest.AwaitHeight(t, 1, n)
	if err := n.Miner().Run(t.Context()); err == nil {
		t.Error("want an error from a miner that runs already")
	}

	idle := nodetest.Open(t, nodetest.Config())
	ended := make(chan error, 2)
	for range 2 {
		go func() { ended <- idle.Network().Run(context.Background()) }()
	}
	if err := <-ended; err == nil {
		t.Error("want an error from a network that runs already")
	}
	if err := idle.Close(); err != nil {
		t.Error(err)
	}
	if err := <-ended; err != nil {
		t.Errorf("want Close to end the network's Run, got %v", err)
	}
}

func TestLastCallOfMonitorCertificateCounts(t *testing.T) {
	n := nodetest.Open(t, nodetest.Config())
	expired := func() []*x509.Certificate { return []*x509.Certificate{{NotAfter: time.Unix(1, 0)}} }
	none := func() []*x509.Certificate { return nil }
	for i, current := range []func() []*x509.Certificate{nil, expired, none} {
		n.MonitorCertificate(current)
		_, err := n.Metrics().Gather()
		isExpired := strings.Contains(fmt.Sprint(n.Checks()), "tls_expired")
		if err != nil || isExpired != (i == 1) {
			t.Errorf("call %d: got %v, %v", i, n.Checks(), err)
		}
	}
}
