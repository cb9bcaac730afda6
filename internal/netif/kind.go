package netif

import (
	"net"
	"regexp"
)

var (
	tunnel = regexp.MustCompile(`(?i)^(tun|utun|tap|wg|tailscale|zt)`)
	// modem matches the point-to-point interfaces that are links of their own, such as those of DSL and mobile networks.
	modem = regexp.MustCompile(`^(ppp|ww|rmnet|pdp_ip)`)
)

// HasCarrier reports whether the interface is up and has a link.
func (i Interface) HasCarrier() bool { return i.Flags&net.FlagRunning != 0 }

// IsTunnel reports whether the interface seems to be that of a VPN, which keeps its carrier without a cable.
func (i Interface) IsTunnel() bool {
	return tunnel.MatchString(i.Name) || i.Flags&net.FlagPointToPoint != 0 && !modem.MatchString(i.Name)
}

// IsPhysical reports whether the interface seems to have a cable or a radio. Loopback and tunnels have none, and neither do
// the bridges of containers and virtual machines.
func (i Interface) IsPhysical() bool {
	isForGuests := i.ForContainers() || guestBridge.MatchString(i.Name)
	return i.Flags&net.FlagLoopback == 0 && !i.IsTunnel() && !isForGuests
}
