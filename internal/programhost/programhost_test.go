package programhost_test

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	"github.com/libp2p/go-libp2p/p2p/protocol/ping"

	"github.com/lp2pnode/lp2pnode/internal/programhost"
)

// newPair returns two connected hosts, as their nodes have them.
func newPair(t *testing.T) (a, b host.Host) {
	t.Helper()
	newHost := func() host.Host {
		h, err := libp2p.New(libp2p.ListenAddrStrings("/ip4/127.0.0.1/tcp/0"), libp2p.DisableRelay())
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = h.Close() })
		return h
	}
	a = newHost()
	b = newHost()
	if err := a.Connect(t.Context(), peer.AddrInfo{ID: b.ID(), Addrs: b.Addrs()}); err != nil {
		t.Fatal(err)
	}
	return a, b
}

// tellService answers with the name of the service to which the stream is charged.
func tellService(st network.Stream) {
	defer st.Close()
	_, _ = io.WriteString(st, serviceOf(st))
}

func serviceOf(st network.Stream) string {
	if service := st.Scope().(network.StreamManagementScope).ServiceScope(); service != nil {
		return service.Name()
	}
	return "none"
}

func ask(t *testing.T, from, to host.Host, id protocol.ID) string {
	st, err := from.NewStream(t.Context(), to.ID(), id)
	if err != nil {
		return ""
	}
	defer st.Close()
	answer, _ := io.ReadAll(st) // It is empty after an error.
	return string(answer)
}

func matchAll(protocol.ID) bool { return true }

// setters are the ways to set a handler.
var setters = map[string]func(host.Host, protocol.ID){
	"SetStreamHandler":      func(h host.Host, id protocol.ID) { h.SetStreamHandler(id, tellService) },
	"SetStreamHandlerMatch": func(h host.Host, id protocol.ID) { h.SetStreamHandlerMatch(id, matchAll, tellService) },
	"AddHandler":            func(h host.Host, id protocol.ID) { h.Mux().AddHandler(id, tellServiceInMux) },
	"AddHandlerWithFunc":    func(h host.Host, id protocol.ID) { h.Mux().AddHandlerWithFunc(id, matchAll, tellServiceInMux) },
}

var removers = map[string]func(host.Host, protocol.ID){
	"RemoveStreamHandler": host.Host.RemoveStreamHandler,
	"RemoveHandler":       func(h host.Host, id protocol.ID) { h.Mux().RemoveHandler(id) },
}

func tellServiceInMux(_ protocol.ID, st io.ReadWriteCloser) error {
	tellService(st.(network.Stream))
	return nil
}

func panicOf(call func()) (text string) {
	defer func() { text = fmt.Sprint(recover()) }()
	call()
	return ""
}

func TestChangeOfAReservedHandlerPanicsWithTheRemedy(t *testing.T) {
	h, _ := newPair(t)
	before := h.Mux().Protocols()
	reserved := slices.Concat(before, []protocol.ID{
		"/lp2p/status/1", "/meshsub/1.2.0", "/floodsub/1.0.0", "/libp2p/circuit/relay/0.2.0/hop", "/libp2p/dcutr", "/libp2p/autonat/2/dial-back",
	})
	for _, changes := range []map[string]func(host.Host, protocol.ID){setters, removers} {
		for name, change := range changes {
			for _, id := range reserved {
				got := panicOf(func() { change(programhost.Wrap(h), id) })
				if !strings.Contains(got, string(id)) || !strings.Contains(got, "use an id of your own") {
					t.Errorf("%s of %s: want a panic with the remedy, got %q", name, id, got)
				}
			}
		}
	}
	if after := h.Mux().Protocols(); !slices.Equal(after, before) {
		t.Errorf("want the protocols %v, got %v", before, after)
	}
}

func TestHandlerGetsOnlyTheProgramsProtocols(t *testing.T) {
	for name, set := range setters {
		for removal, remove := range removers {
			a, b := newPair(t)
			set(programhost.Wrap(b), "/own/1")
			b.SetStreamHandler("/lp2p/later/1", tellService)
			matchesAll := strings.Contains(name, "Match") || strings.Contains(name, "WithFunc")
			if got := ask(t, a, b, "/own/1"); got != programhost.Service {
				t.Errorf("%s: the program's stream has the service %q", name, got)
			}
			if got := ask(t, a, b, "/own/2"); (got != "") != matchesAll {
				t.Errorf("%s: another protocol gets the answer %q", name, got)
			}
			if got := ask(t, a, b, "/lp2p/later/1"); got != "none" {
				t.Errorf("%s: the node's stream has the service %q", name, got)
			}
			remove(programhost.Wrap(b), "/own/1")
			if got := ask(t, a, b, "/own/1"); got != "" {
				t.Errorf("after %s, the program answers %q", removal, got)
			}
		}
	}
}

func TestProgramOpensAnyProtocolButThoseOfTheNode(t *testing.T) {
	a, b := newPair(t)
	program := programhost.Wrap(a)
	for _, id := range []protocol.ID{"/lp2p/status/1", "/meshsub/1.2.0", "/floodsub/1.0.0"} {
		b.SetStreamHandler(id, tellService)
		if _, err := program.NewStream(t.Context(), b.ID(), "/own/1", id); err == nil || !strings.Contains(err.Error(), "belongs to the node") {
			t.Errorf("%s: want a refusal, got %v", id, err)
		}
	}
	if _, err := program.NewStream(t.Context(), b.ID(), "/own/1"); err == nil || strings.Contains(err.Error(), "close one first") {
		t.Errorf("want libp2p's error for a protocol that the peer lacks, got %v", err)
	}
	b.SetStreamHandler("/own/1", tellService)
	st, err := program.NewStream(t.Context(), b.ID(), "/own/1")
	if err != nil || serviceOf(st) != programhost.Service {
		t.Fatalf("want a stream of the program's service, got %v", err)
	}
	err = a.Network().ResourceManager().ViewService(programhost.Service, func(scope network.ServiceScope) error {
		if count := scope.Stat().NumStreamsOutbound; count != 1 {
			return fmt.Errorf("want one stream charged and no placeholder, got %d", count)
		}
		return nil
	})
	if err != nil {
		t.Error(err)
	}
	if result := <-ping.Ping(t.Context(), program, b.ID()); result.Error != nil {
		t.Errorf("ping: %v", result.Error)
	}
}
