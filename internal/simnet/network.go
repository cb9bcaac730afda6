// Package simnet simulates machines, links and partitions. It has a libp2p transport over them, and
// miners with a given hash power. Time is that of package time: real, or virtual in a synctest bubble.
package simnet

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"sync"
	"time"
)

// Region is the location of a machine, as an index into a table of latencies.
type Region int

// Latencies contains the one-way latency between each two regions, and within each region.
type Latencies [][]time.Duration

// FiveRegions returns latencies for Europe, eastern and western North America, eastern Asia
// and Oceania. They are 5 ms within a region and up to 130 ms between two.
func FiveRegions() Latencies {
	const ms = time.Millisecond
	return Latencies{
		{5 * ms, 40 * ms, 70 * ms, 110 * ms, 130 * ms},
		{40 * ms, 5 * ms, 30 * ms, 85 * ms, 100 * ms},
		{70 * ms, 30 * ms, 5 * ms, 55 * ms, 75 * ms},
		{110 * ms, 85 * ms, 55 * ms, 5 * ms, 60 * ms},
		{130 * ms, 100 * ms, 75 * ms, 60 * ms, 5 * ms},
	}
}

// OneLAN returns a single region with a latency of half a millisecond.
func OneLAN() Latencies { return Latencies{{500 * time.Microsecond}} }

// Bandwidth is the bandwidth of a machine's link in bits per second.
type Bandwidth struct{ Up, Down float64 }

// Network is a set of machines, the links between them, and partitions. It is safe for
// concurrent use.
type Network struct {
	latencies Latencies
	epoch     time.Time

	mu       sync.Mutex
	rng      *rand.Rand              // guarded by mu
	loss     float64                 // share of TCP segments lost; guarded by mu
	machines map[netip.Addr]*Machine // guarded by mu
}

// NewNetwork returns an empty network. The seed decides which segments are lost.
func NewNetwork(latencies Latencies, seed uint64) *Network {
	return &Network{
		latencies: latencies,
		epoch:     time.Now(),
		rng:       rand.New(rand.NewPCG(seed, 1)),
		machines:  map[netip.Addr]*Machine{},
	}
}

// Machine is a computer on the network: an address, a region and a link.
type Machine struct {
	net    *Network
	addr   netip.Addr
	region Region

	// All guarded by net.mu.
	up        uplink
	down      downlink
	group     int // of the partition; machines reach only those of their own group
	off       bool
	delay     time.Duration        // that its line adds to each round trip
	port      uint16               // of the last dialled connection
	conns     map[*conn]struct{}   // open connections
	listeners map[uint16]*listener // by port
}

// AddMachine adds a machine. Its address in 10.0.0.0/8 contains its region and number.
func (n *Network) AddMachine(region Region, b Bandwidth) (*Machine, error) {
	if int(region) >= len(n.latencies) || region < 0 {
		return nil, fmt.Errorf("region %d: want one of %d", region, len(n.latencies))
	}
	if b.Up <= 0 || b.Down <= 0 {
		return nil, fmt.Errorf("bandwidth: want more than 0, got %+v", b)
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	number := len(n.machines) + 1
	m := &Machine{
		net: n, region: region, port: firstPort, conns: map[*conn]struct{}{}, listeners: map[uint16]*listener{},
		addr: netip.AddrFrom4([4]byte{10, byte(region), byte(number >> 8), byte(number)}),
		up:   uplink{perSecond: b.Up / 8},
		down: downlink{perSecond: b.Down / 8, epoch: n.epoch},
	}
	n.machines[m.addr] = m
	return m, nil
}

// Addr returns the machine's address.
func (m *Machine) Addr() netip.Addr {
	m.net.mu.Lock()
	defer m.net.mu.Unlock()
	return m.addr
}

// SetAddr moves the machine to an IPv4 address that no other machine has. Its connections fail at
// its own end, and all that the other ends send over them is lost.
func (m *Machine) SetAddr(addr netip.Addr) {
	m.net.mu.Lock()
	defer m.net.mu.Unlock()
	delete(m.net.machines, m.addr)
	m.addr, m.net.machines[addr] = addr, m
	for c := range m.conns {
		c.reset(time.Now())
	}
}

// SetBandwidth changes the bandwidth of the machine's link, which stays more than 0.
func (m *Machine) SetBandwidth(b Bandwidth) {
	m.net.mu.Lock()
	defer m.net.mu.Unlock()
	m.up.perSecond, m.down.perSecond = b.Up/8, b.Down/8
}

// Sent returns how many bytes the machine has sent, headers included.
func (m *Machine) Sent() uint64 {
	m.net.mu.Lock()
	defer m.net.mu.Unlock()
	return m.up.bytes
}

// Received returns how many bytes were sent to the machine, headers included.
func (m *Machine) Received() uint64 {
	m.net.mu.Lock()
	defer m.net.mu.Unlock()
	return m.down.bytes
}

// SetDelay sets what the machine's line adds to each round trip, also on open connections.
func (m *Machine) SetDelay(delay time.Duration) {
	m.net.mu.Lock()
	defer m.net.mu.Unlock()
	m.delay = delay
	for c := range m.conns {
		c.out.latency = m.net.latency(m, c.remote.machine)
		c.remote.out.latency = m.net.latency(c.remote.machine, m)
	}
}

// ForgetConnections drops all further packets of the machine's open connections, and tells neither end. New ones work.
func (m *Machine) ForgetConnections() {
	m.net.mu.Lock()
	defer m.net.mu.Unlock()
	for c := range m.conns {
		c.forgotten = true
		c.remote.forgotten = true
	}
}

// SetLoss sets the share of segments that are lost on every path, from 0 to 1.
func (n *Network) SetLoss(share float64) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.loss = share
}

