package netif

import (
	"net"

	"github.com/libp2p/go-netroute"
)

// Route returns the interface by which the system would send a packet to an IP address, without its addresses. That is
// loopback for an address of this machine. It only reads the routing table, and sends nothing. found is false if the
// system names no route.
func Route(to net.IP) (_ Interface, found bool) {
	routes, err := netroute.New()
	if err != nil {
		return Interface{}, false
	}
	i, _, _, err := routes.Route(to)
	if err != nil || i == nil {
		return Interface{}, false
	}
	return Interface{Interface: *i}, true
}
