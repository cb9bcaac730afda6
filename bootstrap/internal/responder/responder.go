// Package responder decides what an mDNS service sends on one link, and when. It is a pure state
// machine: its caller owns the sockets, the clock and the randomness. Section numbers refer to RFC 6762,
// and docs/protocol.md lists the deviations.
package responder

import (
	"slices"
	"strings"
	"time"

	"github.com/miekg/dns"
)

const (
	// QueryInterval is the longest time for which nobody on a link asks for the service. All nodes answer
	// by multicast, so one query serves the whole link, and the traffic grows only with the number of nodes.
	QueryInterval = 45 * time.Second
	// BeaconInterval is the longest time for which no node on a link announces itself. When two parts of a LAN are
	// joined, one announcement is enough for their nodes to meet, so a single node sends it unasked.
	BeaconInterval = 10 * time.Second
	// FirstQueries is the number of queries at the start, when a new link often loses packets.
	FirstQueries = 3

	shortestDelay  = 20 * time.Millisecond  // of an answer that others may give too (§6)
	truncatedDelay = 400 * time.Millisecond // of an answer while more known answers may follow (§7.2)
	delaySpread    = 100 * time.Millisecond // is added at random to both
	multicastPause = time.Second            // between two multicasts of a record (§6)
	copyWindow     = 250 * time.Millisecond // in which a question arrives over both IP versions
	recently       = TTL * time.Second / 4  // A record that was multicast since then may be sent by unicast (§5.4).

	maxHeld    = 64 // replies that wait for one asker each
	maxUnicast = 32 // replies in a second
)

// Received is a message from the link. Addr identifies its sender.
type Received[Addr comparable] struct {
	Msg        *dns.Msg
	From       Addr
	IPv6       bool
	Legacy     bool // It comes from another port than 5353.
	Direct     bool // It was sent to this machine alone.
	SameSubnet bool // A unicast reply to it would stay on the link.
}

// Packet is a message to send.
type Packet[Addr comparable] struct {
	Msg       *dns.Msg
	Unicast   bool
	To        Addr // if Unicast is set
	Announces bool // It is a multicast with all records of the instance.
}

// Responder announces an instance, answers questions about it, and asks for the other instances of its
// service. It is not safe for concurrent use.
type Responder[Addr comparable] struct {
	zone   zone
	random func(limit time.Duration) time.Duration

	// The listing never shares a packet with the instance's records, because js-libp2p reads only the
	// last PTR record of a response.
	listing, instance multicastQueue
	held              []heldReply[Addr]
	unpaired          map[dns.RR]arrival // the last question for each record, until its copy arrives

	queries    int
	nextQuery  time.Time
	nextBeacon time.Time

	unicasts      int // since unicastsSince
	unicastsSince time.Time
}

// multicastQueue holds records that are multicast together, at most once in each multicastPause.
type multicastQueue struct {
	records []dns.RR
	due     map[dns.RR]time.Time
	sent    time.Time
}

// heldReply is a reply that belongs to one asker, because it goes there by unicast, or because that
// asker may still list its records as known.
type heldReply[Addr comparable] struct {
	asker   Addr
	query   *dns.Msg
	answers []dns.RR
	due     time.Time
	unicast bool
	legacy  bool
}

type arrival struct {
	at   time.Time
	ipv6 bool
}

// New returns a responder that starts at now. random returns a duration below its limit.
func New[Addr comparable](i Instance, now time.Time, random func(limit time.Duration) time.Duration) *Responder[Addr] {
	z := newZone(i)
	r := &Responder[Addr]{
		zone:     z,
		random:   random,
		listing:  multicastQueue{records: []dns.RR{z.listing}, due: map[dns.RR]time.Time{}},
		instance: multicastQueue{records: slices.Concat(z.own(), z.denials), due: map[dns.RR]time.Time{}},
		unpaired: map[dns.RR]arrival{},
	}
	r.nextQuery = r.after(now, shortestDelay)
	r.postponeBeacon(now)
	return r
}

// Receive takes a message from the link, including the responder's own. It may bring Next forward.
func (r *Responder[Addr]) Receive(in Received[Addr], now time.Time) {
	switch {
	case !isStandard(in.Msg):
	case !in.Msg.Response:
		r.updateHeld(in, now)
		r.answer(in, now)
		if r.queries >= FirstQueries && r.replacesQuery(in) {
			r.postponeQuery(now)
		}
	case in.Legacy, in.Direct: // The rest of the link has not heard this response.
	case slices.ContainsFunc(in.Msg.Answer, r.announcesInstance):
		r.postponeBeacon(now)
	case includes(in.Msg.Answer, r.zone.listing, TTL):
		// Another node of the service has given the same answer (§7.4).
		clear(r.listing.due)
		r.listing.sent = now
	}
}

