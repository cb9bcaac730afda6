package bootstrap

import (
	"cmp"
	"net"
	"net/netip"
	"time"

	"golang.org/x/net/ipv4"
	"golang.org/x/net/ipv6"
)

// groupSocket is a socket for the mDNS group of one IP version on one interface. Go binds it to all
// addresses, so it also receives unicast packets from anywhere.
type groupSocket struct {
	conn  *net.UDPConn
	group netip.AddrPort
	v4    *ipv4.PacketConn // One of the two is set.
	v6    *ipv6.PacketConn
}

// openGroupSocket returns a socket that has joined a group. It shares its port with other programs.
func openGroupSocket(group netip.AddrPort, on *net.Interface) (*groupSocket, error) {
	const hops = 255 // RFC 6762 §11 recommends it, but the default works too.
	version := "udp6"
	if group.Addr().Is4() {
		version = "udp4"
	}
	addr := net.UDPAddrFromAddrPort(group)
	conn, err := net.ListenUDP(version, addr)
	if err != nil {
		return nil, err
	}
	bindToInterface(conn, on)
	_ = conn.SetWriteBuffer(writeBuffer)
	s := &groupSocket{conn: conn, group: group}
	if group.Addr().Is4() {
		s.v4 = ipv4.NewPacketConn(conn)
		_ = s.v4.SetTTL(hops)
		_ = s.v4.SetMulticastTTL(hops)
		_ = s.v4.SetControlMessage(ipv4.FlagDst|ipv4.FlagInterface, true) // It fails on Windows.
		err = cmp.Or(s.v4.JoinGroup(on, addr), s.v4.SetMulticastInterface(on))
	} else {
		s.v6 = ipv6.NewPacketConn(conn)
		_ = s.v6.SetHopLimit(hops)
		_ = s.v6.SetMulticastHopLimit(hops)
		_ = s.v6.SetControlMessage(ipv6.FlagDst|ipv6.FlagInterface, true)
		err = cmp.Or(s.v6.JoinGroup(on, addr), s.v6.SetMulticastInterface(on))
	}
	if err != nil {
		_ = conn.Close()
		return nil, err
	}
	return s, nil
}

// read waits for a packet, and returns its length.
func (s *groupSocket) read(data []byte) (n int, e envelope, err error) {
	var from net.Addr
	var to net.IP
	if s.v4 != nil {
		var control *ipv4.ControlMessage
		n, control, from, err = s.v4.ReadFrom(data)
		if control != nil {
			to = control.Dst
			e.index = control.IfIndex
		}
	} else {
		var control *ipv6.ControlMessage
		n, control, from, err = s.v6.ReadFrom(data)
		if control != nil {
			to = control.Dst
			e.index = control.IfIndex
		}
	}
	if source, ok := from.(*net.UDPAddr); ok {
		e.from = netip.AddrPortFrom(source.AddrPort().Addr().Unmap(), source.AddrPort().Port())
	}
	destination, _ := netip.AddrFromSlice(to)
	e.to = destination.Unmap()
	return n, e, err
}

// write sends a packet. If from is the zero address, the system chooses the source.
func (s *groupSocket) write(data []byte, from netip.Addr, to netip.AddrPort) error {
	err := s.conn.SetWriteDeadline(time.Now().Add(writeTimeout))
	switch {
	case err != nil:
	case !from.IsValid():
		_, err = s.conn.WriteToUDPAddrPort(data, to)
	case s.v4 != nil:
		_, err = s.v4.WriteTo(data, &ipv4.ControlMessage{Src: from.AsSlice()}, net.UDPAddrFromAddrPort(to))
	default:
		_, err = s.v6.WriteTo(data, &ipv6.ControlMessage{Src: from.AsSlice()}, net.UDPAddrFromAddrPort(to))
	}
	return err
}
