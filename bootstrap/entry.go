package bootstrap

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"
	"unicode"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/p2p/net/swarm"
	ma "github.com/multiformats/go-multiaddr"
	madns "github.com/multiformats/go-multiaddr-dns"
	manet "github.com/multiformats/go-multiaddr/net"
)

const (
	defaultPort    = "9470"
	exampleEntries = "192.168.1.5, node.example.org:9470 or /ip4/192.168.1.5/tcp/9470/p2p/12D3KooW…"
	maxEntrySize   = 1024 // bytes
	maxTextSize    = 160  // bytes of foreign text in errors and logs
	maxResolved    = 32   // addresses of one entry
	maxDNSAddrs    = 4    // dnsaddr records that lead to each other
	maxHostLength  = 253

	repeatReport  = time.Hour   // between two warnings about an entry with the same fix
	nextReport    = time.Minute // between two others
	configuredTag = "lp2p-bootstrap"

	unreachableFix = "check the address, that the node there runs, and that no firewall blocks its port"
)

// Entry is an address given by the user at which a peer may be found.
type Entry struct {
	Text string       // as the user wrote it
	Addr ma.Multiaddr // without the final /p2p/<id>
	ID   peer.ID      // the expected peer; "" accepts any peer that answers
}

// ParseEntries reads addresses: a host name or IP address with or without a port,
// or a multiaddr. Each string may hold several, separated by commas. Blanks and
// repetitions are dropped.
func ParseEntries(texts []string) ([]Entry, error) {
	var entries []Entry
	for _, list := range texts {
		for text := range strings.SplitSeq(list, ",") {
			text = strings.TrimSpace(text)
			if text == "" || slices.ContainsFunc(entries, func(e Entry) bool { return e.Text == text }) {
				continue
			}
			entry, err := parseEntry(text)
			if err != nil {
				return nil, fmt.Errorf("bootstrap %w", fmt.Errorf("%q: %s; write for example %s", shorten(text), oneLine(err), exampleEntries))
			}
			entries = append(entries, entry)
		}
	}
	return entries, nil
}

func parseEntry(text string) (Entry, error) {
	full := text
	if len(text) > maxEntrySize {
		return Entry{}, fmt.Errorf("longer than %d bytes", maxEntrySize)
	}
	if !strings.HasPrefix(text, "/") {
		var err error
		if full, err = fromHostPort(text); err != nil {
			return Entry{}, err
		}
	}
	addr, err := ma.NewMultiaddr(full)
	if err != nil {
		return Entry{}, err
	}
	where, id := peer.SplitAddr(addr)
	if _, err := id.ExtractPublicKey(); id != "" && err != nil && !errors.Is(err, peer.ErrNoPublicKey) {
		return Entry{}, fmt.Errorf("%s is not a peer id", id)
	}
	if id == "" && relayed(where) {
		return Entry{}, errors.New("no peer id after /p2p-circuit")
	}
	return Entry{Text: text, Addr: where, ID: id}, checkAddr(where)
}

// wrongIP matches what is meant as an IP address: no host name ends with a number.
var wrongIP = regexp.MustCompile(`(^|\.)\d+$`)

var hostName = regexp.MustCompile(`^[\pL\d_]([\pL\d_.-]*[\pL\d_.])?$`)

// fromHostPort returns the multiaddr of HOST or HOST:PORT.
func fromHostPort(text string) (string, error) {
	host, port, err := net.SplitHostPort(text)
	if err != nil {
		host, port = strings.Trim(text, "[]"), defaultPort
	}
	ip, err := netip.ParseAddr(host)
	_, notID := peer.Decode(text)
	switch {
	case notID == nil:
		return "", errors.New("a peer id without an address")
	case err == nil && ip.Is4():
		return "/ip4/" + host + "/tcp/" + port, nil
	case err == nil:
		return "/ip6/" + host + "/tcp/" + port, nil
	case len(host) > maxHostLength || !hostName.MatchString(host) || wrongIP.MatchString(host):
		return "", errors.New("neither a host name, an IP address nor a multiaddr")
	}
	return "/dns/" + host + "/tcp/" + port, nil
}

