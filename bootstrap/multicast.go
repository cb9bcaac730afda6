package bootstrap

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/miekg/dns"
)

const (
	mdnsPort  = 5353
	maxPacket = 9000                  // bytes (RFC 6762 §17)
	readPause = 50 * time.Millisecond // after an error, which may last

	// A write blocks once the packets that wait on an interface fill the socket's buffer. With a small
	// buffer, a stalled interface is noticed soon, and sends few outdated packets when it recovers.
	writeBuffer  = 16 << 10
	writeTimeout = 250 * time.Millisecond
)

var mdnsGroups = []netip.AddrPort{
	netip.AddrPortFrom(netip.MustParseAddr("224.0.0.251"), mdnsPort),
	netip.AddrPortFrom(netip.MustParseAddr("ff02::fb"), mdnsPort),
}

// multicast sends and receives the messages of mDNS on one interface. Only one goroutine may use it.
type multicast struct {
	received chan packet // only from the interface's own link

	on      lanInterface
	sockets []*groupSocket
	closed  chan struct{}
	readers sync.WaitGroup
}

// listenMulticast joins the groups of mDNS and starts to read. It fails if neither IP version works.
func listenMulticast(on lanInterface) (*multicast, error) {
	m := &multicast{received: make(chan packet), on: on, closed: make(chan struct{})}
	var failure error
	for _, group := range mdnsGroups {
		s, err := openGroupSocket(group, &on.Interface)
		if err != nil {
			failure = cmp.Or(failure, err)
			continue
		}
		m.sockets = append(m.sockets, s)
		m.readers.Go(func() { m.read(s) })
	}
	if len(m.sockets) == 0 {
		return nil, fmt.Errorf("listen: %w", failure)
	}
	return m, nil
}

func (m *multicast) read(s *groupSocket) {
	data := make([]byte, maxPacket)
	for {
		n, e, err := s.read(data)
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil {
			time.Sleep(readPause)
			continue
		}
		p, isLocal := m.on.admit(e)
		if !isLocal {
			continue
		}
		p.Msg = new(dns.Msg)
		if p.Msg.Unpack(data[:n]) != nil {
			continue
		}
		select {
		case m.received <- p:
		case <-m.closed:
			return
		}
	}
}

// send multicasts a message. It succeeds if either IP version does.
func (m *multicast) send(msg *dns.Msg) error {
	data, err := msg.Pack()
	if err != nil {
		return err
	}
	var results []error
	for _, s := range m.sockets {
		results = append(results, s.write(data, netip.Addr{}, s.group))
	}
	if slices.Contains(results, nil) {
		return nil
	}
	return results[0]
}

// reply sends a message to the sender of a packet alone.
func (m *multicast) reply(msg *dns.Msg, to sender) error {
	data, err := msg.Pack()
	if err != nil {
		return err
	}
	i := slices.IndexFunc(m.sockets, func(s *groupSocket) bool { return s.group.Addr().Is4() == to.addr.Addr().Is4() })
	if i < 0 {
		return fmt.Errorf("no socket for %s", to.addr)
	}
	return m.sockets[i].write(data, to.asked, to.addr)
}

func (m *multicast) close() {
	close(m.closed)
	for _, s := range m.sockets {
		_ = s.conn.Close()
	}
	m.readers.Wait()
}
