package system_test

import (
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
)

// BenchmarkRelayedBytes submits transfers of 1,000 senders to one of four connected nodes of a mined chain, and counts the
// bytes that cross their TCP connections, without the headers of packets. It divides them by the three peers that get each
// transfer. A lone transfer is submitted only when all nodes have the one before it.
func BenchmarkRelayedBytes(b *testing.B) {
	if _, err := exec.LookPath("ss"); err != nil {
		b.Skip("ss is missing: apt-get install iproute2")
	}
	for _, load := range []struct {
		name              string
		count, perRequest int
		isLone            bool
	}{
		{"batch", 5000, 1000, false},
		{"single", 2000, 1, false},
		{"lone", 100, 1, true},
	} {
		b.Run(load.name, func(b *testing.B) {
			all := figures{}
			for b.Loop() {
				w := newWorkload(b, 0, 1000)
				var txs []*chain.Transaction
				for len(txs) < load.count {
					txs = append(txs, w.transactions(min(1000, load.count))...)
				}
				nodes := startMesh(b, w)
				before := nodes.bytes(b)
				sent := 0
				for request := range slices.Chunk(txs, load.perRequest) {
					nodes.submit(b, request)
					sent += len(request)
					if load.isLone || sent == len(txs) {
						nodes.awaitPools(sent)
					}
				}
				nodes.awaitSilence(b)
				all.add("B-per-peer", float64(nodes.bytes(b)-before)/float64(len(txs)*(len(nodes)-1)))
				for _, p := range nodes {
					p.Stop()
				}
			}
			all.report(b)
		})
	}
}

// mesh is nodes that are all connected with each other.
type mesh []*process

func startMesh(b *testing.B, w *workload) (nodes mesh) {
	var addrs []string
	for range loadNodes {
		p := start(b, "node", "--genesis", w.genesis, "--mine=false", "--reach=false", "--bootstrap", strings.Join(addrs, ","))
		nodes = append(nodes, p)
		addrs = append(addrs, p.Addr())
	}
	for _, p := range nodes {
		p.await("all peers", func() bool { return p.status().Peers == loadNodes-1 })
	}
	nodes.awaitSilence(b)
	return nodes
}

func (m mesh) size() int { return len(m) }

func (m mesh) endpoint(i int) (api string, pid int) {
	return strings.TrimPrefix(m[i].API.URL(), "http://"), m[i].PID()
}

// bytes returns what the nodes have sent to each other so far.
func (m mesh) bytes(b *testing.B) (sum int) {
	for _, bytes := range countTCP(b, m, 0) {
		sum += bytes
	}
	return sum / 2 // Both ends count each byte.
}

// awaitSilence waits for a second without traffic, which is longer than a node holds back a copy.
func (m mesh) awaitSilence(b *testing.B) {
	for last, now := -1, m.bytes(b); now != last; last, now = now, m.bytes(b) {
		<-time.After(time.Second)
	}
}

func (m mesh) submit(b *testing.B, txs []*chain.Transaction) {
	outcomes, err := m[0].API.SubmitAll(b.Context(), txs)
	if err != nil {
		b.Fatal(err)
	}
	for _, o := range outcomes {
		if o.Problem != nil {
			b.Fatal(o.Problem)
		}
	}
}

func (m mesh) awaitPools(count int) {
	for _, p := range m {
		p.await("all transfers", func() bool { return int(p.metric("lp2pnode_pool_transactions")) == count })
	}
}