// checkAddr rejects well-formed addresses that cannot be dialled.
func checkAddr(addr ma.Multiaddr) error {
	if len(addr) == 0 {
		return errors.New("no address before /p2p")
	}
	if strings.ContainsFunc(addr.String(), unicode.IsSpace) {
		return errors.New("a space in the address (put commas between several)")
	}
	switch first := addr[0]; first.Code() {
	case ma.P_DNSADDR:
		return nil // the records hold the rest
	case ma.P_DNS, ma.P_DNS4, ma.P_DNS6:
	case ma.P_IP4, ma.P_IP6:
		if ip, err := manet.ToIP(addr); err != nil || ip.IsUnspecified() || ip.IsMulticast() || manet.IsIP6LinkLocal(addr) {
			return fmt.Errorf("%s cannot be dialled", first.Value())
		}
	default:
		return fmt.Errorf("%s is not an address", first.String())
	}
	if len(addr) < 2 || !slices.Contains([]int{ma.P_TCP, ma.P_UDP}, addr[1].Code()) || addr[1].Value() == "0" {
		return errors.New("no port")
	}
	if addr[1].Code() == ma.P_UDP && len(addr) < 3 {
		return errors.New("no protocol after the UDP port, such as /quic-v1")
	}
	return nil
}

// FindPeers returns the peers to which the entry leads: those that it or its DNS
// records name, and those that answer at an address without a peer id. The error is
// nil if there is any. A nil resolver is the system's.
func (e Entry) FindPeers(ctx context.Context, h host.Host, resolver *madns.Resolver) ([]peer.AddrInfo, error) {
	addrs, err := e.resolve(ctx, cmp.Or(resolver, madns.DefaultResolver))
	if err != nil {
		return nil, err
	}
	var found []peer.AddrInfo
	var withoutID []ma.Multiaddr
	for _, full := range addrs {
		addr, id := peer.SplitAddr(full)
		if id = cmp.Or(id, e.ID); id == "" || id == h.ID() {
			withoutID = append(withoutID, addr)
		} else {
			found = append(found, peer.AddrInfo{ID: id, Addrs: []ma.Multiaddr{addr}})
		}
	}
	if len(withoutID) > 0 {
		var answers []peer.AddrInfo
		answers, err = identify(ctx, h, withoutID)
		found = append(found, answers...)
	}
	if len(found) > 0 {
		return found, nil
	}
	return nil, err
}

// resolve asks DNS for the entry's addresses. They may end in /p2p/<id>.
func (e Entry) resolve(ctx context.Context, resolver *madns.Resolver) ([]ma.Multiaddr, error) {
	names := []ma.Multiaddr{e.Addr}
	if e.Addr[0].Code() == ma.P_DNSADDR {
		var err error
		names, err = swarm.ResolverFromMaDNS{Resolver: resolver}.ResolveDNSAddr(ctx, e.ID, e.Addr, maxDNSAddrs, maxResolved)
		if err != nil {
			return nil, fmt.Errorf("resolve %s: %w", e.Addr[0].Value(), err)
		}
	}
	var found []ma.Multiaddr
	var errs []error
	for _, name := range names {
		if len(name) == 0 || name[0].Code() == ma.P_DNSADDR {
			continue // the records form a circle
		}
		addrs, err := resolver.Resolve(ctx, name)
		if err != nil {
			errs = append(errs, resolveError(name[0].Value(), err))
		} else if len(addrs) > 0 && needsName(name) {
			addrs = []ma.Multiaddr{name}
		}
		found = append(found, addrs...)
	}
	if len(found) == 0 {
		return nil, cmp.Or(errors.Join(errs...), resolveError(e.Addr[0].Value(), errors.New("no address")))
	}
	return found[:min(len(found), maxResolved)], nil
}

// resolveError explains why a name was not found. A static program cannot ask nss-mdns, as ping does.
func resolveError(name string, err error) error {
	if runtime.GOOS == "linux" && strings.HasSuffix(strings.ToLower(strings.TrimSuffix(name, ".")), ".local") {
		return fmt.Errorf("resolve %s (for .local names this program asks only DNS, unlike ping: use the IP address): %w", name, err)
	}
	return fmt.Errorf("resolve %s: %w", name, err)
}

// needsName reports whether the transport needs the host's name, as TLS does.
func needsName(addr ma.Multiaddr) bool {
	return slices.ContainsFunc(addr, func(c ma.Component) bool {
		code := c.Code()
		return code == ma.P_WS || code == ma.P_WSS || code == ma.P_TLS
	})
}

