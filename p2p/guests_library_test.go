package p2p

import (
	"context"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/simnet"
)

// These tests follow go-libp2p-pubsub through the states in which it could lose a message.

// seqnoStore keeps the highest sequence number of each author.
type seqnoStore struct{ highest sync.Map }

func (s *seqnoStore) Get(_ context.Context, author peer.ID) ([]byte, error) {
	stored, _ := s.highest.Load(author)
	seqno, _ := stored.([]byte)
	return seqno, nil
}

func (s *seqnoStore) Put(_ context.Context, author peer.ID, seqno []byte) error {
	s.highest.Store(author, seqno)
	return nil
}

// withEachValidator runs a test with the library's defaults, and with the validator of Kubo. The test gets a function
// that returns the options for a new program.
func withEachValidator(t *testing.T, test func(t *testing.T, options func() []pubsub.Option)) {
	for name, options := range map[string]func() []pubsub.Option{
		"defaults": func() []pubsub.Option { return nil },
		"rising numbers": func() []pubsub.Option {
			return []pubsub.Option{pubsub.WithDefaultValidator(pubsub.NewBasicSeqnoValidator(&seqnoStore{}, slog.New(slog.DiscardHandler)))}
		},
	} {
		t.Run(name, func(t *testing.T) { simulate(t, func(t *testing.T) { test(t, options) }) })
	}
}

func TestGuestReadsABranchWheneverItReturns(t *testing.T) {
	withEachValidator(t, func(t *testing.T, options func() []pubsub.Option) {
		rules := testRules(t, "guests")
		a, _ := startHosting(t, newMemory(rules), 1)
		guest := newProgram(t, newTestHost(t), pubsub.NewGossipSub, options()...).subscribe(t).visit(t, a)
		miners := [2]*memory{newMemory(rules), newMemory(rules)}
		var branches [2][]*chain.Block
		for turn := range 6 {
			i := turn % 2
			branches[i] = append(branches[i], miners[i].mineEach(t, turn+1-len(branches[i]), strings.Repeat("b", i))...)
			must(a.AddBlocks(chain.Source{}, branches[i]...))
			guest.requireBlocks(t, branches[i]...)
		}
	})
}

func TestNodeThatCatchesUpLateRepeatsNoBlock(t *testing.T) {
	withEachValidator(t, func(t *testing.T, options func() []pubsub.Option) {
		rules := testRules(t, "guests")
		a, _ := startHosting(t, newMemory(rules), 1)
		late, _ := startHosting(t, newMemory(rules), 1)
		guest := newProgram(t, newTestHost(t), pubsub.NewGossipSub, options()...).subscribe(t).visit(t, a, late)
		blocks := a.mineEach(t, 5, "")
		guest.requireBlocks(t, blocks...)
		time.Sleep(2 * pubsub.TimeCacheDuration)
		must(late.AddBlocks(chain.Source{}, blocks...))
		guest.requireBlocks(t, late.mine(t, 1, ""))
	})
}

func TestRestartedGuestReadsFromItsFirstSubscription(t *testing.T) {
	withEachValidator(t, func(t *testing.T, options func() []pubsub.Option) {
		a, _ := startHosting(t, newMemory(testRules(t, "guests")), 1)
		key := newKey()
		lan, _ := networks.Load(t)
		machine := must(lan.(*simnet.Network).AddMachine(0, simnet.Bandwidth{Up: 1e9, Down: 1e9}))
		first := must(NewHost(HostConfig{Key: key, Options: onMachine(machine)}))
		defer first.Close()
		newProgram(t, first, pubsub.NewGossipSub, options()...).subscribe(t).visit(t, a)
		machine.PowerOff()
		a.mine(t, 2, "while it is down")
		time.Sleep(time.Second)

		h, _ := hostWith(t, HostConfig{Key: key})
		second := newProgram(t, h, pubsub.NewGossipSub, options()...).subscribe(t)
		must(0, h.Connect(t.Context(), a.info()))
		time.Sleep(100 * time.Millisecond)
		second.requireBlocks(t, a.mineEach(t, 3, "")...)
	})
}

func TestGuestMayPublishAsSoonAsItListsTheNode(t *testing.T) {
	withEachValidator(t, func(t *testing.T, options func() []pubsub.Option) {
		a, _ := startHosting(t, newMemory(testRules(t, "guests")), 2)
		for _, subscribes := range []bool{true, false} {
			guest := newProgram(t, newTestHost(t), pubsub.NewGossipSub, options()...)
			if subscribes {
				guest.subscribe(t)
			}
			events := must(guest.blocks.EventHandler())
			must(0, guest.host.Connect(t.Context(), a.info()))
			must(events.NextPeerEvent(t.Context()))
			b := child(a.memory.Tip(), "")
			must(0, guest.blocks.Publish(t.Context(), b.Raw()))
			awaitTip(t, a, b.Hash)
		}
	})
}

