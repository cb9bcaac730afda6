package bootstrap

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	mrand "math/rand/v2"
	"os"
	"runtime"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/miekg/dns"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/lp2pnode/lp2pnode/bootstrap/internal/responder"
)

const reopenAfter = time.Minute // the sockets of an interface are replaced if it does not work

// linkSet runs mDNS on a changing set of interfaces. Each has its own sockets, goroutine and instance
// name, so that neither its faults nor its changes affect the others. Only one goroutine may use the set.
type linkSet struct {
	service service
	self    peer.ID
	prefix  string // of all instance names of this process
	found   func(announcement)

	links  map[string]*link // by the name of the interface
	failed map[string]error // why an interface has no link
	// lost has the links whose interface was gone before they could say goodbye. If it returns while
	// the neighbours still cache their records, its next link withdraws those.
	lost map[string]lostLink
}

type lostLink struct {
	goodbye *dns.Msg
	at      time.Time
}

func newLinkSet(s service, self peer.ID, found func(announcement)) *linkSet {
	set := &linkSet{service: s, self: self, prefix: randomLabel(), links: map[string]*link{}, lost: map[string]lostLink{}}
	set.found = func(a announcement) {
		if !strings.HasPrefix(a.instance, set.prefix) { // Two interfaces may be on the same LAN.
			found(a)
		}
	}
	return set
}

// randomLabel returns half of an instance name, for which libp2p recommends 32 characters.
func randomLabel() string { return strings.ToLower(rand.Text()[:16]) }

// update replaces the links whose interface or addresses have changed. It returns an error if it
// has tried to open some, and none is open.
func (s *linkSet) update(lan lanState) error {
	settings := map[string]string{}
	for i, addrs := range lan.addrs {
		settings[lan.used[i].Name] = fmt.Sprint(lan.used[i], addrs)
	}
	ended := s.stop(func(name string, l *link) bool { return l.settings != settings[name] || l.needsNewSockets() })
	for name, l := range ended {
		if settings[name] == "" {
			s.lost[name] = lostLink{l.responder.Goodbye(), time.Now()}
		}
	}
	for name, l := range s.lost {
		if time.Since(l.at) > responder.TTL*time.Second {
			delete(s.lost, name)
		}
	}

	s.failed = map[string]error{}
	for i, addrs := range lan.addrs {
		on := lan.used[i]
		if s.links[on.Name] != nil {
			continue
		}
		l, err := s.open(on, addrs)
		if err != nil {
			s.failed[on.Name] = err
			continue
		}
		l.settings = settings[on.Name]
		if old := ended[on.Name]; old != nil && old.settings == l.settings {
			l.health.inherited = old.problem()
		}
		s.start(on.Name, l)
	}
	if len(s.links) == 0 && len(s.failed) > 0 {
		return s.failed[lan.used[0].Name]
	}
	return nil
}

// open gives each link a new name, because the mDNS of go-libp2p notices new addresses only then.
func (s *linkSet) open(on lanInterface, addrs []ma.Multiaddr) (*link, error) {
	sockets, err := listenMulticast(on)
	if err != nil {
		return nil, err
	}
	l := &link{service: s.service, instance: s.prefix + randomLabel(), sockets: sockets, began: time.Now(), done: make(chan struct{})}
	own := s.service.instance(l.instance, peer.AddrInfo{ID: s.self, Addrs: addrs})
	l.responder = responder.New[sender](own, l.began, mrand.N[time.Duration])
	return l, nil
}

func (s *linkSet) start(name string, l *link) {
	ctx, cancel := context.WithCancel(context.Background())
	l.cancel = cancel
	s.links[name] = l
	owed := s.lost[name].goodbye
	delete(s.lost, name)
	go func() {
		defer close(l.done)
		defer l.sockets.close()
		if owed != nil {
			_ = l.sockets.send(owed) // Otherwise the records expire.
		}
		l.run(ctx, s.found)
	}()
}

