package system_test

import (
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"
)

// handshaking is a listener whose connections take a round trip before their first byte.
type handshaking struct {
	net.Listener
	roundTrip time.Duration
}

func (l handshaking) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	return &lateConn{conn, time.Now().Add(l.roundTrip)}, err
}

// lateConn can be read from a time on.
type lateConn struct {
	net.Conn
	from time.Time
}

func (c *lateConn) Read(p []byte) (int, error) {
	time.Sleep(time.Until(c.from))
	return c.Conn.Read(p)
}

// BenchmarkDistant measures record --receipt with four validators, beside the node and 100 ms away.
// Each figure is the median of as many records as -benchtime says.
func BenchmarkDistant(b *testing.B) {
	const roundTrip = 100 * time.Millisecond
	n := startArchiveNetwork(b, program(b), 4, tutorialInterval)
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		b.Fatal(err)
	}
	defer ln.Close()
	go slowness{delay: roundTrip / 2}.relay(handshaking{ln, roundTrip}, n.nodes[0].host())
	all, dir := figures{}, b.TempDir()
	for i := 0; b.Loop(); i++ {
		for unit, api := range map[string]string{"near-s": n.nodes[0].host(), "far-s": ln.Addr().String()} {
			file := filepath.Join(dir, fmt.Sprint(unit, i))
			if err := os.WriteFile(file, []byte(file), 0o600); err != nil {
				b.Fatal(err)
			}
			time.Sleep(rand.N(tutorialInterval)) // users do not keep step with the slots
			cmd := exec.CommandContext(b.Context(), "lp2pnode", "record", file, "--receipt", file+".json", "--data-dir", n.home, "--api", api)
			all.add(unit, measure(b, cmd, nil).took.Seconds())
			n.expect(n.verify(file+".json", file), 0, "VALID")
		}
	}
	all.add("more-s", all.median("far-s")-all.median("near-s"))
	all.report(b)
}
