package p2p

import (
	"errors"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/p2p/reputation"
)

// banned returns a's ban of b.
func (a *testNode) banned(b *testNode) (reputation.Ban, bool) {
	for _, ban := range a.Bans() {
		if ban.ID == b.host.ID() {
			return ban, true
		}
	}
	return reputation.Ban{}, false
}

// eventOf returns the event of this kind that a remembers of b.
func (a *testNode) eventOf(b *testNode, kind reputation.Event) reputation.PeerEvent {
	events := a.peer(b).Events
	if at := slices.IndexFunc(events, func(d reputation.PeerEvent) bool { return d.Event == kind }); at >= 0 {
		return events[at]
	}
	return reputation.PeerEvent{}
}

func TestSecondBadBlockBansItsSenderAndNotItsRelayer(t *testing.T) {
	simulate(t, func(t *testing.T) {
		rules := testRules(t, "one")
		a, b, c := startLine(t, rules)
		good := child(a.memory.Tip(), "good")
		for i, raw := range []string{" " + string(good.Compact()), strings.Replace(string(good.Compact()), `"height":1`, `"height":2`, 1)} {
			if err := a.gossip.blocks.Publish(t.Context(), []byte(raw)); err != nil {
				t.Fatal(err)
			}
			await(t, "a rejection", func() bool { return b.messageCount(topicBlocks, "reject") == uint64(i+1) })
			if _, banned := b.banned(a); banned != (i == 1) {
				t.Fatalf("after bad block %d: got banned %t", i+1, banned)
			}
		}
		await(t, "the end of the connection", func() bool { return !b.peer(a).DisconnectedAt.IsZero() })
		p := b.peer(a)
		if p.Reason != reputation.ReasonBanned || !strings.Contains(p.Detail, string(reputation.ReasonBadBlock)) || p.BannedUntil.IsZero() {
			t.Errorf("want a peer banned for a bad block, got %+v", p)
		}
		if d := b.eventOf(a, reputation.EventPenalized); d.Times != 2 || d.Reason != reputation.ReasonBadBlock || time.Since(d.At) > time.Minute {
			t.Errorf("want two penalties for bad blocks, got %+v", d)
		}
		// The banned peer cannot connect, and is not dialled.
		a.dialUntil(t, b, "the connection to be refused", func() bool { return b.eventOf(a, reputation.EventRefused).Reason == reputation.ReasonBanned })
		if err := b.host.Connect(t.Context(), a.info()); err == nil {
			t.Error("want no connection to a banned peer, got one")
		}
		if !b.Banned(a.host.ID()) {
			t.Error("want the peer reported as banned")
		}
		// The peer that only relayed is not penalized.
		if err := b.gossip.blocks.Publish(t.Context(), good.Compact()); err != nil {
			t.Fatal(err)
		}
		awaitTip(t, c, good.Hash)
		if len(c.Bans()) != 0 || c.eventOf(b, reputation.EventPenalized).Times != 0 {
			t.Errorf("want no penalty for the relaying peer, got %+v", c.peer(b).Events)
		}
		want := map[reputation.EventCount]bool{
			{Event: reputation.EventPenalized, Reason: reputation.ReasonBadBlock, Count: 2}: true, {Event: reputation.EventBanned, Reason: reputation.ReasonBadBlock, Count: 1}: true, {Event: reputation.EventDisconnected, Reason: reputation.ReasonBanned, Count: 1}: true,
		}
		for _, got := range b.EventCounts() {
			delete(want, got)
		}
		if len(want) > 0 {
			t.Errorf("got events %v, want also %v", b.EventCounts(), want)
		}
		// After an unban the peer can connect again.
		if unbanned, err := b.Unban(a.host.ID()); err != nil || !unbanned {
			t.Fatalf("want the peer unbanned, got %t, %v", unbanned, err)
		}
		a.dialUntil(t, b, "another handshake", func() bool { return b.peer(a).Kind.HasStatus() })
	})
}

func TestBlockOfLaterVersionIsNotPenalized(t *testing.T) {
	simulate(t, func(t *testing.T) {
		rules := testRules(t, "one")
		a, b := start(t, newMemory(rules), nil), start(t, newMemory(rules), nil)
		a.dial(t, b)
		awaitMesh(t, a, b)
		good := string(child(a.memory.Tip(), "good").Compact())
		later := []string{
			strings.Replace(good, `"version":1}`, `"version":2}`, 1),
			strings.Replace(good, `"version":1}`, `"version":2,"witness":"x"}`, 1),
		}
		for i, raw := range later {
			if err := a.gossip.blocks.Publish(t.Context(), []byte(raw)); err != nil {
				t.Fatal(err)
			}
			await(t, "the block to be ignored", func() bool { return b.messageCount(topicBlocks, "ignore") == uint64(i+1) })
		}
		// GossipSub's score of the sender is unchanged, so the sender's other messages are accepted.
		block, tx := child(a.memory.Tip(), "of this version"), rules.Sign(chain.Transaction{}, make([]byte, 32))
		if err := a.PublishBlock(t.Context(), block); err != nil {
			t.Fatal(err)
		}
		a.PublishTransaction(tx)
		await(t, "the sender's other messages", func() bool {
			return b.messageCount(topicBlocks, "accept") == 1 && b.messageCount(topicTransactions, "accept") == 1
		})
		if d := b.eventOf(a, reputation.EventPenalized); d.Times != 0 {
			t.Errorf("want no penalty, got %+v", d)
		}
	})
}