// stop ends some links at the same time, and returns them once they have said goodbye.
func (s *linkSet) stop(ends func(name string, l *link) bool) map[string]*link {
	ended := map[string]*link{}
	for name, l := range s.links {
		if ends(name, l) {
			l.cancel()
			ended[name] = l
			delete(s.links, name)
		}
	}
	for _, l := range ended {
		<-l.done
	}
	return ended
}

func (s *linkSet) close() { s.stop(func(string, *link) bool { return true }) }

// problem returns why mDNS does not work on an interface of the last update, or "".
func (s *linkSet) problem(name string) string {
	if err := s.failed[name]; err != nil {
		return oneLine(err)
	}
	return s.links[name].problem()
}

// link is this node's presence on one interface.
type link struct {
	service  service
	instance string
	settings string // the interface and the announced addresses
	began    time.Time
	cancel   context.CancelFunc
	done     chan struct{}

	// Owned by run until done is closed.
	sockets   *multicast
	responder *responder.Responder[sender]

	mu     sync.Mutex
	health linkHealth // guarded by mu
}

// linkHealth is what a link has learned from its own announcements.
type linkHealth struct {
	inherited     string // the problem of the previous sockets, which stays on show at first
	announcements int
	err           error // of the last announcement
	unheard       int   // announcements in a row that the system has not looped back
}

// run connects the responder to the sockets and the clock, and says goodbye when ctx ends.
func (l *link) run(ctx context.Context, found func(announcement)) {
	due := time.NewTimer(0)
	defer due.Stop()
	for ctx.Err() == nil {
		select {
		case <-ctx.Done():
		case <-due.C:
		case p := <-l.sockets.received:
			l.receive(p, found)
		}
		for _, p := range l.responder.Due(time.Now()) {
			if ctx.Err() == nil { // Each packet can take a while on a stalled interface.
				l.send(p)
			}
		}
		due.Reset(time.Until(l.responder.Next()))
	}
	_ = l.sockets.send(l.responder.Goodbye()) // Otherwise the records expire.
}

func (l *link) receive(p packet, found func(announcement)) {
	l.responder.Receive(p.Received, time.Now())
	for _, a := range l.service.decode(p) {
		if a.instance != l.instance {
			found(a)
			continue
		}
		l.mu.Lock()
		l.health.unheard = 0
		l.mu.Unlock()
	}
}

func (l *link) send(p responder.Packet[sender]) {
	if p.Unicast {
		_ = l.sockets.reply(p.Msg, p.To) // The asker repeats its question.
		return
	}
	err := l.sockets.send(p.Msg)
	if p.Announces { // Other multicasts fail in the same way.
		l.mu.Lock()
		defer l.mu.Unlock()
		l.health.err = err
		l.health.announcements++
		l.health.unheard++
	}
}

func (l *link) currentHealth() linkHealth {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.health
}

// isStalled reports whether the interface has stopped taking packets from its queue.
func (h linkHealth) isStalled() bool { return errors.Is(h.err, os.ErrDeadlineExceeded) }

func (l *link) problem() string {
	switch h := l.currentHealth(); {
	case h.announcements < responder.FirstQueries:
		return h.inherited
	case h.isStalled():
		return "cannot send multicast: the interface has a carrier, but does not transmit its packets"
	case runtime.GOOS == "darwin" && errors.Is(h.err, syscall.EHOSTUNREACH):
		return "cannot send multicast; allow it in System Settings > Privacy & Security > Local Network"
	case h.err != nil:
		return "cannot send multicast: " + oneLine(h.err)
	case h.unheard >= responder.FirstQueries:
		return "the node does not hear its own announcements, so a firewall probably blocks UDP port 5353"
	}
	return ""
}

// needsNewSockets is false for a stalled interface, where they would only add to its queue.
func (l *link) needsNewSockets() bool {
	return time.Since(l.began) > reopenAfter && l.problem() != "" && !l.currentHealth().isStalled()
}
