package doctor

import (
	"fmt"
	"net"
	"regexp"
	"slices"

	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/internal/netif"
	"github.com/lp2pnode/lp2pnode/internal/problems"
)

// deadLinks returns the interfaces that could lead to other machines, if only loopback has a carrier. Beside one that
// works, whatever its name, an interface without a carrier proves nothing, because most laptops have one.
func deadLinks(interfaces []netif.Interface) (names []string) {
	for _, i := range interfaces {
		switch {
		case i.Flags&net.FlagLoopback != 0:
		case i.Flags&net.FlagRunning != 0:
			return nil
		case !i.ForContainers():
			names = append(names, i.Name)
		}
	}
	return names
}

// virtualLink matches the interfaces of VPNs and virtual machines, which keep their carrier without a cable.
var virtualLink = regexp.MustCompile(`^(tun|utun|tap|wg|tailscale|zt|vmnet|vboxnet|virbr)`)

// mayLackLink reports whether each interface with a carrier seems to be virtual. That is a guess, which is only worth a note.
func mayLackLink(interfaces []netif.Interface) bool {
	isVirtual := func(i netif.Interface) bool { return i.ForContainers() || virtualLink.MatchString(i.Name) }
	return len(deadLinks(slices.DeleteFunc(slices.Clone(interfaces), isVirtual))) > 0
}

// isRemote reports whether a peer may be on another machine.
func isRemote(m client.MissingPeer) bool {
	addr, err := ma.NewMultiaddr(m.Address)
	return err != nil || !manet.IsIPLoopback(addr)
}

// describeLostLink blames this machine's link for the absence of some peers.
func (c *checker) describeLostLink(peers []client.MissingPeer) absence {
	subjects, names := c.identifyMissing(peers)
	found := fmt.Sprintf("this machine has no link on %s, so it cannot reach %s", problems.Names(c.deadLinks), problems.Names(names))
	const fix = "plug in its cable or turn on its Wi-Fi; the node then reconnects by itself"
	return absence{line: Result{Check: "link", Found: found, Fix: fix, isOwnLink: true}, subjects: subjects}
}
