package bootstrap

import (
	"context"
	"net"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/lp2pnode/lp2pnode/internal/waits"
)

const (
	checkMachine = time.Second
	// After shortSleep, the node may have missed blocks or lost connections.
	shortSleep = 3 * time.Second
	// After longSleep without an answer, all peers have closed their connections.
	longSleep = 30 * time.Second
)

// MachineAddrs returns the addresses of this machine's interfaces, without ports.
func MachineAddrs() ([]ma.Multiaddr, error) {
	up, err := listInterfaces()
	return addrsOf(up), err
}

// watchMachine replaces connections that do not work any more because the machine has slept
// or has moved to another network. Otherwise the node would notice that much later.
func (c *Connector) watchMachine(ctx context.Context) {
	before, _ := c.cfg.MachineAddrs()
	last := time.Now()
	for waits.Sleep(ctx, checkMachine) {
		now := time.Now()
		slept := now.Round(0).Sub(last.Round(0)) // by the wall clock: the monotonic clock may stop during sleep
		if last = now; slept > longSleep {
			c.send(ctx, func(now time.Time) {
				c.reconnect("this machine has slept or its clock has jumped", func(network.Conn) bool { return true }, now)
			})
		} else if slept > shortSleep {
			c.cfg.Network.RefreshStatuses()
		}
		addrs, err := c.cfg.MachineAddrs()
		if err != nil || slices.EqualFunc(addrs, before, ma.Multiaddr.Equal) {
			continue
		}
		old := before
		before = addrs
		c.send(ctx, func(now time.Time) {
			c.reconnect("the addresses of this machine have changed", func(conn network.Conn) bool { return isCutOff(conn, old, addrs) }, now)
		})
	}
}

// reconnect closes the connections that are lost, and dials all peers soon.
func (c *Connector) reconnect(why string, lost func(network.Conn) bool, now time.Time) {
	closed := 0
	for _, conn := range c.host.Network().Conns() {
		if lost(conn) {
			_ = conn.Close()
			closed++
		}
	}
	if closed > 0 {
		c.log.Info(why+", connecting again", "connections", closed)
	}
	c.retryAll(now)
	c.pollSoon()
}

// isCutOff reports whether a connection cannot work any more after the machine's addresses
// have changed.
func isCutOff(conn network.Conn, before, now []ma.Multiaddr) bool {
	local, remote := conn.LocalMultiaddr(), conn.RemoteMultiaddr()
	if relayed(remote) || len(local) == 0 || manet.IsIPLoopback(remote) {
		return false // a relayed connection ends with the one to the relay
	}
	if !manet.IsIPUnspecified(local) {
		return !ma.Contains(now, local[:1])
	}
	// A QUIC connection sends from whatever address leads to the peer now.
	source, err := sourceFor(remote)
	return err != nil || !ma.Contains(before, source)
}

// sourceFor returns the address of this machine from which packets to another address leave.
// It sends nothing.
func sourceFor(remote ma.Multiaddr) (ma.Multiaddr, error) {
	ip, err := manet.ToIP(remote)
	if err != nil {
		return nil, err
	}
	conn, err := net.DialUDP("udp", nil, &net.UDPAddr{IP: ip, Port: 9})
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	return manet.FromIP(conn.LocalAddr().(*net.UDPAddr).IP)
}
