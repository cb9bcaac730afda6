package system_test

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"math"
	"net/http"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/libp2p/go-libp2p"
	pubsub "github.com/libp2p/go-libp2p-pubsub"
	pb "github.com/libp2p/go-libp2p-pubsub/pb"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/p2p/discovery/mdns"
	"github.com/libp2p/go-libp2p/p2p/transport/tcp"
	"github.com/libp2p/go-libp2p/p2p/transport/websocket"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// TestNodeWithGuestsFitsIn128MB sends full blocks to as many guests as a node admits. The blocks come faster than the
// guests read them, so the node holds different ones for different guests. The guests meanwhile send large messages.
func TestNodeWithGuestsFitsIn128MB(t *testing.T) {
	tier.Need(t, tier.Memory)
	tier.Need(t, tier.Long)
	const blocks = 40
	junk := encodeRPC(t, &pb.RPC{Publish: []*pb.Message{{
		Topic: new("blocks"), From: []byte("another author"), Data: bytes.Repeat([]byte("x"), 1_000_000),
	}}})
	unfinished := func(index int, _ []byte) []byte {
		if index == answers-1 {
			return junk[:len(junk)-1]
		}
		return junk // These could widen the stream's window, in which the rest then waits.
	}
	for name, row := range map[string]struct {
		answer func(index int, block []byte) []byte
		stalls bool
	}{
		"nothing":             {},
		"large messages":      {answer: func(int, []byte) []byte { return junk }},
		"echoes":              {answer: func(_ int, block []byte) []byte { return block }},
		"unfinished messages": {answer: unfinished},
		"unfinished messages of guests that stop reading": {answer: unfinished, stalls: true},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorkload(t, blocks, 1)
			n := startSmall(t, t.TempDir(), "--genesis", w.genesis, "--mine=false")
			var guests blockCounts
			if row.answer == nil {
				guests = attachGuests(t, n.process, 32)
			} else {
				guests = attachAnsweringGuests(t, n.process, 32, row.answer, row.stalls)
			}
			for range blocks {
				n.submitBlock(w.nextFull())
				n.requireAlive()
			}
			n.await("all blocks at all guests", func() bool {
				n.requireAlive()
				return guests.haveRead(blocks)
			})
			n.logPeaks()
		})
	}
}

// answers is to how many of the first blocks a guest answers.
const answers = 4

// attachAnsweringGuests connects programs that write the frames of GossipSub themselves. They subscribe to the blocks,
// and get the frame of each answer from a function, which has the frame of the block. If they stall, each stops reading
// at another block, and from then on counts as if it had read all.
func attachAnsweringGuests(t *testing.T, n *process, count int, answer func(index int, block []byte) []byte, stalls bool) (counts blockCounts) {
	subscription := encodeRPC(t, &pb.RPC{Subscriptions: []*pb.RPC_SubOpts{{Topicid: new("blocks"), Subscribe: new(true)}}})
	info := succeeded(peer.AddrInfoFromString(n.Addr()))(t)
	for i := range count {
		h := newProgramHost(t, libp2p.NoListenAddrs)
		read := new(atomic.Int64)
		counts = append(counts, read)
		frames := make(chan []byte, answers)
		var controls atomic.Int64
		h.SetStreamHandler(pubsub.GossipSubID_v11, func(st network.Stream) {
			in := bufio.NewReader(st)
			for {
				if stalls && int(read.Load()) == answers+i {
					read.Store(math.MaxInt64)
					return
				}
				frame, err := readFrame(in)
				if err != nil {
					return
				}
				if len(frame) < 1000 {
					controls.Add(1)
				} else if index := int(read.Add(1)) - 1; index < answers {
					frames <- answer(index, frame)
				}
			}
		})
		succeeded(0, h.Connect(t.Context(), *info))(t)
		st := succeeded(h.NewStream(t.Context(), info.ID, pubsub.GossipSubID_v11))(t)
		n.await("the node's subscriptions", func() bool { return controls.Load() == 1 })
		succeeded(st.Write(subscription))(t)
		n.await("the GRAFT for the subscription", func() bool { return controls.Load() == 2 })
		go func() {
			for {
				select {
				case frame := <-frames:
					_, _ = st.Write(frame) // The node resets the stream of an unfinished message.
				case <-t.Context().Done():
					return
				}
			}
		}()
	}
	return counts
}