// entryState is an entry of the user and what was found there. It is due while none of
// its peers is connected.
type entryState struct {
	Entry
	peers      []peer.ID
	self       bool   // it leads to this node
	reported   string // the last reported fix; "" once a peer is connected
	reportedAt time.Time
	attempts
}

// setEntries replaces the entries and keeps the state of those that stay.
func (c *Connector) setEntries(entries []Entry, now time.Time) {
	var states []*entryState
	for _, e := range entries {
		i := slices.IndexFunc(c.entries, func(s *entryState) bool { return s.Text == e.Text })
		if i >= 0 {
			states = append(states, c.entries[i])
			continue
		}
		s := &entryState{Entry: e, self: e.ID == c.host.ID(), attempts: attempts{due: now}}
		if e.ID != "" && !s.self {
			s.peers = []peer.ID{e.ID}
		}
		states = append(states, s)
	}
	c.entries = states
	c.updateConfigured()
}

// updateConfigured marks the peers to which entries lead. They are dialled first and are
// never disconnected for others.
func (c *Connector) updateConfigured() {
	configured := map[peer.ID]bool{}
	hasEntries := false
	for _, e := range c.entries {
		hasEntries = hasEntries || !e.self
		for _, id := range e.peers {
			configured[id] = true
			c.book.add(id, true).configured = true
			c.host.ConnManager().Protect(id, configuredTag)
		}
	}
	for id, p := range c.book.peers {
		if p.configured && !configured[id] {
			p.configured = false
			c.host.ConnManager().Unprotect(id, configuredTag)
		}
	}
	c.hasEntries.Store(hasEntries)
	c.hasPeers.Store(hasEntries || c.book.hasHandshaked())
}

// startLookups starts all lookups that are due, and returns when the next one is (zero:
// none).
func (c *Connector) startLookups(ctx context.Context, workers *sync.WaitGroup, now time.Time) (next time.Time) {
	for _, e := range c.entries {
		switch {
		case !e.idle():
		case !e.due.After(now):
			e.running = true
			workers.Go(func() {
				lookup, cancel := context.WithTimeout(ctx, dialTimeout)
				defer cancel()
				found, err := e.FindPeers(lookup, c.host, c.cfg.Resolver)
				c.send(ctx, func(now time.Time) { c.handleLookup(e, found, err, now) })
			})
		case next.IsZero() || e.due.Before(next):
			next = e.due
		}
	}
	return next
}

// handleLookup records the peers that were found at an entry.
func (c *Connector) handleLookup(e *entryState, found []peer.AddrInfo, err error, now time.Time) {
	e.running = false
	e.fail(now, shortWait) // until one of the peers is connected
	if !slices.Contains(c.entries, e) {
		return // the user removed it meanwhile
	}
	var ids []peer.ID
	for _, info := range found {
		if info.ID == c.host.ID() {
			c.duplicates.suspect(info.Addrs)
		} else if !slices.Contains(ids, info.ID) {
			ids = append(ids, info.ID)
		}
	}
	if len(ids) > 0 {
		e.peers = ids
	}
	if e.self = len(found) > 0 && len(ids) == 0; e.self {
		c.log.Debug("a bootstrap entry leads to this node", "entry", e.Text)
		e.due = now.Add(longWait)
	}
	c.updateConfigured()
	for _, info := range found {
		if p := c.book.peers[info.ID]; p != nil && p.idle() {
			if e.ID == "" || !ma.Contains(p.Addrs, info.Addrs[0]) {
				p.due = now // it has just answered, or may be at a new address
			}
			p.addAddrs(info.Addrs)
		}
	}
	if err != nil {
		c.report(e, Reason(err), unreachableFix, now)
	}
}

// report logs a problem with an entry. It is silent for an hour if the user has to do the
// same as after the last one, else for a minute.
func (c *Connector) report(e *entryState, problem, fix string, now time.Time) {
	silence := nextReport
	if fix == e.reported {
		silence = repeatReport
	}
	if e.reported != "" && now.Sub(e.reportedAt) < silence {
		return
	}
	e.reported, e.reportedAt = fix, now
	c.log.Warn("bootstrap entry not reached, trying again", "entry", e.Text, "error", problem, "fix", fix)
}

func shorten(text string) string {
	if len(text) <= maxTextSize {
		return text
	}
	return strings.ToValidUTF8(text[:maxTextSize], "") + "…"
}

func oneLine(err error) string { return shorten(strings.Join(strings.Fields(err.Error()), " ")) }
