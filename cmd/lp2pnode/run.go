package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/coreos/go-systemd/v22/daemon"
	"github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"
	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"github.com/lp2pnode/lp2pnode/api"
	"github.com/lp2pnode/lp2pnode/internal/safefile/datadir"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/p2p"
)

func newRun(c *cli) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "run",
		Short:   "Run a node, as lp2pnode does without a command.",
		Example: "  lp2pnode run --mine=false",
		RunE:    func(cmd *cobra.Command, _ []string) error { return startNode(cmd.Context(), c) },
	}
	c.settings.addFlags(cmd.Flags())
	c.addDevFlag(cmd)
	return withPurpose(cmd, toStart)
}

// startNode is the action of the commands that have --dev.
func startNode(ctx context.Context, c *cli) error {
	if c.dev.isOn {
		return runDevNode(ctx, c)
	}
	return runNode(ctx, c)
}

// runNode runs a node until ctx ends. It looks at the directory and the ports first, so
// that it writes nothing if one of them is taken.
func runNode(ctx context.Context, c *cli) error {
	processOf(ctx).startService(reloadingService)
	if err := c.settings.refuseUnknownVariables(); err != nil {
		return err
	}
	o, err := c.settings.options()
	if err != nil {
		return err
	}
	if !c.dev.isOn {
		if err := o.refuseDevChain(); err != nil {
			return err
		}
	}
	log := newLogger(ctx, c.err, o)
	defer log.human.release()
	address, err := c.prepareAddress(ctx, o, log.Logger)
	if err != nil {
		return err
	}
	if address != nil {
		defer address.Close()
	}
	if o.adoptsChain() {
		defer o.beginAskingPeers(address)()
	}
	o, err = c.prepareChain(ctx, o, address, log.Logger)
	if err != nil {
		return unlessStopped(ctx, err)
	}

	opened := extendStart()
	n, err := node.Open(o.node)
	opened()
	if err != nil {
		return o.openError(err)
	}
	s := c.newService(o, n, address, log)
	defer context.AfterFunc(ctx, func() { log.Info("stopping", "signal", context.Cause(ctx)) })()
	err = s.run(ctx, address)
	return errors.Join(unlessStopped(ctx, directoryError(err)), n.Close())
}

// unlessStopped returns nil for an error that only says that ctx has ended, because that is how a user stops a node.
func unlessStopped(ctx context.Context, err error) error {
	if ctx.Err() != nil && errors.Is(err, ctx.Err()) {
		return nil
	}
	return err
}

// service is a running node with its API, as a terminal or systemd sees it.
type service struct {
	*cli
	node *node.Node
	log  *logger
}

// run runs the node and its API, and prints the banner when both answer.
func (s *service) run(ctx context.Context, address *apiAddress) error {
	g, ctx := errgroup.WithContext(ctx)
	if o := s.options; address != nil {
		server := api.New(s.node, api.Config{
			Logger: s.log.Logger, Hosts: o.apiHosts, CORSOrigins: o.access.origins, Debug: o.debug, Token: s.node.APIToken(), Auth: o.access.auth,
			Predecessors: o.predecessors,
		})
		g.Go(func() error {
			defer address.Close() // before the node closes, because its requests use the node too
			return server.Serve(ctx, address.HandOver(ctx, server))
		})
		if address.cert != nil {
			g.Go(func() error { address.cert.Watch(ctx); return nil })
		}
	}
	g.Go(func() error { return s.node.Run(ctx) })
	s.reportReload(nil) // An installed copy of the unit may wait for a result only if the file exists.
	g.Go(func() error { return s.reloadOnRequest(ctx) })
	select {
	case <-ctx.Done():
	case <-s.node.Ready():
		if err := s.greet(); err != nil {
			s.log.Warn("cannot print the banner", "error", err)
		}
		s.log.human.release()
		s.reportToSystemd(ctx)
	}
	return g.Wait()
}

// greet prints the banner.
func (s *service) greet() error {
	if s.dev.isOn {
		return s.printDevBanner(s.node)
	}
	return s.options.printBanner(s.out.stream, s.node)
}

// reloadOnRequest reloads the settings at each SIGHUP until ctx ends.
func (s *service) reloadOnRequest(ctx context.Context) error {
	requests := processOf(ctx).reloadRequests()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-requests:
			s.notify(daemon.SdNotifyReloading, daemon.SdNotifyMonotonicUsec())
			s.reportReload(s.reload())
			s.notify(daemon.SdNotifyReady)
		}
	}
}

// reload reads the settings again. If one is wrong, nothing changes.
func (s *service) reload() error {
	o, err := s.settings.options()
	if err == nil {
		err = s.node.Reload(o.node)
	}
	if err != nil {
		s.log.Error("configuration not reloaded", "error", oneLine(err))
		return err
	}
	s.log.setLevel(o.logLevel)
	changed := []string{}
	for _, row := range o.settings() {
		before, now := s.options.values[row.name], o.values[row.name]
		switch {
		case before.text == now.text:
		case slices.Contains(reloadable, row.name):
			changed = append(changed, row.name)
			s.options.values[row.name] = now
		default:
			s.log.Warn("restart the node to apply this setting", "setting", row.name,
				"in_force", row.show(before.text), "configured", row.show(now.text), "source", now.where)
		}
	}
	s.log.Info("configuration reloaded", "changed", changed)
	return nil
}

// reloadFileVariable names the file from which the ExecReload of the shipped units learns the result of its signal.
const reloadFileVariable = "LP2PNODE_RELOAD_FILE"