func TestReconnectingKeepsPenalties(t *testing.T) {
	simulate(t, func(t *testing.T) {
		rules := testRules(t, "one")
		a, b := start(t, newMemory(rules), nil), start(t, newMemory(rules), nil)
		b.dial(t, a)
		awaitMesh(t, a, b) // GossipSub may dial again while it opens its streams
		a.reputation.ReportFailure(b.host.ID(), reputation.ReasonFalseWork, errors.New("less"))
		until := a.peer(b).PausedUntil
		if err := b.host.Network().ClosePeer(a.host.ID()); err != nil {
			t.Fatal(err)
		}
		await(t, "the end of the connection", func() bool { return a.eventOf(b, reputation.EventDisconnected).Times > 0 })
		a.Network.mu.Lock()
		for i := range 2 * maxDeparted { // throwaway identities push b out of the list of departed peers
			a.depart(Peer{ID: peer.ID(strconv.Itoa(i))})
		}
		a.Network.mu.Unlock()
		b.dial(t, a)
		await(t, "another handshake", func() bool { return a.peer(b).Kind.HasStatus() })
		if got := a.peer(b); !got.PausedUntil.Equal(until) || got.PauseReason != reputation.ReasonFalseWork {
			t.Errorf("got a sync pause until %s (%s), want %s", got.PausedUntil, got.PauseReason, until)
		}
		if a.eventOf(b, reputation.EventPenalized).Times != 1 || a.eventOf(b, reputation.EventDisconnected).Times != 1 {
			t.Errorf("want one penalty and one disconnection, got %+v", a.peer(b).Events)
		}
		for range 3 {
			a.reputation.ReportFailure(b.host.ID(), reputation.ReasonFalseWork, errors.New("less"))
		}
		if _, banned := a.banned(b); !banned {
			t.Error("want a ban after four false claims, got none")
		}
	})
}

func TestFloodOfStatusExchangesEndsTheConnection(t *testing.T) {
	simulate(t, func(t *testing.T) {
		rules := testRules(t, "one")
		a := start(t, newMemory(rules), nil)
		b := start(t, newMemory(rules), nil)
		b.dial(t, a)
		awaitMesh(t, a, b)
		s := a.reputation.Limits(b.host.ID())
		s.Statuses.SetLimit(0)
		s.Statuses.SetBurst(0)
		s.Refusals.SetLimit(0)
		s.Refusals.SetBurst(3)
		flood := b.remote(a.host.ID())
		await(t, "the end of the connection", func() bool {
			if flood != nil {
				_, _ = flood.askStatus(t.Context(), nil)
			}
			return a.peer(b).Reason == reputation.ReasonFlooding
		})
		if d := a.eventOf(b, reputation.EventRefused); d.Reason != reputation.ReasonTooMany || d.Times < 3 {
			t.Errorf("want refusals for too many requests, got %+v", a.peer(b).Events)
		}
		await(t, "the penalty", func() bool { return a.eventOf(b, reputation.EventPenalized).Reason == reputation.ReasonFlooding })
	})
}

func TestSavedBansHoldAfterRestart(t *testing.T) {
	simulate(t, func(t *testing.T) {
		var saved []reputation.Ban
		save := func(list []reputation.Ban) error { saved = list; return nil }
		rules := testRules(t, "one")
		b := start(t, newMemory(rules), nil)
		first := reputation.New(reputation.Config{Save: save})
		if _, err := first.BanManually(b.host.ID(), time.Hour, "a test"); err != nil {
			t.Fatal(err)
		}
		a := start(t, newMemory(rules), nil, func(c *Config) { c.Reputation = reputation.New(reputation.Config{Bans: saved, Save: save}) })
		b.dialUntil(t, a, "the connection to be refused", func() bool { return a.peer(b).Reason == reputation.ReasonBanned })
		if d := a.eventOf(b, reputation.EventRefused); d.Detail != "manual: a test" {
			t.Errorf("want the refusal to give the reason of the ban, got %+v", d)
		}
		if unbanned, err := a.Unban(b.host.ID()); !unbanned || err != nil || len(saved) != 0 {
			t.Errorf("want the peer unbanned and no ban saved, got %t, %v, %v", unbanned, err, saved)
		}
		b.dialUntil(t, a, "a handshake", func() bool { return a.peer(b).Kind.HasStatus() })
	})
}

