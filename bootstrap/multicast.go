package bootstrap

import (
	"cmp"
	"errors"
	"net"
	"sync"
	"time"

	"github.com/miekg/dns"
	"golang.org/x/net/ipv4"
	"golang.org/x/net/ipv6"
)

const (
	maxPacket = 9000                  // bytes (RFC 6762 §17)
	readPause = 50 * time.Millisecond // after an error, which may last
)

var mdnsGroups = []*net.UDPAddr{{IP: net.IPv4(224, 0, 0, 251), Port: 5353}, {IP: net.ParseIP("ff02::fb"), Port: 5353}}

// groupOptions are the socket options that IPv4 and IPv6 have in common.
type groupOptions interface {
	JoinGroup(*net.Interface, net.Addr) error
	SetMulticastInterface(*net.Interface) error
}

// groupSocket is a socket for the mDNS group of one IP version.
type groupSocket struct {
	groupOptions
	conn  *net.UDPConn
	group *net.UDPAddr
}

// openGroupSocket returns a socket that has joined a group on one interface. It shares its port with other programs.
func openGroupSocket(group *net.UDPAddr, on *net.Interface) (*groupSocket, error) {
	const hops = 255 // RFC 6762 §11 recommends it, but the default works too.
	version := "udp6"
	if group.IP.To4() != nil {
		version = "udp4"
	}
	conn, err := net.ListenUDP(version, group)
	if err != nil {
		return nil, err
	}
	s := &groupSocket{conn: conn, group: group}
	if version == "udp4" {
		options := ipv4.NewPacketConn(conn)
		_ = options.SetMulticastTTL(hops)
		s.groupOptions = options
	} else {
		options := ipv6.NewPacketConn(conn)
		_ = options.SetMulticastHopLimit(hops)
		s.groupOptions = options
	}
	if err := s.JoinGroup(on, group); err != nil {
		_ = conn.Close()
		return nil, err
	}
	return s, nil
}

// multicast sends and receives the messages of mDNS on a set of interfaces. Only one goroutine may use it.
type multicast struct {
	received chan *dns.Msg

	sockets []*groupSocket
	joined  map[int][]*groupSocket // by the index of an interface
	failed  map[int]error          // why an interface has not joined a group
	closed  chan struct{}
	readers sync.WaitGroup
}

// listenMulticast joins the groups of mDNS and starts to read. Linux lets a socket join a group on only
// twenty interfaces, so it opens as many sockets as it needs. It fails if no interface works.
func listenMulticast(interfaces []lanInterface) (*multicast, error) {
	m := &multicast{received: make(chan *dns.Msg), joined: map[int][]*groupSocket{}, failed: map[int]error{}, closed: make(chan struct{})}
	for _, group := range mdnsGroups {
		var s *groupSocket
		for _, i := range interfaces {
			if s == nil || s.JoinGroup(&i.Interface, group) != nil {
				another, err := openGroupSocket(group, &i.Interface)
				if err != nil {
					m.failed[i.Index] = cmp.Or(m.failed[i.Index], err)
					continue
				}
				s = another
				m.sockets = append(m.sockets, s)
			}
			m.joined[i.Index] = append(m.joined[i.Index], s)
		}
	}
	if len(m.sockets) == 0 {
		return nil, m.failed[interfaces[0].Index]
	}
	for _, s := range m.sockets {
		m.readers.Go(func() { m.read(s) })
	}
	return m, nil
}

func (m *multicast) read(s *groupSocket) {
	packet := make([]byte, maxPacket)
	for {
		n, err := s.conn.Read(packet)
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil {
			time.Sleep(readPause)
			continue
		}
		msg := new(dns.Msg)
		if msg.Unpack(packet[:n]) != nil {
			continue
		}
		select {
		case m.received <- msg:
		case <-m.closed:
			return
		}
	}
}

// send sends a message on one interface. It succeeds if either IP version does.
func (m *multicast) send(on lanInterface, msg *dns.Msg) error {
	packet, err := msg.Pack()
	if err != nil {
		return err
	}
	var failure error
	sent := false
	for _, s := range m.joined[on.Index] {
		err := s.SetMulticastInterface(&on.Interface)
		if err == nil {
			_, err = s.conn.WriteToUDP(packet, s.group)
		}
		failure, sent = cmp.Or(failure, err), sent || err == nil
	}
	if sent {
		return nil
	}
	return cmp.Or(failure, m.failed[on.Index])
}

func (m *multicast) close() {
	close(m.closed)
	for _, s := range m.sockets {
		_ = s.conn.Close()
	}
	m.readers.Wait()
}
