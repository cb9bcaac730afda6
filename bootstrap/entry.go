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
	"strconv"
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

	"github.com/lp2pnode/lp2pnode/internal/problems"
	"github.com/lp2pnode/lp2pnode/internal/wsproxy"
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

	addressFix     = "check the address, that the node there runs, and that no firewall blocks its port"
	unreachableFix = addressFix + "; " + problems.NameCurrent
	staleEntryFix  = addressFix + "; " + problems.CorrectEntry
	noRouteFix     = "check this machine's network connection"
	signerFix      = "start the signer and load the key, which each new TCP connection needs (lp2pnode help keys)"
	refusedFix     = "see lp2pnode ban list, and compare the genesis hash in lp2pnode status on both machines"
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
		if hasInvalidPort(full) { // The library's error is so long that its cause would be cut off.
			err = errInvalidPort
		}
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

var errInvalidPort = errors.New("the port is not a number from 1 to 65535")

var portOfMultiaddr = regexp.MustCompile(`^/[^/]*/[^/]*/(?:tcp|udp)/([^/]*)`)

// hasInvalidPort reports whether the text of a multiaddr has a first port that is not a number of 16 bits.
func hasInvalidPort(text string) bool {
	match := portOfMultiaddr.FindStringSubmatch(text)
	if match == nil {
		return false
	}
	_, err := strconv.ParseUint(match[1], 10, 16)
	return err != nil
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
	if len(addr) < 2 || !slices.Contains([]int{ma.P_TCP, ma.P_UDP}, addr[1].Code()) {
		return errors.New("no port")
	}
	if addr[1].Value() == "0" {
		return errInvalidPort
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
	found, err := e.lookUp(ctx, h, resolver, nil)
	if len(found) > 0 {
		return found, nil
	}
	return nil, err
}

// unansweredError lists the addresses of an entry at which nobody answered.
type unansweredError []addrError

type addrError struct {
	addr ma.Multiaddr
	err  error
}

func (e unansweredError) Error() string { return e[0].err.Error() }
func (e unansweredError) Unwrap() error { return e[0].err }

// lookUp returns the peer at each address of the entry, together with an unansweredError if some addresses
// have none. It does not ask who is at the addresses in known.
func (e Entry) lookUp(ctx context.Context, h host.Host, resolver *madns.Resolver, known map[string]peer.ID) ([]peer.AddrInfo, error) {
	addrs, err := e.resolve(ctx, cmp.Or(resolver, madns.DefaultResolver))
	if err != nil {
		return nil, err
	}
	ids, errs := make([]peer.ID, len(addrs)), make([]error, len(addrs))
	var asking sync.WaitGroup
	for i, full := range addrs {
		addr, id := peer.SplitAddr(full)
		addrs[i], ids[i] = addr, cmp.Or(id, e.ID, known[addr.String()])
		if ids[i] == "" && len(addr) > 0 {
			asking.Go(func() { ids[i], errs[i] = identify(ctx, h, addr) })
		}
	}
	asking.Wait()
	var found []peer.AddrInfo
	var unanswered unansweredError
	for i, addr := range addrs {
		if errs[i] != nil {
			unanswered = append(unanswered, addrError{addr, errs[i]})
		} else if len(addr) > 0 {
			found = append(found, peer.AddrInfo{ID: ids[i], Addrs: []ma.Multiaddr{addr}})
		}
	}
	switch {
	case len(unanswered) > 0:
		return found, unanswered
	case len(found) == 0:
		return nil, resolveError(e.Addr[0].Value(), errors.New("no address"))
	}
	return found, nil
}

// resolve asks DNS for the entry's addresses, unless a forward proxy does that. They may end in /p2p/<id>.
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
		if wsproxy.For(name) != nil {
			found = append(found, name)
			continue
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

func shorten(text string) string {
	if len(text) <= maxTextSize {
		return text
	}
	return strings.ToValidUTF8(text[:maxTextSize], "") + "…"
}

func oneLine(err error) string { return shorten(strings.Join(strings.Fields(err.Error()), " ")) }