// publishEach publishes transactions with a pause after each, and requires that the node gets all of them.
func publishEach(t *testing.T, topic *pubsub.Topic, a *testNode, txs []*chain.Transaction, pause time.Duration) {
	t.Helper()
	want := len(a.TransactionIDs(1<<20)) + len(txs)
	for _, tx := range txs {
		must(0, topic.Publish(t.Context(), tx.Raw()))
		time.Sleep(pause)
	}
	time.Sleep(3 * time.Second)
	if got := len(a.TransactionIDs(1 << 20)); got != want {
		t.Errorf("the node lacks %d of %d transactions", want-got, len(txs))
	}
}

// The library's backoff lasts ten seconds, and it notices that end up to 17 seconds late.
func TestGuestThatSubscribesAgainLosesNoMessage(t *testing.T) {
	for _, absence := range []time.Duration{time.Second, 11 * time.Second, time.Minute} {
		t.Run(absence.String(), func(t *testing.T) {
			withEachValidator(t, func(t *testing.T, options func() []pubsub.Option) {
				rules := testRules(t, "guests")
				a, _ := startHosting(t, newMemory(rules), 1)
				guest := newProgram(t, newTestHost(t), pubsub.NewGossipSub, options()...)
				topic := must(guest.pubsub.Join(topicTransactions))
				first := must(topic.Subscribe())
				guest.visit(t, a)
				first.Cancel()
				time.Sleep(absence)
				must(topic.Subscribe())
				publishEach(t, topic, a, records(rules, 60), 500*time.Millisecond)
			})
		})
	}
}

func TestGuestMayPublish600TransactionsASecond(t *testing.T) {
	for name, isAnnounced := range map[string]bool{"sent": false, "announced": true} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				rules := testRules(t, "guests")
				a, _ := startHosting(t, newMemory(rules), 1)
				guest := newProgram(t, newTestHost(t), pubsub.NewGossipSub).visit(t, a)
				topic := must(guest.pubsub.Join(topicTransactions))
				if isAnnounced {
					must(topic.Subscribe()).Cancel()
					time.Sleep(time.Second)
					must(topic.Subscribe())
				}
				publishEach(t, topic, a, records(rules, 2400), time.Second/600)
				if a.log.count("guest slowed down") > 0 {
					t.Error("the node has slowed the guest down")
				}
			})
		})
	}
}

func TestGuestCanPublishAfterOversizedMessages(t *testing.T) {
	simulate(t, func(t *testing.T) {
		rules := testRules(t, "guests")
		a, _ := startHosting(t, newMemory(rules), 1)
		oversized := make([]byte, rules.Params.MaxBlockBytes+gossipOverhead+1)
		guest := newProgram(t, newTestHost(t), pubsub.NewGossipSub, pubsub.WithMaxMessageSize(2*len(oversized))).subscribe(t).visit(t, a)
		for range pubsub.MaxBackoffAttempts + 1 {
			must(0, guest.blocks.Publish(t.Context(), oversized))
			time.Sleep(2 * time.Second)
		}
		b := child(a.memory.Tip(), "")
		must(0, guest.blocks.Publish(t.Context(), b.Raw()))
		awaitTip(t, a, b.Hash)
		if a.log.count("this chain allows") == 0 {
			t.Error("the log does not name the limit")
		}
	})
}

// announcing is a Discovery that dials peers only because mDNS has announced them.
type announcing struct{ noDiscovery }

func (announcing) IsOnlyAnnounced(peer.ID) bool { return true }

func TestAnnouncedProgramBecomesAGuestIfTheNodeDialsFirst(t *testing.T) {
	withEachValidator(t, func(t *testing.T, options func() []pubsub.Option) {
		rules := testRules(t, "guests")
		a, _ := startHosting(t, newMemory(rules), 1)
		a.SetDiscovery(announcing{})
		h, addr := hostWith(t, HostConfig{Key: newKey()})
		must(0, h.Network().Listen(addr))
		guest := newProgram(t, h, pubsub.NewGossipSub, options()...).subscribe(t)
		must(0, a.host.Connect(t.Context(), peer.AddrInfo{ID: h.ID(), Addrs: h.Addrs()}))
		time.Sleep(2 * guestInterval)
		guest.requireBlocks(t, a.mineEach(t, 2, "")...)

		b := start(t, newMemory(rules), nil)
		a.dial(t, b)
		awaitMesh(t, a, b)
		if kinds := a.CountPeers(); kinds[KindGuest] != 1 || kinds[KindNode] != 1 {
			t.Errorf("want the program as a guest, and an announced node as a node, got %v", kinds)
		}
	})
}
