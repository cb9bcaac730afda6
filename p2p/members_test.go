package p2p

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/protocol"
	"github.com/multiformats/go-multistream"
)

var (
	errTestNoList  = errors.New("it has no list")
	errTestRefused = multistream.ErrNotSupported[protocol.ID]{}
)

func membersOnly(cfg *Config) { cfg.MembersOnly = true }

// noteList gives all connections of a node the same outcome of the exchange of member lists.
func (a *testNode) noteList(failure error) {
	for _, c := range a.host.Network().Conns() {
		a.NoteMemberList(c, failure)
	}
}

func TestMemberWithholdsTheChainUntilThePeerShowsTheList(t *testing.T) {
	for name, failure := range map[string]error{"no answer yet": nil, "no list": errTestNoList, "a node without the protocol": errTestRefused} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				rules := testRules(t, "members")
				a, b := start(t, newMemory(rules), nil, membersOnly), start(t, newMemory(rules), nil)
				a.memory.mine(t, 3, "for sync")
				txs := records(rules, 2)
				fillPools(t, txs[:1], a)
				b.dial(t, a)
				if failure != nil {
					a.noteList(failure)
				}
				time.Sleep(5 * time.Second) // for the mesh and the streams of transactions
				tip := a.memory.mine(t, 1, "for gossip")
				if err := a.PublishBlock(t.Context(), tip); err != nil {
					t.Fatal(err)
				}
				fillPools(t, txs[1:], a)
				a.PublishTransaction(txs[1])
				time.Sleep(2 * time.Minute)
				if height, pool := b.memory.Tip().Tip.Height, b.memory.TransactionIDs(2); height != 0 || len(pool) != 0 {
					t.Fatalf("the peer has got %d blocks and %d transactions", height, len(pool))
				}
				if got := b.MessageCounts(); slices.ContainsFunc(got, func(c MessageCount) bool { return c.Topic == topicBlocks }) {
					t.Errorf("the peer has got gossip: %v", got)
				}
				if isWithheld := a.isWithheld(b.host.ID()); isWithheld != (failure != nil) {
					t.Errorf("the chain is known to be withheld: %t", isWithheld)
				}
				if failure != nil && !strings.Contains(b.log.String(), failure.Error()) {
					t.Error("the peer was not told why")
				}

				a.noteList(nil)
				a.noteList(errTestNoList) // A later exchange that fails takes nothing away.
				awaitMesh(t, a, b)
				awaitWithin(t, 5*time.Minute, "the chain and the pool", func() bool {
					return b.memory.Tip().Tip.Hash == tip.Header.Hash && len(b.memory.TransactionIDs(2)) == 2
				})
			})
		})
	}
}

func TestProofOfTheListCountsForOneConnection(t *testing.T) {
	simulate(t, func(t *testing.T) {
		rules := testRules(t, "members")
		a := start(t, newMemory(rules), nil, membersOnly)
		key := newKey()
		startWithHost(t, HostConfig{Key: key}, newMemory(rules), nil).dial(t, a)
		first := a.host.Network().Conns()[0]
		a.noteList(nil)
		rebuilt := startWithHost(t, HostConfig{Key: key}, newMemory(rules), nil)
		rebuilt.dial(t, a)
		await(t, "the second connection", func() bool { return len(a.host.Network().Conns()) == 2 })
		a.noteList(errTestNoList)
		for _, c := range a.host.Network().Conns() {
			if err := a.awaitMemberList(t.Context(), c); (err == nil) != (c == first) {
				t.Errorf("the first connection: %t, got %v", c == first, err)
			}
		}
		_ = first.Close()
		await(t, "the end of the proof", func() bool { return a.isWithheld(rebuilt.host.ID()) })
		a.NoteMemberList(first, nil)
		if err := a.awaitMemberList(t.Context(), first); !errors.Is(err, network.ErrNoConn) {
			t.Errorf("want the closed connection forgotten, got %v", err)
		}
	})
}

func TestReaderNeedsNoMemberList(t *testing.T) {
	for failure, want := range map[string]bool{"it refuses the protocol": true, "it answers without a list": false} {
		t.Run(failure, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				a := start(t, newMemory(testRules(t, "members")), nil, membersOnly)
				reader := newTestHost(t)
				AnswerStatus(reader, a.memory.rules.Genesis().Hash, "reader")
				if err := reader.Connect(t.Context(), a.info()); err != nil {
					t.Fatal(err)
				}
				await(t, "the reader", func() bool { return a.CountPeers()[KindReader] == 1 })
				a.noteList(map[bool]error{true: errTestRefused, false: errTestNoList}[want])
				if err := a.awaitMemberList(t.Context(), a.host.Network().Conns()[0]); (err == nil) != want {
					t.Errorf("want it served: %t, got %v", want, err)
				}
			})
		})
	}
}
