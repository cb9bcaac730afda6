package main

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"time"

	"github.com/coreos/go-systemd/v22/daemon"

	"github.com/lp2pnode/lp2pnode/internal/httpguard"
	"github.com/lp2pnode/lp2pnode/internal/tlsfile"
	"github.com/lp2pnode/lp2pnode/internal/token"
	"github.com/lp2pnode/lp2pnode/node"
)

const (
	openingChain = "opening the chain, which includes any migration of the store and the building of new indexes"
	askingPeers  = "asking the bootstrap peers for their chain"
	// startExtension is how much more time a node that is opening its chain asks systemd for.
	startExtension = 30 * time.Second
)

// apiAddress is the address of a node's API, which answers probes while the node starts.
type apiAddress struct {
	*httpguard.Startup
	url  string
	cert *tlsfile.Certificate // nil without TLS
}

// openAPIAddress listens, and answers probes from now on. It returns nil if the API is off.
func (o *options) openAPIAddress(ctx context.Context, log *slog.Logger) (*apiAddress, error) {
	if a := o.earlyAPI; a != nil {
		if a.cert != nil {
			a.cert.LogTo(log)
		}
		return a, nil
	}
	return o.listenForProbes(ctx, log)
}

// listenForProbes returns an address whose probes wait until its first activity is reported.
func (o *options) listenForProbes(ctx context.Context, log *slog.Logger) (*apiAddress, error) {
	listener, err := listenAPI(o.api)
	if listener == nil {
		return nil, err
	}
	a := &apiAddress{url: "http://" + reachable(listener.Addr().String())}
	a.cert, err = o.access.certificate(log)
	if err != nil {
		_ = listener.Close() // nobody has connected
		return nil, err
	}
	if a.cert != nil {
		listener = a.cert.Listen(listener)
	}
	cfg := httpguard.StartupConfig{Quiet: httpguard.UsualStart, MustWait: hasChallenge, Logger: log}
	a.Startup = httpguard.ServeStartup(ctx, listener, cfg)
	return a, nil
}

// hasChallenge reports whether a command asks the node to prove that it has the token of its data directory.
func hasChallenge(r *http.Request) bool { return r.Header.Get(token.ChallengeHeader) != "" }

// openNode opens a node whose API is at an address, which may be nil. The names of a certificate become names of the API.
func (o *options) openNode(address *apiAddress) (*node.Node, error) {
	if address != nil {
		o.beginInDirectory(address, openingChain)
		o.node.APIURL = address.url
	}
	defer extendStart()()
	n, err := node.Open(o.node)
	if err == nil && address != nil && address.cert != nil {
		o.apiHosts = slices.Concat(o.apiHosts, address.cert.Names())
		n.MonitorCertificate(address.cert.Chain)
	}
	return n, err
}

// extendStart keeps systemd from ending a long start, until stop is called.
func extendStart() (stop func()) {
	stopped := make(chan struct{})
	go func() {
		message := fmt.Sprintf("EXTEND_TIMEOUT_USEC=%d\nSTATUS=%s", startExtension.Microseconds(), openingChain)
		for tick := time.Tick(startExtension / 3); ; {
			select {
			case <-tick:
				_, _ = daemon.SdNotify(false, message) // The message that the node is ready reports a failure.
			case <-stopped:
				return
			}
		}
	}()
	return func() { close(stopped) }
}