// updateHeld applies the known answers with which an asker continues a truncated query (§7.2).
func (r *Responder[Addr]) updateHeld(in Received[Addr], now time.Time) {
	if len(in.Msg.Question) > 0 {
		return
	}
	for i := range r.held {
		h := &r.held[i]
		if h.asker != in.From || !h.query.Truncated {
			continue
		}
		h.answers = withoutKnown(h.answers, in.Msg)
		if in.Msg.Truncated {
			h.due = r.after(now, truncatedDelay)
		}
	}
}

// answer schedules the answers to a query.
func (r *Responder[Addr]) answer(in Received[Addr], now time.Time) {
	var multicast, unicast []dns.RR
	for _, q := range in.Msg.Question {
		prefersUnicast := in.Direct || q.Qclass&unicastBit != 0
		for _, record := range r.zone.answers(q) {
			isCached := now.Sub(r.queueOf(record).sent) < recently
			list := &multicast
			if in.SameSubnet && (in.Legacy || prefersUnicast && isCached) {
				list = &unicast
			}
			if !slices.Contains(*list, record) {
				*list = append(*list, record)
			}
		}
	}
	multicast = withoutKnown(multicast, in.Msg)
	unicast = withoutKnown(unicast, in.Msg)
	due := r.answerTime(in, slices.Concat(multicast, unicast), now)

	if len(unicast) > 0 && len(r.held) < maxHeld && r.allowUnicast(now) {
		r.held = append(r.held, heldReply[Addr]{asker: in.From, query: in.Msg, answers: unicast, due: due, unicast: true, legacy: in.Legacy})
	} else if !in.Legacy {
		multicast = append(multicast, unicast...)
	}
	if len(multicast) > 0 && in.Msg.Truncated && len(r.held) < maxHeld {
		r.held = append(r.held, heldReply[Addr]{asker: in.From, query: in.Msg, answers: multicast, due: due})
		return
	}
	for _, record := range multicast {
		if !r.pairUp(record, arrival{now, in.IPv6}) {
			r.schedule(record, due)
		}
	}
}

// answerTime delays a response if other machines may respond to the same query (§6, §6.3).
func (r *Responder[Addr]) answerTime(in Received[Addr], answers []dns.RR, now time.Time) time.Time {
	switch {
	case in.Legacy && in.Direct:
		return now
	case in.Msg.Truncated:
		return r.after(now, truncatedDelay)
	case len(in.Msg.Question) > 1, slices.ContainsFunc(answers, isShared):
		return r.after(now, shortestDelay)
	}
	return now
}

// pairUp notes a question for a record, and reports whether it is the copy of one that has just
// arrived over the other IP version. Every multicast goes out over both.
func (r *Responder[Addr]) pairUp(record dns.RR, next arrival) bool {
	last := r.unpaired[record]
	if last.ipv6 != next.ipv6 && next.at.Sub(last.at) < copyWindow {
		delete(r.unpaired, record)
		return true
	}
	r.unpaired[record] = next
	return false
}

// allowUnicast counts a unicast reply, unless there have been too many.
func (r *Responder[Addr]) allowUnicast(now time.Time) bool {
	if now.Sub(r.unicastsSince) >= time.Second {
		r.unicastsSince = now
		r.unicasts = 0
	}
	r.unicasts++
	return r.unicasts <= maxUnicast
}

// replacesQuery reports whether a query makes all instances answer by multicast, as our own would (§7.3).
func (r *Responder[Addr]) replacesQuery(in Received[Addr]) bool {
	if in.Legacy || in.Direct || in.Msg.Truncated {
		return false
	}
	service := r.zone.pointer.Header().Name
	asksAll := func(q dns.Question) bool {
		return strings.EqualFold(q.Name, service) && q.Qtype == dns.TypePTR && q.Qclass == dns.ClassINET
	}
	isInstance := func(known dns.RR) bool { return strings.EqualFold(known.Header().Name, service) }
	return slices.ContainsFunc(in.Msg.Question, asksAll) && !slices.ContainsFunc(in.Msg.Answer, isInstance)
}

func (r *Responder[Addr]) postponeQuery(now time.Time) {
	r.nextQuery = now.Add(QueryInterval - r.random(QueryInterval/5))
}