// reportReload replaces that file, if there is one, by the error of a reload. After a success, it is empty.
func (s *service) reportReload(result error) {
	path := s.settings.env.get(reloadFileVariable)
	if path == "" {
		return
	}
	var text []byte
	if result != nil {
		text = fmt.Appendln(nil, "lp2pnode:", printable(oneLine(result)))
	}
	if err := datadir.Replace(vfs.Default, path, text); err != nil {
		s.log.Warn("cannot tell systemd the result of a reload", "error", err)
	}
}

// reportToSystemd reports the state of a ready node to systemd, if systemd started it, until
// ctx ends. If the node hangs, the watchdog gets no message and systemd restarts the node.
func (s *service) reportToSystemd(ctx context.Context) {
	if !s.notify(daemon.SdNotifyReady, statusLine(s.node)) {
		return
	}
	period := 10 * time.Second
	watchdog, err := daemon.SdWatchdogEnabled(false)
	if err != nil {
		s.log.Warn("systemd's watchdog is not used", "error", err)
	}
	if watchdog > 0 {
		period = min(period, watchdog/3)
	}
	for tick := time.Tick(period); ; {
		select {
		case <-ctx.Done():
			s.notify(daemon.SdNotifyStopping)
			return
		case <-tick:
			lines := []string{statusLine(s.node)}
			if alive := s.node.Alive(); node.Healthy(alive) {
				lines = append(lines, daemon.SdNotifyWatchdog)
			} else {
				s.log.Error("the node hangs; systemd restarts it if it has a watchdog", "checks", fmt.Sprint(alive))
			}
			s.notify(lines...)
		}
	}
}

// notify sends a message to systemd, and reports whether systemd listens.
func (s *service) notify(lines ...string) bool {
	sent, err := daemon.SdNotify(false, strings.Join(lines, "\n"))
	if err != nil {
		s.log.Warn("cannot notify systemd", "error", err)
	}
	return sent || err != nil
}

// statusLine is the text that `systemctl status` shows.
func statusLine(n *node.Node) string {
	state := "ready"
	for _, c := range n.Checks() {
		if !c.OK {
			state = "not ready: " + c.Name + ": " + strings.ReplaceAll(c.Detail, "\n", " ")
			break
		}
	}
	return fmt.Sprintf("STATUS=height %d, %s, %s", n.Ledger().Tip().Tip.Height, count(len(n.Network().NodesAndReaders()), "peer"), state)
}

// listenAPI opens the API's address, unless it is "".
func listenAPI(addr string) (net.Listener, error) {
	if addr == "" {
		return nil, nil
	}
	l, err := net.Listen("tcp", addr)
	if err != nil {
		return nil, cannotListen(addr, err, "--api HOST:PORT")
	}
	return l, nil
}

// tryPorts listens for a moment where the node would.
func (o *options) tryPorts() error {
	if o.earlyAPI != nil { // This process has that address.
		return o.checkPorts()
	}
	api, err := listenAPI(o.api)
	if api != nil {
		err = api.Close()
	}
	return errors.Join(err, o.checkPorts())
}

// checkPorts returns an error if a port for peers is taken. Of the default addresses it
// ignores other errors, since a machine may lack IPv6.
func (o *options) checkPorts() error {
	alternative := ", or --ephemeral"
	if o.given("data-dir") || o.given("listen") || o.location.purpose == toJoin { // that flag would be refused, or not help
		alternative = ""
	}
	addrs, chosen := o.node.Listen, true
	if len(addrs) == 0 && !o.ephemeral {
		chosen = false
		for _, form := range []string{"/ip4/0.0.0.0/tcp/%d", "/ip6/::/tcp/%d", "/ip4/0.0.0.0/udp/%d", "/ip6/::/udp/%d"} {
			addrs = append(addrs, fmt.Sprintf(form, node.DefaultPort))
		}
	}
	for _, addr := range addrs {
		if err := tryListen(addr); err != nil && (chosen || p2p.PortInUse(err)) {
			return cannotListen(addr, err, "--listen /ip4/0.0.0.0/tcp/PORT"+alternative)
		}
	}
	return nil
}

// tryListen opens and closes an address.
func tryListen(addr string) error {
	parsed, err := multiaddr.NewMultiaddr(addr)
	if err != nil {
		return err
	}
	network, hostport, err := manet.DialArgs(parsed)
	if err != nil {
		return nil // its transport will check it
	}
	var l io.Closer
	if strings.HasPrefix(network, "udp") {
		l, err = net.ListenPacket(network, hostport)
	} else {
		l, err = net.Listen(network, hostport)
	}
	if err != nil {
		return err
	}
	return l.Close()
}

// cannotListen explains why an address cannot be used.
func cannotListen(addr string, err error, instead string) error {
	if p2p.PortInUse(err) {
		return fmt.Errorf("cannot listen on %s: already in use (stop the other program, or pass %s)", addr, instead)
	}
	if op, ok := errors.AsType[*net.OpError](err); ok {
		err = op.Err // without the address
	}
	return fmt.Errorf("cannot listen on %s: %w (pass %s)", addr, err, instead)
}

// reachable returns the address at which this machine reaches one that is listened on.
func reachable(hostport string) string {
	host, port, err := net.SplitHostPort(hostport)
	if err != nil {
		return hostport
	}
	if ip := net.ParseIP(host); host == "" || ip.IsUnspecified() {
		host = "127.0.0.1"
	}
	return net.JoinHostPort(host, port)
}
