package bootstrap

import (
	"errors"
	"io"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/internal/testenv"
)

func TestAnnouncedPeerIsDialledOftenOnlyWhileItIsAnnounced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net, hosts := mesh(t, 2)
		defer net.Close()
		a, b := hosts[0], hosts[1]
		if err := net.UnlinkPeers(a.ID(), b.ID()); err != nil {
			t.Fatal(err)
		}
		c := start(t, a, Config{})
		dials := func() int { return strings.Count(c.log.String(), "peer not reached") }
		for range 600 {
			c.events <- func(now time.Time) { c.handleAnnouncement(*host.InfoFromHost(b), now) }
			time.Sleep(time.Second)
		}
		announced := dials()
		if missing := c.Missing(); announced < 40 || announced > 60 || len(missing) != 1 || missing[0].Source != SourceMDNS {
			t.Errorf("got %d dials in ten minutes and the missing peers %v", announced, missing)
		}
		time.Sleep(3 * time.Hour)
		if later := dials() - announced; later > 25 || len(c.Missing()) > 0 || strings.Count(c.log.String(), "WARN") != 1 {
			t.Errorf("without announcements, got %d dials and the missing peers %v", later, c.Missing())
		}
	})
}

func TestMissingPeerNamesWhoAnswersInItsPlace(t *testing.T) {
	t.Parallel()
	a, other := newHost(t, newKey(t), "0"), newHost(t, newKey(t), "0")
	for _, row := range []struct {
		at   host.Host
		want string
	}{{other, entryWithID(t, other)}, {a, "leads to this node itself"}} {
		c := start(t, a, Config{Entries: entries(t, entryWithoutID(t, row.at)+"/p2p/"+randomPeerID().String())})
		testenv.Await(t, "a missing peer", func() bool { return len(c.Missing()) > 0 })
		if m := c.Missing()[0]; !strings.Contains(m.Error+m.Fix, row.want) || strings.Contains(m.Fix, a.ID().String()) {
			t.Errorf("want %q, got %+v", row.want, m)
		}
		c.stop()
	}
}

func TestEntryLeadsThroughALoadBalancer(t *testing.T) {
	t.Parallel()
	a, backends := newHost(t, newKey(t), "0"), []host.Host{newHost(t, newKey(t), "0"), newHost(t, newKey(t), "0")}
	ports := []string{portOf(t, backends[0]), portOf(t, backends[1])}
	balancer, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer balancer.Close()
	var accepted atomic.Int32
	go func() {
		for client, err := balancer.Accept(); err == nil; client, err = balancer.Accept() {
			if backend, err := net.Dial("tcp", "127.0.0.1:"+ports[accepted.Add(1)%2]); err == nil {
				go func() { _, _ = io.Copy(backend, client); _ = backend.Close() }()
				go func() { _, _ = io.Copy(client, backend); _ = client.Close() }()
			}
		}
	}()
	start(t, a, Config{Entries: entries(t, balancer.Addr().String())})
	testenv.Await(t, "a connection", func() bool { return len(a.Network().Peers()) > 0 || accepted.Load() > 50 })
	if len(a.Network().Peers()) == 0 {
		t.Error("want a connection after 50 attempts")
	}
}

func TestPeersWordAboutADuplicateOnlyWarns(t *testing.T) {
	t.Parallel()
	a, liar := newHost(t, newKey(t), "0"), newHost(t, newKey(t), "0")
	c := start(t, a, Config{Entries: entries(t, entryWithID(t, liar)), ProbeHost: probeHost})
	testenv.Await(t, "a connection", connected(liar, a))
	report := instanceLine{Instance: "other", Addresses: []string{entryWithoutID(t, liar)}}
	if _, err := askInstance(t.Context(), liar.Network().ConnsToPeer(a.ID())[0], report); err != nil {
		t.Fatal(err)
	}
	testenv.Await(t, "a probe", func() bool { return c.log.has("no other node with this node's key is there") })
	if !strings.Contains(c.ReportedDuplicate(), liar.ID().String()) || c.Duplicate() != nil {
		t.Errorf("got the report %q and the duplicate %v", c.ReportedDuplicate(), c.Duplicate())
	}
}

func TestOnlyValidatorsLearnWhereValidatorsAre(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net, hosts := mesh(t, 4)
		defer net.Close()
		if err := net.ConnectAllButSelf(); err != nil {
			t.Fatal(err)
		}
		common, asker, wanted, follower := hosts[0], hosts[1], hosts[2], hosts[3]
		cfg := Config{Validators: func() []peer.ID { return []peer.ID{asker.ID(), wanted.ID()} }}
		start(t, common, cfg)
		request := encodePeers(texts([]peer.ID{wanted.ID(), follower.ID()}))
		validator, other := start(t, asker, cfg), start(t, follower, cfg)
		time.Sleep(2 * time.Second)
		if found, err := validator.askFor(t.Context(), common.ID(), validatorsProtocol, request); len(found) != 1 || found[0].ID != wanted.ID() {
			t.Errorf("a validator got %v, %v", found, err)
		}
		if found, _ := other.askFor(t.Context(), common.ID(), validatorsProtocol, request); len(found) > 0 {
			t.Errorf("a follower got %v", found)
		}
	})
}

func TestValidatorIsBelievedWhereItListens(t *testing.T) {
	const elsewhere = "/ip4/198.51.100.9/tcp/9470"
	for seenAt, want := range map[string][]string{
		"/ip4/10.0.0.9/tcp/9470": {onLAN, elsewhere},
		onPublic:                 {elsewhere}, // Its private address is in another LAN.
	} {
		synctest.Test(t, func(t *testing.T) {
			net, hosts := mesh(t, 2)
			defer net.Close()
			common, asker := hosts[0], hosts[1]
			wanted, err := net.AddPeer(newKey(t), addrs(seenAt)[0])
			if err := errors.Join(err, net.LinkAll(), net.ConnectAllButSelf()); err != nil {
				t.Fatal(err)
			}
			synctest.Wait()
			common.Peerstore().AddAddrs(wanted.ID(), addrs(elsewhere, onLAN, onLoopback), time.Hour)
			cfg := Config{Validators: func() []peer.ID { return []peer.ID{asker.ID(), wanted.ID()} }}
			start(t, common, cfg)
			validator := start(t, asker, cfg)
			time.Sleep(2 * time.Second)
			found, err := validator.askFor(t.Context(), common.ID(), validatorsProtocol, encodePeers(texts([]peer.ID{wanted.ID()})))
			if len(found) != 1 {
				t.Fatalf("seen at %s: got %v, %v", seenAt, found, err)
			}
			if got := slices.DeleteFunc(texts(found[0].Addrs), func(a string) bool { return a == seenAt }); !slices.Equal(got, want) {
				t.Errorf("seen at %s: want %v, got %v", seenAt, want, got)
			}
		})
	}
}

func FuzzInstanceLine(f *testing.F) {
	f.Add(instanceLine{Instance: "a", Addresses: []string{"/ip4/0.0.0.0/tcp/1", "/ip6/::", "/dns/a/tcp/1"}}.encode())
	f.Fuzz(func(t *testing.T, raw []byte) {
		var line instanceLine
		if decodeLine(raw, &line) != nil {
			return
		}
		report := describeCopy(line, addrs("/ip4/10.0.0.1/tcp/2")[0])
		if len(report.Addresses) > maxPeerAddrs || slices.ContainsFunc(report.Addresses, func(a string) bool { return !isPlainASCII(a) }) {
			t.Fatalf("got %q", report.Addresses)
		}
	})
}