// announcesInstance reports whether a record says that any instance of the service is there.
func (r *Responder[Addr]) announcesInstance(record dns.RR) bool {
	h := record.Header()
	return h.Rrtype == dns.TypePTR && h.Ttl > 0 && strings.EqualFold(h.Name, r.zone.pointer.Header().Name)
}

func (r *Responder[Addr]) postponeBeacon(now time.Time) {
	r.nextBeacon = now.Add(BeaconInterval - r.random(BeaconInterval/5))
}

// after returns a random time that is at least delay away.
func (r *Responder[Addr]) after(now time.Time, delay time.Duration) time.Time {
	return now.Add(delay + r.random(delaySpread))
}

func (r *Responder[Addr]) queueOf(record dns.RR) *multicastQueue {
	if record == r.zone.listing {
		return &r.listing
	}
	return &r.instance
}

// schedule multicasts a record at due, unless it is already due before that.
func (r *Responder[Addr]) schedule(record dns.RR, due time.Time) {
	q := r.queueOf(record)
	if before, waits := q.due[record]; !waits || due.Before(before) {
		q.due[record] = due
	}
}

// Next returns when Due has to be called.
func (r *Responder[Addr]) Next() time.Time {
	times := []time.Time{r.nextQuery, r.nextBeacon}
	for _, h := range r.held {
		times = append(times, h.due)
	}
	for _, q := range []*multicastQueue{&r.listing, &r.instance} {
		for _, due := range q.due {
			times = append(times, q.earliest(due))
		}
	}
	return slices.MinFunc(times, time.Time.Compare)
}

// earliest returns when a record that is due may be multicast.
func (q *multicastQueue) earliest(due time.Time) time.Time {
	if allowed := q.sent.Add(multicastPause); allowed.After(due) {
		return allowed
	}
	return due
}

// Due returns the packets to send now.
func (r *Responder[Addr]) Due(now time.Time) []Packet[Addr] {
	if !now.Before(r.nextBeacon) {
		r.postponeBeacon(now)
		r.schedule(r.zone.pointer, now)
	}
	return slices.Concat(r.dueQuery(now), r.dueHeld(now), r.dueMulticast(&r.listing, now), r.dueMulticast(&r.instance, now))
}

// dueQuery asks for the service. The responder answers its own question like any other, and that
// answer is its announcement.
func (r *Responder[Addr]) dueQuery(now time.Time) []Packet[Addr] {
	if now.Before(r.nextQuery) {
		return nil
	}
	r.queries++
	if r.queries < FirstQueries {
		r.nextQuery = now.Add(time.Second << (r.queries - 1)) // §5.2
	} else {
		r.postponeQuery(now)
	}
	r.schedule(r.zone.pointer, r.after(now, shortestDelay))
	return []Packet[Addr]{{Msg: Query(r.zone.pointer.Header().Name)}}
}

// dueHeld returns the unicast replies that are due, and hands the other ones to the multicast queues.
func (r *Responder[Addr]) dueHeld(now time.Time) (packets []Packet[Addr]) {
	for _, h := range r.held {
		switch {
		case h.due.After(now), len(h.answers) == 0:
		case h.legacy:
			packets = append(packets, Packet[Addr]{Msg: r.zone.legacyResponse(h.query, h.answers), Unicast: true, To: h.asker})
		case h.unicast:
			msg := r.zone.response(h.answers, TTL)
			msg.Id = h.query.Id // §18.1
			packets = append(packets, Packet[Addr]{Msg: msg, Unicast: true, To: h.asker})
		default:
			for _, record := range h.answers {
				r.schedule(record, now)
			}
		}
	}
	r.held = slices.DeleteFunc(r.held, func(h heldReply[Addr]) bool { return !h.due.After(now) })
	return packets
}

func (r *Responder[Addr]) dueMulticast(q *multicastQueue, now time.Time) []Packet[Addr] {
	var answers []dns.RR
	for _, record := range q.records {
		if due, waits := q.due[record]; waits && !q.earliest(due).After(now) {
			answers = append(answers, record)
		}
	}
	if len(answers) == 0 {
		return nil
	}
	for _, record := range slices.Concat(answers, r.zone.additionals(answers)) {
		delete(q.due, record)
	}
	q.sent = now
	return []Packet[Addr]{{Msg: r.zone.response(answers, TTL), Announces: answers[0] == r.zone.pointer}}
}

// Goodbye returns the message that withdraws the instance (§10.1). The listing is not withdrawn,
// because other nodes of the service share it.
func (r *Responder[Addr]) Goodbye() *dns.Msg { return r.zone.response(r.zone.own(), 0) }
