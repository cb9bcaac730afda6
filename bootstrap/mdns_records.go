package bootstrap

import (
	"slices"
	"strings"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/miekg/dns"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/lp2pnode/lp2pnode/bootstrap/internal/responder"
)

const (
	txtPrefix  = "dnsaddr="
	maxTXT     = 255 // bytes of one record
	maxRecords = 16  // of one announcement that are read
)

// service is the name of a chain's mDNS service, without the domain.
type service string

func (s service) domain() string { return strings.ToLower(string(s)) + ".local." }

// announcement says that a peer is on the LAN, or that it is leaving.
type announcement struct {
	peer.AddrInfo
	instance string
	leaving  bool
}

// instance describes a peer with at least one address as libp2p's mDNS service does.
func (s service) instance(name string, info peer.AddrInfo) responder.Instance {
	i := responder.Instance{Service: s.domain(), Name: name}
	var hosts []ma.Multiaddr
	for _, addr := range info.Addrs {
		if text := txtPrefix + addr.String() + "/p2p/" + info.ID.String(); len(text) <= maxTXT {
			i.Text = append(i.Text, text)
		}
		hosts = append(hosts, addr[:1])
	}
	for _, host := range unique(hosts, len(hosts)) {
		i.IPs = append(i.IPs, host[0].RawValue()) // The addresses are those of interfaces.
	}
	return i
}

// decode returns the announcements of this service in a message from the local link.
func (s service) decode(p packet) (found []announcement) {
	if !responder.IsResponse(p.Msg) || p.Legacy { // RFC 6762 §6
		return nil
	}
	type subject struct {
		instance string
		leaving  bool
	}
	var subjects []subject
	texts := map[subject][]string{} // js-libp2p sends a record for each address
	for _, record := range slices.Concat(p.Msg.Answer, p.Msg.Extra) {
		txt, isTXT := record.(*dns.TXT)
		instance, ours := strings.CutSuffix(strings.ToLower(record.Header().Name), "."+s.domain())
		if !isTXT || !ours {
			continue
		}
		about := subject{instance, txt.Hdr.Ttl == 0}
		if _, seen := texts[about]; !seen {
			subjects = append(subjects, about)
		}
		texts[about] = append(texts[about], txt.Txt...)
	}
	for _, about := range subjects {
		for _, info := range peersOf(texts[about]) {
			if !p.fromThisMachine {
				info.Addrs = ma.FilterAddrs(info.Addrs, leadsOutside)
			}
			if len(info.Addrs) > 0 {
				found = append(found, announcement{AddrInfo: info, instance: about.instance, leaving: about.leaving})
			}
		}
	}
	return found
}

// leadsOutside reports whether an address cannot lead to the loopback interface, as any host name might.
func leadsOutside(a ma.Multiaddr) bool {
	if hasName(a) {
		return false
	}
	ip, err := manet.ToIP(a)
	return err == nil && (ip.IsGlobalUnicast() || ip.IsLinkLocalUnicast())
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