func encodeRPC(t *testing.T, rpc *pb.RPC) []byte {
	return protowire.AppendBytes(nil, succeeded(proto.Marshal(rpc))(t))
}

// readFrame returns an RPC with its length before it.
func readFrame(in *bufio.Reader) ([]byte, error) {
	size, err := binary.ReadUvarint(in)
	if err != nil {
		return nil, err
	}
	rpc := make([]byte, size)
	_, err = io.ReadFull(in, rpc)
	return protowire.AppendBytes(nil, rpc), err
}

func TestProgramThatSearchesByMDNSIsAGuestAlthoughTheNodeDialsFirst(t *testing.T) {
	tier.Need(t, tier.Processes)
	t.Parallel()
	if !ownNetwork(t) {
		return
	}
	const lan = "ip link add lp0 type veth peer name lp1 && ip addr add 10.77.0.1/24 dev lp0 && ip link set lp0 up && ip link set lp1 up"
	if out, err := exec.Command("sh", "-c", lan).CombinedOutput(); err != nil {
		t.Skipf("no virtual interfaces here: %v %s", err, out)
	}
	w := newWorkload(t, 1, 1)
	n := start(t, "node", "--genesis", w.genesis, "--mine=false", "--mdns=true", "--listen", "/ip4/0.0.0.0/tcp/9470")
	h := newProgramHost(t, libp2p.ListenAddrStrings("/ip4/10.77.0.1/tcp/0"))
	topic, read := subscribeToBlocks(t, h)
	search := mdns.NewMdnsService(h, node.MDNSService(w.rules.Genesis().Hash), neverDials{})
	succeeded(0, search.Start())(t)
	defer search.Close()
	n.await("the node in the program's topic", func() bool { return len(topic.ListPeers()) > 0 })
	n.submitBlock(w.next(nil))
	n.await("the block at the program", func() bool { return read.Load() == 1 })

	peers := succeeded(n.API.Peers(t.Context()))(t)
	if len(peers) != 1 || peers[0].State != client.PeerGuest || peers[0].Direction != "outbound" {
		t.Errorf("want one guest that the node has dialled, got %+v", peers)
	}
	found := diagnose(t, exec.Command("lp2pnode", "doctor", "--json", "--data-dir", n.Dir, "--genesis", w.genesis))
	found.want(t, "lan", true, "no other node of this chain announces itself")
}

type neverDials struct{}

func (neverDials) HandlePeerFound(peer.AddrInfo) {}

// listensForPages matches the manual's command for a node that web pages can reach.
var listensForPages = regexp.MustCompile(`^lp2pnode --listen .*/ws$`)

func TestGuestsReadOverWebSocketAndTCPWithTheFlagsOfTheManual(t *testing.T) {
	tier.Need(t, tier.Processes)
	t.Parallel()
	if !ownNetwork(t) {
		return
	}
	commands := documentedCommands(t, httpAPIPage)
	at := slices.IndexFunc(commands, func(c documentedCommand) bool { return listensForPages.MatchString(c.line) })
	if at < 0 {
		t.Fatalf("%s has no command that listens for WebSocket", httpAPIPage)
	}
	w := newWorkload(t, 1, 1)
	n := start(t, "node", append(strings.Fields(commands[at].line)[1:], "--genesis", w.genesis, "--mine=false")...)
	id := succeeded(n.API.Status(t.Context()))(t).PeerID
	var guests blockCounts
	for addr, transport := range map[string]any{"/ip4/127.0.0.1/tcp/9470/ws": websocket.New, "/ip4/127.0.0.1/tcp/9470": tcp.NewTCPTransport} {
		guests = append(guests, attachGuest(t, n, addr+"/p2p/"+id, libp2p.Transport(transport)))
	}
	n.submitBlock(w.next(nil))
	n.await("the block at both guests", func() bool { return guests.haveRead(1) })
}