// Partition separates groups of machines. Machines in no group form another one. Between
// groups, packets are lost, TCP sends them again, and dials fail. Without groups, all
// machines are connected again.
func (n *Network) Partition(groups ...[]*Machine) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, m := range n.machines {
		m.group = 0
	}
	for i, group := range groups {
		for _, m := range group {
			m.group = i + 1
		}
	}
}

// PowerOff stops a machine without notice to its peers. The machine does not answer until
// PowerOn.
func (m *Machine) PowerOff() {
	m.net.mu.Lock()
	defer m.net.mu.Unlock()
	m.off = true
	clear(m.listeners)
	for c := range m.conns {
		c.closeLocked()
	}
}

// PowerOn starts a machine again. It resets connections from before PowerOff.
func (m *Machine) PowerOn() {
	m.net.mu.Lock()
	defer m.net.mu.Unlock()
	m.off = false
}

// ResetConnections resets every connection of a machine at both ends, like a router that
// has lost its state.
func (m *Machine) ResetConnections() {
	m.net.mu.Lock()
	defer m.net.mu.Unlock()
	for c := range m.conns {
		c.reset(time.Now())
		c.remote.reset(time.Now())
	}
}

// latency returns the one-way latency between two machines. The caller holds mu.
func (n *Network) latency(a, b *Machine) time.Duration {
	return n.latencies[a.region][b.region] + (a.delay+b.delay)/2
}

// connected reports whether packets pass between two machines. The caller holds mu.
func connected(a, b *Machine) bool { return !a.off && !b.off && a.group == b.group }

// losesSegment randomly decides whether one of the segments for this number of bytes is lost.
// The caller holds mu.
func (n *Network) losesSegment(bytes int) bool {
	for ; n.loss > 0 && bytes > 0; bytes -= segmentBytes {
		if n.rng.Float64() < n.loss {
			return true
		}
	}
	return false
}

const (
	segmentBytes = 1460                 // payload of a TCP segment
	headerBytes  = 40                   // IP and TCP headers of a segment
	slot         = 2 * time.Millisecond // resolution of a downlink's schedule
)

// wireBytes returns the size of payload on the wire, including headers.
func wireBytes(payload int) int {
	return payload + headerBytes*((payload+segmentBytes-1)/segmentBytes)
}

// uplink sends bytes one after the other. The network's lock guards it.
type uplink struct {
	perSecond float64 // bytes
	free      time.Time
	bytes     uint64
}

// send schedules bytes and returns when the last of them has left.
func (u *uplink) send(now time.Time, bytes int) time.Time {
	u.bytes += uint64(bytes)
	if u.free.Before(now) {
		u.free = now
	}
	u.free = u.free.Add(time.Duration(float64(bytes) / u.perSecond * float64(time.Second)))
	return u.free
}

// downlink receives bytes. Latencies differ, so bytes may arrive in another order than they
// were scheduled. Therefore downlink records the used capacity of each time slot, and fills
// the first free slots after an arrival. The network's lock guards it.
type downlink struct {
	perSecond float64 // bytes
	bytes     uint64
	epoch     time.Time
	first     int64     // number of the slot used[0], counted from epoch
	used      []float64 // bytes per slot
}

// receive schedules bytes whose last one reaches the link at arrival, and returns when it has
// passed the link. In real time, calls may come out of order: the past is full then.
func (d *downlink) receive(now, arrival time.Time, bytes int) time.Time {
	d.bytes += uint64(bytes)
	d.removeBefore(int64(now.Sub(d.epoch) / slot))
	capacity := d.perSecond * slot.Seconds()
	at, left := max(d.first, int64(arrival.Sub(d.epoch)/slot)), float64(bytes)
	for ; ; at++ {
		i := at - d.first
		for int64(len(d.used)) <= i {
			d.used = append(d.used, 0)
		}
		part := min(capacity-d.used[i], left)
		d.used[i] += part
		if left -= part; left > 0 {
			continue
		}
		passed := d.epoch.Add(time.Duration(at)*slot + time.Duration(d.used[i]/capacity*float64(slot)))
		if passed.Before(arrival) {
			return arrival
		}
		return passed
	}
}

// removeBefore removes all slots before this number.
func (d *downlink) removeBefore(number int64) {
	if past := number - d.first; past > 0 {
		d.used = append(d.used[:0], d.used[min(past, int64(len(d.used))):]...)
		d.first = number
	}
}
