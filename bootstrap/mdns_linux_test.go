package bootstrap

import (
	"net"
	"os"
	"os/exec"
	"slices"
	"syscall"
	"testing"

	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/zeroconf/v2"

	"github.com/lp2pnode/lp2pnode/internal/testenv"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

const inNamespace = "LP2P_TEST_IN_NAMESPACE"

// inOwnNetwork reports whether this process has an empty network of its own. If not, it runs
// the calling test again in such a process.
func inOwnNetwork(t *testing.T) bool {
	t.Helper()
	if os.Getenv(inNamespace) != "" {
		return true
	}
	tier.Need(t, tier.LAN)
	if _, err := exec.LookPath("ip"); err != nil {
		t.Skip("no ip command")
	}
	attr := &syscall.SysProcAttr{
		Cloneflags:  syscall.CLONE_NEWUSER | syscall.CLONE_NEWNET,
		UidMappings: []syscall.SysProcIDMap{{ContainerID: 0, HostID: os.Getuid(), Size: 1}},
		GidMappings: []syscall.SysProcIDMap{{ContainerID: 0, HostID: os.Getgid(), Size: 1}},
	}
	probe := exec.Command("ip", "link", "add", "lp0", "type", "veth", "peer", "name", "lp1")
	probe.SysProcAttr = attr
	if out, err := probe.CombinedOutput(); err != nil {
		t.Skipf("no network namespaces here: %v %s", err, out)
	}
	again := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$", "-test.v")
	again.SysProcAttr = attr
	again.Env = append(os.Environ(), inNamespace+"=1")
	if out, err := again.CombinedOutput(); err != nil {
		t.Fatalf("in a separate network: %v\n%s", err, out)
	}
	return false
}

func ip(t *testing.T, args ...string) {
	t.Helper()
	if out, err := exec.Command("ip", args...).CombinedOutput(); err != nil {
		t.Fatalf("ip %v: %v %s", args, err, out)
	}
}

// TestMDNSFindsPeersOnceNetworkIsUp starts two nodes without any interface. They log a
// warning, find each other when an interface appears, do not use the tunnel, and reconnect
// after a disconnection.
func TestMDNSFindsPeersOnceNetworkIsUp(t *testing.T) {
	if !inOwnNetwork(t) {
		return
	}
	newPublicHost := func() host.Host {
		h, err := libp2p.New(libp2p.DisableMetrics(), libp2p.DisableRelay(), libp2p.ListenAddrStrings("/ip4/0.0.0.0/tcp/0"))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = h.Close() })
		return h
	}
	a, b := newPublicHost(), newPublicHost()
	cfg := Config{MDNS: true, ServiceName: "_lp2p-00000001._udp"}
	fa, fb := start(t, a, cfg), start(t, b, cfg)
	testenv.Await(t, "a warning of each node", func() bool {
		const warning = "cannot look for peers on the LAN"
		return fa.log.has("WARN", warning) && fb.log.has("WARN", warning)
	})
	ip(t, "link", "set", "lo", "up")
	ip(t, "tuntap", "add", "dev", "tun0", "mode", "tun")
	ip(t, "addr", "add", "10.8.0.2/24", "dev", "tun0")
	ip(t, "link", "set", "tun0", "up")
	ip(t, "link", "add", "lp0", "type", "veth", "peer", "name", "lp1")
	ip(t, "addr", "add", "10.77.0.1/24", "dev", "lp0")
	ip(t, "link", "set", "lp0", "up")
	ip(t, "link", "set", "lp1", "up")
	testenv.Await(t, "a connection", connected(a, b))
	testenv.Await(t, "a message with the interfaces", func() bool {
		return fa.log.has("INFO", "looking for peers on the LAN", "lp0", "skipped=", "tun0 (point-to-point)")
	})
	first := a.Network().ConnsToPeer(b.ID())[0].ID()
	_ = a.Network().ClosePeer(b.ID())
	testenv.Await(t, "another connection", func() bool {
		conns := a.Network().ConnsToPeer(b.ID())
		return len(conns) > 0 && conns[0].ID() != first
	})
}

// TestMDNSFindsOnlyPeersOfSameChain runs nodes of two chains, and so with two service names,
// on loopback.
func TestMDNSFindsOnlyPeersOfSameChain(t *testing.T) {
	if !inOwnNetwork(t) {
		return
	}
	ip(t, "link", "set", "lo", "up")
	chains := map[string][]host.Host{}
	for _, service := range []string{"_lp2p-00000001._udp", "_lp2p-00000002._udp", "_lp2p-00000001._udp", "_lp2p-00000002._udp", "_lp2p-00000001._udp"} {
		h := newHost(t, newKey(t), "0")
		start(t, h, Config{MDNS: true, ServiceName: service})
		for _, same := range chains[service] {
			testenv.Await(t, "a connection between nodes of one chain", connected(h, same))
		}
		chains[service] = append(chains[service], h)
	}
	for _, a := range chains["_lp2p-00000001._udp"] {
		for _, b := range chains["_lp2p-00000002._udp"] {
			if connected(a, b)() {
				t.Error("want no connection between two chains, got one")
			}
		}
	}
}

// TestMDNSWorksWithTheLibraryOfLibp2p checks both directions.
func TestMDNSWorksWithTheLibraryOfLibp2p(t *testing.T) {
	if !inOwnNetwork(t) {
		return
	}
	ip(t, "link", "set", "lo", "up")
	const name = "_lp2p-00000001._udp"
	interfaces, _ := net.Interfaces()
	current, earlier := newHost(t, newKey(t), "0"), newHost(t, newKey(t), "0")
	server, err := zeroconf.RegisterProxy("earlier", name, "local", 4001, "earlier", []string{"127.0.0.1"}, []string{txtPrefix + entryWithID(t, earlier)}, interfaces[:1])
	if err != nil {
		t.Fatal(err)
	}
	defer server.Shutdown()
	start(t, current, Config{MDNS: true, ServiceName: name})
	testenv.Await(t, "a connection", connected(current, earlier))

	found := make(chan *zeroconf.ServiceEntry, 16)
	go func() {
		_ = zeroconf.Browse(t.Context(), name, "local", found, zeroconf.SelectIPTraffic(zeroconf.IPv4), zeroconf.SelectIfaces(interfaces[:1]))
	}()
	for entry := range found {
		if slices.Contains(entry.Text, txtPrefix+entryWithID(t, current)) {
			return
		}
	}
	t.Error("the library has not found the node")
}
