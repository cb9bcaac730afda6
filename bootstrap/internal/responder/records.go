package responder

import (
	"slices"
	"strings"

	"github.com/miekg/dns"
)

const (
	// TTL is the number of seconds for which others may cache a record.
	TTL = 120

	legacyTTL   = 10   // seconds, for resolvers that never see a goodbye (§6.7)
	srvPort     = 4001 // No peer reads it, because the addresses are in the TXT record.
	allServices = "_services._dns-sd._udp.local."

	// The top bit of a class asks for a unicast response in a question (§5.4), and says in a record that
	// no other machine has records of that name (§10.2).
	unicastBit    = 1 << 15
	cacheFlushBit = 1 << 15
)

// Instance describes what a responder announces.
type Instance struct {
	Service string   // such as "_lp2p-01234567._udp.local."
	Name    string   // a label that no other machine uses, which also serves as the host name
	Text    []string // of at most 255 bytes each
	IPs     [][]byte // of 4 or 16 bytes each
}

// Query returns the question for all instances of a service.
func Query(service string) *dns.Msg {
	return &dns.Msg{Question: []dns.Question{{Name: service, Qtype: dns.TypePTR, Qclass: dns.ClassINET}}}
}

// IsResponse reports whether a message is a response that mDNS allows (§18.3, §18.11).
func IsResponse(msg *dns.Msg) bool { return msg.Response && isStandard(msg) }

func isStandard(msg *dns.Msg) bool {
	return msg.Opcode == dns.OpcodeQuery && msg.Rcode == dns.RcodeSuccess
}

// zone holds the records of an instance, as libp2p's mDNS specification lays them out.
type zone struct {
	listing   dns.RR   // names the service among all services (RFC 6763 §9)
	pointer   dns.RR   // names the instance among those of the service
	details   []dns.RR // SRV and TXT
	addresses []dns.RR // A and AAAA
	denials   []dns.RR // NSEC, which says that a name has no other types of record (§6.1)
}

func newZone(i Instance) zone {
	header := func(name string, kind uint16) dns.RR_Header {
		return dns.RR_Header{Name: name, Rrtype: kind, Class: dns.ClassINET, Ttl: TTL}
	}
	instance := i.Name + "." + i.Service
	host := i.Name + ".local."
	z := zone{
		listing: &dns.PTR{Hdr: header(allServices, dns.TypePTR), Ptr: i.Service},
		pointer: &dns.PTR{Hdr: header(i.Service, dns.TypePTR), Ptr: instance},
		details: []dns.RR{
			&dns.SRV{Hdr: header(instance, dns.TypeSRV), Port: srvPort, Target: host},
			&dns.TXT{Hdr: header(instance, dns.TypeTXT), Txt: i.Text},
		},
	}
	for _, ip := range i.IPs {
		if len(ip) == 4 {
			z.addresses = append(z.addresses, &dns.A{Hdr: header(host, dns.TypeA), A: ip})
		} else {
			z.addresses = append(z.addresses, &dns.AAAA{Hdr: header(host, dns.TypeAAAA), AAAA: ip})
		}
	}
	z.denials = []dns.RR{
		&dns.NSEC{Hdr: header(instance, dns.TypeNSEC), NextDomain: instance, TypeBitMap: typesOf(z.details)},
		&dns.NSEC{Hdr: header(host, dns.TypeNSEC), NextDomain: host, TypeBitMap: typesOf(z.addresses)},
	}
	return z
}

func typesOf(records []dns.RR) (types []uint16) {
	for _, r := range records {
		types = append(types, r.Header().Rrtype)
	}
	slices.Sort(types)
	return slices.Compact(types)
}

// own returns the records that no other instance has, apart from the denials.
func (z zone) own() []dns.RR { return slices.Concat([]dns.RR{z.pointer}, z.details, z.addresses) }

// answers returns the records that answer a question.
func (z zone) answers(q dns.Question) []dns.RR {
	if class := q.Qclass &^ unicastBit; class != dns.ClassINET && class != dns.ClassANY {
		return nil
	}
	hasOtherName := func(r dns.RR) bool { return !strings.EqualFold(r.Header().Name, q.Name) }
	found := slices.DeleteFunc(append(z.own(), z.listing), func(r dns.RR) bool {
		return hasOtherName(r) || q.Qtype != dns.TypeANY && q.Qtype != r.Header().Rrtype
	})
	if len(found) == 0 {
		return slices.DeleteFunc(slices.Clone(z.denials), hasOtherName)
	}
	return found
}

// additionals returns the records that an asker will need after some answers (RFC 6763 §12). SRV never
// travels without TXT, because go-libp2p would cache an instance without addresses.
func (z zone) additionals(answers []dns.RR) []dns.RR {
	isAnswer := func(r dns.RR) bool { return slices.Contains(answers, r) }
	switch {
	case isAnswer(z.pointer), slices.ContainsFunc(z.details, isAnswer):
		return slices.DeleteFunc(slices.Concat(z.details, z.addresses), isAnswer)
	case slices.ContainsFunc(z.addresses, isAnswer):
		return slices.DeleteFunc(slices.Clone(z.addresses), isAnswer)
	}
	return nil
}

// response returns a message with some answers and their additional records. Only a record with the
// full TTL is for the caches of mDNS, and so has the cache-flush bit.
func (z zone) response(answers []dns.RR, ttl uint32) *dns.Msg {
	stamp := func(records []dns.RR) (copies []dns.RR) {
		for _, r := range records {
			c := dns.Copy(r)
			c.Header().Ttl = ttl
			if ttl == TTL && !isShared(r) {
				c.Header().Class |= cacheFlushBit
			}
			copies = append(copies, c)
		}
		return copies
	}
	return &dns.Msg{
		Response:      true,
		Authoritative: true,
		Compress:      true,
		Answer:        stamp(answers),
		Extra:         stamp(z.additionals(answers)),
	}
}

// legacyResponse returns the reply of a conventional DNS server to a query (§6.7).
func (z zone) legacyResponse(query *dns.Msg, answers []dns.RR) *dns.Msg {
	msg := z.response(answers, legacyTTL)
	msg.Id = query.Id
	msg.Question = query.Question
	size := dns.MinMsgSize
	if options := query.IsEdns0(); options != nil {
		size = int(options.UDPSize())
	}
	msg.Truncate(size)
	msg.Truncated = len(msg.Answer) < len(answers) // Missing additional records do not count (RFC 2181 §9).
	return msg
}

// isShared reports whether other machines may have records of the same name and type.
func isShared(r dns.RR) bool { return r.Header().Rrtype == dns.TypePTR }

// includes reports whether received records include one of ours, with at least this TTL.
func includes(received []dns.RR, ours dns.RR, ttl uint32) bool {
	return slices.ContainsFunc(received, func(r dns.RR) bool {
		if r.Header().Rrtype != ours.Header().Rrtype || r.Header().Ttl < ttl {
			return false
		}
		plain := dns.Copy(r)
		plain.Header().Class &^= cacheFlushBit
		return dns.IsDuplicate(plain, ours)
	})
}

// withoutKnown removes the answers that a query lists with at least half of their TTL (§7.1).
func withoutKnown(answers []dns.RR, query *dns.Msg) []dns.RR {
	return slices.DeleteFunc(answers, func(r dns.RR) bool { return includes(query.Answer, r, TTL/2) })
}
