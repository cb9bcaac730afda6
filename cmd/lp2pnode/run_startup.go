package main

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"path/filepath"
	"slices"
	"time"

	"github.com/coreos/go-systemd/v22/daemon"

	"github.com/lp2pnode/lp2pnode/internal/defaults"
	"github.com/lp2pnode/lp2pnode/internal/httpguard"
	"github.com/lp2pnode/lp2pnode/internal/pebbledb"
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

// prepareAddress opens the API's address, which is nil if the API is off. It checks the data directory first, so that
// a second node is told about the directory and not about the port. It writes nothing.
func (c *cli) prepareAddress(ctx context.Context, o *options, log *slog.Logger) (*apiAddress, error) {
	if why := c.settings.whySettingsAreReplaced(o.node.DataDir); why != "" {
		log.Warn("some settings have no effect", "reason", why, "fix", replacedSettingsFix)
	}
	if err := o.checkLinks(); err != nil {
		return nil, err
	}
	if err := o.checkUnlocked(); err != nil {
		return nil, err
	}
	return o.openAPIAddress(ctx, log)
}

// prepareChain decides which chain the node runs, for which a new node asks its bootstrap peers. It returns the options
// with which to open the node, or the error of ctx.
func (c *cli) prepareChain(ctx context.Context, o *options, address *apiAddress, log *slog.Logger) (*options, error) {
	o, err := c.settleChain(ctx, o, log)
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	if err != nil {
		return nil, err
	}
	if c.env.get("GOMEMLIMIT") == "" {
		defaults.LimitHeap(o.heap, pebbledb.CacheBytes(o.node.CacheSize), o.memory)
	}
	o.node.Logger = log
	c.dev.configure(&o.node)
	if err := o.setEditedGenesisAside(log); err != nil {
		return nil, err
	}
	o.warnOfNewTrial(log)
	if address != nil {
		o.beginInDirectory(address, openingChain)
		o.node.APIURL = address.url
	}
	return o, nil
}

// newService returns the service of a node that has just been opened. It remembers the data directory, and warns of
// settings that the user has probably not meant. The names of a certificate become names of the API.
func (c *cli) newService(o *options, n *node.Node, address *apiAddress, log *logger) *service {
	if address != nil && address.cert != nil {
		o.apiHosts = slices.Concat(o.apiHosts, address.cert.Names())
		n.MonitorCertificate(address.cert.Chain)
	}
	o.rememberDirectory()
	o.warnOfOtherDirectories(n, log.Logger)
	hasAdoptedChain := o.genesisFile == "" && !o.ephemeral && !isTrial(genesisHash(o.node.Params))
	if hasAdoptedChain { // as at each later start, so that the banner can name the file
		o.genesisFile = filepath.Join(o.node.DataDir, node.GenesisFile)
	}
	o.warnOfUnusedMiner(n, log.Logger)
	log.human.nameOwnNode(n.ID(), o.node.Agent)
	c.options = o
	return &service{c, n, log}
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