// TestClockChangeShowsInPeerOffsets checks that offsets change without another exchange of
// statuses.
func TestClockChangeShowsInPeerOffsets(t *testing.T) {
	simulate(t, func(t *testing.T) {
		rules := testRules(t, "one")
		var clockOffset atomic.Int64
		a := start(t, newMemory(rules), nil, func(c *Config) {
			c.Now = func() time.Time { return time.Now().Add(time.Duration(clockOffset.Load())) }
		})
		b := start(t, newMemory(rules), nil, func(c *Config) {
			c.Now = func() time.Time { return time.Now().Add(time.Hour) }
		})
		a.dial(t, b)
		await(t, "the peer's clock", func() bool { return len(a.Clocks()) == 1 })
		for _, set := range []time.Duration{0, 2 * time.Hour, -24 * time.Hour} {
			clockOffset.Store(int64(set))
			if got, want := a.Clocks()[b.host.ID()], time.Hour-set; (got - want).Abs() > 10*time.Second {
				t.Errorf("own clock set ahead by %s: want the peer ahead by %s, got %s", set, want, got)
			}
		}
	})
}

func TestMoreThanHalfOfTheClocksMoveTheMedian(t *testing.T) {
	t.Parallel()
	for _, row := range []struct {
		offsets []time.Duration
		want    time.Duration
	}{
		{nil, 0},
		{[]time.Duration{5}, 5},
		{[]time.Duration{100, 0}, 0},
		{[]time.Duration{100, 100, 0, -1}, 0},
		{[]time.Duration{-100, 5, 100}, 5},
		{[]time.Duration{100, 0, 100}, 100},
	} {
		if got := MedianOffset(row.offsets); got != row.want {
			t.Errorf("%v: want %d, got %d", row.offsets, row.want, got)
		}
	}
}

func TestPeersReportObservedAddress(t *testing.T) {
	simulate(t, func(t *testing.T) {
		rules := testRules(t, "one")
		a, b := start(t, newMemory(rules), nil), start(t, newMemory(rules), nil)
		a.dial(t, b)
		for _, n := range []*testNode{a, b} {
			await(t, "the address that the peer observed", func() bool { return slices.Equal(n.ObservedAddrs(), []string{n.host.Addrs()[0][0].Value()}) })
		}
	})
}

// TestMostReportedAddressComesFirst checks that a single peer, or a peer without a handshake,
// cannot change the first address.
func TestMostReportedAddressComesFirst(t *testing.T) {
	t.Parallel()
	n := &Network{remotes: map[peer.ID]*remote{}}
	for id, ip := range map[peer.ID]string{"a": "192.0.2.9", "b": "192.0.2.9", "c": "192.0.2.1", "d": "192.0.2.2", "e": "192.0.2.3", "f": "192.0.2.4"} {
		n.remotes[id] = &remote{handshaked: true, observed: ma.StringCast("/ip4/" + ip + "/tcp/9470")}
	}
	n.remotes["no handshake"] = &remote{observed: ma.StringCast("/ip4/192.0.2.0/tcp/9470")}
	n.remotes["silent"] = &remote{handshaked: true}
	if got := n.ObservedAddrs(); !slices.Equal(got, []string{"192.0.2.9", "192.0.2.1", "192.0.2.2", "192.0.2.3"}) {
		t.Errorf("got %v", got)
	}
}

// TestRoutineStatusesAreCheap matters for large networks: each notification makes several
// goroutines look at all peers.
func TestRoutineStatusesAreCheap(t *testing.T) {
	simulate(t, func(t *testing.T) {
		rules := testRules(t, "one")
		a, b := start(t, newMemory(rules), nil), start(t, newMemory(rules), nil)
		a.dial(t, b)
		awaitMesh(t, a, b)
		time.Sleep(2 * time.Second)
		changed, r := a.Network.Changed(), a.remote(b.host.ID())
		for range 10 {
			must(r.askStatus(t.Context(), nil))
		}
		if a.Network.Changed() != changed {
			t.Error("want no notification yet")
		}
		await(t, "one notification for all statuses", func() bool { return a.Network.Changed() != changed })
		changed = a.Network.Changed()
		b.mine(t, 1, "better")
		if must(r.askStatus(t.Context(), nil)); a.Network.Changed() == changed {
			t.Error("want a notification of a better chain at once")
		}
	})
}
