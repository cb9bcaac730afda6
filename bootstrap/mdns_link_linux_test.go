package bootstrap

import (
	"errors"
	"net"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/libp2p/go-libp2p"
	"github.com/miekg/dns"

	"github.com/lp2pnode/lp2pnode/bootstrap/internal/responder"
	"github.com/lp2pnode/lp2pnode/internal/testenv"
)

// plugIn adds an interface with a cable that leads nowhere, and returns it once it has a carrier.
func plugIn(t *testing.T, name, address string) (found lanInterface) {
	t.Helper()
	ip(t, "link", "add", name, "type", "veth", "peer", "name", "veth-"+name)
	ip(t, "link", "set", name, "addrgenmode", "none")
	ip(t, "addr", "add", address, "dev", name)
	ip(t, "link", "set", name, "up")
	ip(t, "link", "set", "veth-"+name, "up")
	testenv.Await(t, "the interface "+name, func() bool {
		used, _, _ := lanInterfaces()
		i := slices.IndexFunc(used, func(i lanInterface) bool { return i.Name == name })
		if i >= 0 {
			found = used[i]
		}
		return i >= 0
	})
	return found
}

func listenOn(t *testing.T, on lanInterface) *multicast {
	t.Helper()
	sockets, err := listenMulticast(on)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(sockets.close)
	return sockets
}

func startOnAllInterfaces(t *testing.T) *running {
	t.Helper()
	h, err := libp2p.New(libp2p.DisableMetrics(), libp2p.DisableRelay(), libp2p.ListenAddrStrings("/ip4/0.0.0.0/tcp/0"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = h.Close() })
	return start(t, h, Config{MDNS: true, ServiceName: string(someService)})
}

// hear returns the next announcement that is wanted.
func hear(sockets *multicast, wanted func(announcement) bool) announcement {
	for {
		found := someService.decode(<-sockets.received)
		if i := slices.IndexFunc(found, wanted); i >= 0 {
			return found[i]
		}
	}
}

func isPresent(a announcement) bool { return !a.leaving }
func isLeaving(a announcement) bool { return a.leaving }

func TestMDNSWithdrawsOnlyTheNameOfTheInterfaceThatChanges(t *testing.T) {
	t.Parallel()
	if !inOwnNetwork(t) {
		return
	}
	changing, steady := listenOn(t, plugIn(t, "lp0", "10.77.0.1/24")), listenOn(t, plugIn(t, "lp1", "10.77.1.1/24"))
	node := startOnAllInterfaces(t)
	first, other := hear(changing, isPresent), hear(steady, isPresent)

	ip(t, "addr", "add", "10.77.0.2/24", "dev", "lp0")
	if got := hear(changing, isLeaving); got.instance != first.instance {
		t.Errorf("withdrew %s, want %s", got.instance, first.instance)
	}
	second := hear(changing, func(a announcement) bool { return len(a.Addrs) == 2 })

	ip(t, "link", "set", "lp0", "down")
	testenv.Await(t, "a lost interface", func() bool { return slices.Contains(node.Interfaces(), Interface{"lp0", "down"}) })
	ip(t, "link", "set", "lp0", "up")
	hear(changing, func(a announcement) bool { return a.leaving && a.instance == second.instance })

	marker := &dns.Msg{Id: 1}
	if err := steady.send(marker); err != nil {
		t.Fatal(err)
	}
	for p := range steady.received { // up to the marker, which follows all that the node has sent so far
		if slices.ContainsFunc(someService.decode(p), isLeaving) {
			t.Fatal("the other interface has withdrawn its name too")
		}
		if p.Msg.Id == marker.Id {
			break
		}
	}
	node.stop()
	if got := hear(steady, isLeaving); got.instance != other.instance {
		t.Errorf("withdrew %s, want %s", got.instance, other.instance)
	}
}

func TestMDNSOutlastsAStalledInterface(t *testing.T) {
	t.Parallel()
	if !inOwnNetwork(t) {
		return
	}
	good, bad := plugIn(t, "lp0", "10.77.0.1/24"), plugIn(t, "usb0", "10.77.1.1/24")
	if out, err := exec.Command("tc", strings.Fields("qdisc add dev usb0 root tbf rate 8bit burst 1600 limit 1500000")...).CombinedOutput(); err != nil {
		t.Fatalf("tc: %v %s", err, out)
	}
	links := newLinkSet(someService, randomPeerID(), func(announcement) {})
	defer links.close()
	stalled, err := links.open(bad, addrs("/ip4/10.77.1.1/tcp/1"))
	if err != nil {
		t.Fatal(err)
	}
	testenv.Await(t, "a full buffer", func() bool {
		return errors.Is(stalled.sockets.send(responder.Query(someService.domain())), os.ErrDeadlineExceeded)
	})
	links.start(bad.Name, stalled)
	working, err := links.open(good, addrs("/ip4/10.77.0.1/tcp/1"))
	if err != nil {
		t.Fatal(err)
	}
	neighbour := listenOn(t, good)
	links.start(good.Name, working)
	testenv.Await(t, "a report", func() bool { return strings.Contains(links.problem(bad.Name), "does not transmit") })
	hear(neighbour, isPresent)
	if problem := links.problem(good.Name); problem != "" {
		t.Errorf("the good interface has the problem %q", problem)
	}
}

func TestMDNSRepliesToAResolverFromTheAddressThatItAsked(t *testing.T) {
	t.Parallel()
	if !inOwnNetwork(t) {
		return
	}
	ip(t, "link", "set", "lo", "up")
	plugIn(t, "lp0", "10.77.0.1/24")
	ip(t, "addr", "add", "10.77.0.2/24", "dev", "lp0")
	plugIn(t, "lp1", "10.77.1.1/24")
	node := startOnAllInterfaces(t)
	testenv.Await(t, "two interfaces", func() bool { return len(node.Interfaces()) == 2 })
	resolver := dns.Client{Dialer: &net.Dialer{LocalAddr: &net.UDPAddr{IP: net.IPv4(10, 77, 0, 1)}}}
	var reply *dns.Msg
	testenv.Await(t, "a reply", func() bool {
		reply, _, _ = resolver.Exchange(responder.Query(someService.domain()), "10.77.0.2:5353")
		return reply != nil
	})
	if len(reply.Answer) != 1 || !strings.Contains(reply.String(), "dnsaddr=/ip4/10.77.0.2/") {
		t.Errorf("got %v", reply)
	}
}
