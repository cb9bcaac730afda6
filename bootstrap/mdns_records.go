package bootstrap

import (
	"slices"
	"strings"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/miekg/dns"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"
)

const (
	mdnsPort    = 4001 // of the SRV record, which no peer reads: addresses are in TXT
	recordTTL   = 120  // seconds
	txtPrefix   = "dnsaddr="
	maxTXT      = 255 // bytes of one record
	maxRecords  = 16  // of one announcement that are read
	allServices = "_services._dns-sd._udp.local."
)

// service is the name of a chain's mDNS service, without the domain.
type service string

func (s service) domain() string { return strings.ToLower(string(s)) + ".local." }

func (s service) query() *dns.Msg {
	return &dns.Msg{Question: []dns.Question{{Name: s.domain(), Qtype: dns.TypePTR, Qclass: dns.ClassINET}}}
}

// isAskedFor reports whether a message is a query that an announcement answers.
func (s service) isAskedFor(msg *dns.Msg) bool {
	return !msg.Response && slices.ContainsFunc(msg.Question, func(q dns.Question) bool {
		name := strings.ToLower(q.Name)
		return name == allServices || strings.HasSuffix(name, s.domain())
	})
}

// announcement says that a peer is on the LAN, or that it is leaving.
type announcement struct {
	peer.AddrInfo
	instance string
	leaving  bool
}

// encode returns the records of libp2p's mDNS service for an announcement with at least one address.
func (s service) encode(a announcement) *dns.Msg {
	ttl := uint32(recordTTL)
	if a.leaving {
		ttl = 0
	}
	header := func(name string, kind uint16) dns.RR_Header {
		return dns.RR_Header{Name: name, Rrtype: kind, Class: dns.ClassINET, Ttl: ttl}
	}
	instance, machine := a.instance+"."+s.domain(), a.instance+".local."
	txt := &dns.TXT{Hdr: header(instance, dns.TypeTXT)}
	for _, addr := range a.Addrs {
		if text := txtPrefix + addr.String() + "/p2p/" + a.ID.String(); len(text) <= maxTXT {
			txt.Txt = append(txt.Txt, text)
		}
	}
	ip, _ := manet.ToIP(a.Addrs[0]) // The addresses are those of interfaces.
	var address dns.RR = &dns.A{Hdr: header(machine, dns.TypeA), A: ip}
	if ip.To4() == nil {
		address = &dns.AAAA{Hdr: header(machine, dns.TypeAAAA), AAAA: ip}
	}
	msg := &dns.Msg{
		MsgHdr:   dns.MsgHdr{Response: true, Authoritative: true},
		Compress: true,
		Answer:   []dns.RR{&dns.PTR{Hdr: header(s.domain(), dns.TypePTR), Ptr: instance}},
		Extra:    []dns.RR{&dns.SRV{Hdr: header(instance, dns.TypeSRV), Port: mdnsPort, Target: machine}, txt, address},
	}
	if !a.leaving {
		msg.Answer = append(msg.Answer, &dns.PTR{Hdr: header(allServices, dns.TypePTR), Ptr: s.domain()})
	}
	return msg
}

// decode returns the announcements of this service in a message.
func (s service) decode(msg *dns.Msg) (found []announcement) {
	if !msg.Response {
		return nil
	}
	for _, record := range slices.Concat(msg.Answer, msg.Extra) {
		txt, isTXT := record.(*dns.TXT)
		instance, ours := strings.CutSuffix(strings.ToLower(record.Header().Name), "."+s.domain())
		if !isTXT || !ours {
			continue
		}
		for _, info := range peersOf(txt.Txt) {
			found = append(found, announcement{AddrInfo: info, instance: instance, leaving: txt.Hdr.Ttl == 0})
		}
	}
	return found
}

// peersOf reads the records of an announcement and skips what it does not understand.
// Loopback addresses count only if there is no other, because on another machine they lead
// elsewhere.
func peersOf(records []string) (peers []peer.AddrInfo) {
	byID := map[peer.ID][]ma.Multiaddr{}
	for _, record := range records[:min(len(records), maxRecords)] {
		text, ours := strings.CutPrefix(record, txtPrefix)
		full, err := ma.NewMultiaddr(text)
		if !ours || err != nil {
			continue
		}
		if addr, id := peer.SplitAddr(full); id != "" && usable(addr) {
			byID[id] = append(byID[id], addr)
		}
	}
	for id, addrs := range byID {
		if outside := ma.FilterAddrs(addrs, func(a ma.Multiaddr) bool { return !manet.IsIPLoopback(a) }); len(outside) > 0 {
			addrs = outside
		}
		peers = append(peers, peer.AddrInfo{ID: id, Addrs: addrs})
	}
	return peers
}