// BenchmarkGuests measures the processor time that a node needs to take a block from its API, store it, and send it
// to its guests. The guests run in the benchmark's own process.
func BenchmarkGuests(b *testing.B) {
	for _, size := range []struct {
		name   string
		blocks int
		next   func(*workload) *chain.Block
	}{
		{"small", 300, func(w *workload) *chain.Block { return w.next(nil) }},
		{"full", 30, (*workload).nextFull},
	} {
		var alone float64
		for _, count := range []int{0, 32} {
			b.Run(fmt.Sprintf("%s/guests=%d", size.name, count), func(b *testing.B) {
				for b.Loop() {
					w := newWorkload(b, size.blocks, 1)
					n := start(b, "node", "--genesis", w.genesis, "--mine=false")
					guests := attachGuests(b, n, count)
					before := processorTime(b, n)
					for i := range size.blocks {
						n.submitBlock(size.next(w))
						n.await("the block at all guests", func() bool { return guests.haveRead(i + 1) })
					}
					each := (processorTime(b, n) - before).Seconds() * 1000 / float64(size.blocks)
					if count == 0 {
						alone = each
					}
					report(b, map[string]float64{"cpu-ms": each, "of-alone": each / alone, "peak-MB": peakMB(n.PID())})
					n.Stop()
				}
			})
		}
	}
}

// nextFull returns the next block, with 990 kB of records.
func (w *workload) nextFull() *chain.Block {
	var txs []*chain.Transaction
	for range 33 {
		txs = append(txs, w.rules.Sign(chain.Transaction{Nonce: w.sent, Data: strings.Repeat("x", 29_700)}, w.seeds[0]))
		w.sent++
	}
	return w.next(txs)
}

func (p *process) submitBlock(b *chain.Block) {
	p.t.Helper()
	status, answer, err := p.send(largeRequest{method: http.MethodPost, path: "/v1/blocks", body: b.Raw()}, 1000)
	if err != nil || status/100 != 2 {
		p.t.Fatalf("submit block %d: got %d, %s, %v", b.Height, status, answer, err)
	}
}

// blockCounts has the number of blocks that each guest has read.
type blockCounts []*atomic.Int64

func (c blockCounts) haveRead(blocks int) bool {
	return !slices.ContainsFunc(c, func(read *atomic.Int64) bool { return read.Load() < int64(blocks) })
}

// attachGuests connects programs with the defaults of go-libp2p, which subscribe to the blocks.
func attachGuests(t testing.TB, n *process, count int) (counts blockCounts) {
	for range count {
		counts = append(counts, attachGuest(t, n, n.Addr()))
	}
	return counts
}

// attachGuest connects one such program to an address of the node, and returns its number of blocks.
func attachGuest(t testing.TB, n *process, addr string, options ...libp2p.Option) *atomic.Int64 {
	h := newProgramHost(t, append(options, libp2p.NoListenAddrs)...)
	topic, read := subscribeToBlocks(t, h)
	succeeded(0, h.Connect(t.Context(), *succeeded(peer.AddrInfoFromString(addr))(t)))(t)
	n.await("the node in a guest's topic", func() bool { return len(topic.ListPeers()) > 0 })
	return read
}

func newProgramHost(t testing.TB, options ...libp2p.Option) host.Host {
	h := succeeded(libp2p.New(append(options, libp2p.DisableMetrics())...))(t)
	t.Cleanup(func() { _ = h.Close() })
	return h
}

// subscribeToBlocks starts GossipSub with its defaults, and counts the blocks that it reads.
func subscribeToBlocks(t testing.TB, h host.Host) (*pubsub.Topic, *atomic.Int64) {
	gossip := succeeded(pubsub.NewGossipSub(t.Context(), h))(t)
	topic := succeeded(gossip.Join("blocks"))(t)
	blocks := succeeded(topic.Subscribe())(t)
	read := new(atomic.Int64)
	go func() {
		for {
			if _, err := blocks.Next(t.Context()); err != nil {
				return
			}
			read.Add(1)
		}
	}()
	return topic, read
}

// succeeded returns a function that gives the result of a call, or ends a test if the call has failed.
func succeeded[T any](result T, err error) func(testing.TB) T {
	return func(t testing.TB) T {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return result
	}
}
