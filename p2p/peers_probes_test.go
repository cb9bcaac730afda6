package p2p

import (
	"errors"
	"io"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/p2p/reputation"
)

func TestOnlyProbesVanishFromThePeers(t *testing.T) {
	const probe = ProbeAgent
	type visit func(a *testNode, h host.Host)
	stay := func(*testNode, host.Host) { time.Sleep(time.Minute) }
	penalize := func(a *testNode, h host.Host) {
		a.reputation.ReportFailure(h.ID(), reputation.ReasonFalseWork, errors.New("less"))
	}
	ban := func(a *testNode, h host.Host) { must(a.Ban(h.ID(), time.Hour, "")) }
	drop := func(a *testNode, h host.Host) { a.gossip.noteDrop(h.ID(), dropSigned) }
	for _, row := range []struct {
		name                   string
		identify, status       string // the agents; without the second, the host withholds its status
		hasOtherChain, isNamed bool
		isDialled              bool
		visit                  visit
		want                   reputation.Reason // "" if the host is not listed
	}{
		{name: "no status"},
		{name: "no status for long from a probe", identify: probe + " test/1", visit: stay},
		{name: "status of a probe", status: probe},
		{name: "probe of another chain", status: probe, hasOtherChain: true, visit: stay},
		{name: "peer", status: "test/1", want: reputation.ReasonClosed},
		{name: "ephemeral peer", status: EphemeralAgent + "1", want: reputation.ReasonClosed},
		{name: "peer that is a probe only for identify", identify: probe, status: "test/1", want: reputation.ReasonClosed},
		{name: "peer of another chain", status: "test/1", hasOtherChain: true, visit: stay, want: reputation.ReasonOtherGenesis},
		{name: "no status for long", visit: stay, want: reputation.ReasonNoAnswer},
		{name: "no status but gossip", visit: drop, want: reputation.ReasonClosed},
		{name: "no status from a bootstrap peer", isNamed: true, want: reputation.ReasonClosed},
		{name: "no status from a dialled host", isDialled: true, want: reputation.ReasonClosed},
		{name: "penalized probe", status: probe, visit: penalize, want: reputation.ReasonClosed},
		{name: "banned probe", status: probe, visit: ban, want: reputation.ReasonBanned},
	} {
		t.Run(row.name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				rules := testRules(t, "one")
				a := start(t, newMemory(rules), nil, func(c *Config) { c.Configured = func(peer.ID) bool { return row.isNamed } })
				h, addr := hostWith(t, HostConfig{Key: newKey(), Agent: row.identify})
				switch {
				case row.hasOtherChain:
					AnswerStatus(h, chain.Hash{1}, row.status)
				case row.status != "":
					AnswerStatus(h, rules.Genesis().Hash, row.status)
				default:
					h.SetStreamHandler(statusProtocol, func(st network.Stream) { _, _ = io.Copy(io.Discard, st) })
				}
				var err error
				if row.isDialled {
					err = errors.Join(h.Network().Listen(addr), a.host.Connect(t.Context(), peer.AddrInfo{ID: h.ID(), Addrs: h.Network().ListenAddresses()}))
				} else {
					err = h.Connect(t.Context(), a.info())
				}
				if err != nil {
					t.Fatal(err)
				}
				time.Sleep(100 * time.Millisecond)
				if row.want == "" && !row.hasOtherChain && !a.Peers()[0].IsTransient {
					t.Error("want it listed as a probe while it is connected")
				}
				if row.visit != nil {
					row.visit(a, h)
				}
				_ = h.Close()
				await(t, "the end of the connection", func() bool { return a.remote(h.ID()) == nil })

				var got reputation.Reason
				for _, p := range a.Peers() {
					got = p.Reason
				}
				if got != row.want {
					t.Errorf("want the reason %q, got %q", row.want, got)
				}
				if row.want == "" && a.log.count(`INFO msg="peer connected"`)+a.log.count(`INFO msg="peer disconnected"`) > 0 {
					t.Error("the log takes a probe for a peer")
				}
			})
		})
	}
}

func TestProbeThatTurnsIntoAPeerIsLoggedAndStaysOne(t *testing.T) {
	simulate(t, func(t *testing.T) {
		rules := testRules(t, "one")
		a, h := start(t, newMemory(rules), nil), newTestHost(t)
		AnswerStatus(h, rules.Genesis().Hash, ProbeAgent)
		if err := h.Connect(t.Context(), a.info()); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		for _, agent := range []string{"test/1", ProbeAgent} {
			must(QueryStatus(t.Context(), h, a.host.ID(), rules, agent))
			time.Sleep(100 * time.Millisecond)
		}
		_ = h.Close()
		await(t, "the end of the connection", func() bool { return a.remote(h.ID()) == nil })
		if len(a.Peers()) != 1 || a.log.count(`INFO msg="peer connected"`) != 1 || a.log.count("found_by") != 1 {
			t.Errorf("want one peer in the list and in the log, got %+v", a.Peers())
		}
	})
}
