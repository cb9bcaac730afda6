package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"path/filepath"
	"slices"
	"strings"

	"github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"
	"golang.org/x/sync/errgroup"

	"github.com/lp2pnode/lp2pnode/api"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/p2p"
)

// runNode runs a node until ctx ends. It looks at the directory and the ports first, so
// that it writes nothing if one of them is taken.
func runNode(ctx context.Context, t *terminal, s *settings) error {
	o, err := s.options()
	if err != nil {
		return err
	}
	log, setLevel, greeted := newLogger(t.err, o)
	defer greeted()
	for _, name := range s.unknownVariables() {
		log.Warn("unknown environment variable; lp2pnode config lists the settings", "name", name)
	}
	if err := o.inUse(); err != nil {
		return err
	}
	listener, err := listenAPI(o.api)
	if err != nil {
		return err
	}
	if listener != nil {
		defer listener.Close()
		o.node.APIURL = "http://" + reachable(listener.Addr().String())
	}
	if err := o.checkPorts(); err != nil {
		return err
	}
	o.limitHeap()
	o.node.Logger = log
	n, err := node.Open(o.node)
	if err != nil {
		return o.directoryError(err)
	}
	defer context.AfterFunc(ctx, func() { log.Info("stopping", "signal", context.Cause(ctx)) })()
	r := &reloader{settings: s, log: log, setLevel: setLevel, values: o.values}
	err = o.directoryError(o.serve(ctx, t, n, listener, r, greeted))
	if ctx.Err() != nil && errors.Is(err, context.Canceled) || errors.Is(err, errTerminalClosed) {
		err = nil
	}
	return errors.Join(err, n.Close())
}

// serve runs an open node with its API, and greets when both answer.
func (o *options) serve(ctx context.Context, t *terminal, n *node.Node, listener net.Listener, r *reloader, greeted func()) error {
	g, ctx := errgroup.WithContext(ctx)
	if listener != nil {
		server := api.New(n, api.Config{Logger: r.log, Hosts: o.apiHosts, Debug: o.debug, Token: n.APIToken()})
		g.Go(func() error { return server.Serve(ctx, listener) })
	}
	g.Go(func() error { return n.Run(ctx) })
	g.Go(func() error { return r.run(ctx, n, t.in) })
	g.Go(func() error {
		select {
		case <-ctx.Done():
			return nil
		case <-n.Ready():
		}
		if err := o.greet(t.out, n); err != nil {
			r.log.Warn("greeting not printed", "error", err)
		}
		greeted()
		return notifySystemd(ctx, n, r.log)
	})
	return g.Wait()
}

// listenAPI opens the API's address, unless it is "".
func listenAPI(addr string) (net.Listener, error) {
	if addr == "" {
		return nil, nil
	}
	l, err := net.Listen("tcp", addr)
	if err != nil {
		return nil, cannotListen(addr, err, "--api HOST:PORT, or --api off")
	}
	return l, nil
}

// checkPorts returns an error if a port for peers is taken. Of the default addresses it
// ignores other errors, since a machine may lack IPv6.
func (o *options) checkPorts() error {
	addrs, chosen := o.node.Listen, true
	if len(addrs) == 0 && !o.ephemeral {
		chosen = false
		for _, form := range []string{"/ip4/0.0.0.0/tcp/%d", "/ip6/::/tcp/%d", "/ip4/0.0.0.0/udp/%d", "/ip6/::/udp/%d"} {
			addrs = append(addrs, fmt.Sprintf(form, node.DefaultPort))
		}
	}
	for _, addr := range addrs {
		if err := tryListen(addr); err != nil && (chosen || p2p.PortInUse(err)) {
			return cannotListen(addr, err, "--listen /ip4/0.0.0.0/tcp/PORT, or --ephemeral")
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
	if op := new(net.OpError); errors.As(err, &op) {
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

// greet prints what runs here, how another machine joins, and last where the page is.
func (o *options) greet(out io.Writer, n *node.Node) error {
	table := newTable(out)
	table.row("lp2pnode", version())
	table.row("chain", n.Rules().Params.ChainID+"  genesis "+n.Rules().Genesis().Hash.String())
	table.row("peer id", n.ID())
	addrs := sortAddrs(n.Addrs(), outboundIP())
	for i, addr := range addrs {
		table.row([]string{"addresses", ""}[min(i, 1)], addr)
	}
	table.row("data", cmp.Or(o.node.DataDir, "in memory, lost when the node stops"))
	if err := table.flush(); err != nil {
		return err
	}
	var text strings.Builder
	if len(addrs) > 0 {
		machine := "another"
		if isLoopback(addrs[0]) {
			machine = "this"
		}
		fmt.Fprintf(&text, "\nTo join from %s machine, type:\n\n    %s\n\n%s\n", machine, o.invitation(addrs[0]), o.advice(addrs[0]))
	}
	if o.publicAPI() {
		text.WriteString("\nOther machines can read the web page and the API, and submit signed transactions. Everything else needs the token in api.token of the data directory.\n")
	}
	if o.node.APIURL != "" {
		fmt.Fprintf(&text, "\nTo see the chain, open this page in a browser: %s\n", o.node.APIURL)
	}
	_, err := io.WriteString(out, text.String())
	return err
}

// publicAPI reports whether other machines may reach the API.
func (o *options) publicAPI() bool {
	host, _, err := net.SplitHostPort(o.api)
	return err == nil && !isLocalHost(host)
}

// invitation returns the command that joins this node.
func (o *options) invitation(addr string) string {
	command := "lp2pnode"
	switch {
	case isLoopback(addr): // the other node runs on this machine too
		if o.genesisFile != "" {
			command += " --genesis " + shellWord(o.genesisFile)
		}
		command += " --ephemeral"
	case o.genesisFile != "":
		command += " --genesis " + shellWord(filepath.Base(o.genesisFile))
		// The default directory may hold another chain on that machine.
		if dir, ok := strings.CutPrefix(o.node.DataDir, o.env.home()+"/"); ok && o.env.home() != "" && o.node.DataDir != o.env.dataDir() {
			command += " --data-dir ~/" + shellWord(dir)
		}
	}
	return command + " --bootstrap " + addr
}

// advice returns what to know before typing the invitation.
func (o *options) advice(addr string) string {
	if isLoopback(addr) {
		return "This node accepts connections from this machine only."
	}
	var sentences []string
	if o.genesisFile != "" {
		sentences = append(sentences, "Copy the genesis file "+o.genesisFile+" there first.")
	}
	if o.node.MDNS {
		sentences = append(sentences, "On the same local network you can usually leave out --bootstrap.")
	}
	second := "For a second node on this machine, add --ephemeral."
	if strings.Contains(o.invitation(addr), "--data-dir") {
		second = "For a second node on this machine, use --ephemeral instead of --data-dir."
	}
	return strings.Join(append(sentences, second), " ")
}

// sortAddrs returns addresses in the order in which other machines most likely reach them.
func sortAddrs(addrs []string, outbound net.IP) []string {
	rank := func(s string) int {
		addr, err := multiaddr.NewMultiaddr(s)
		if err != nil {
			return 5
		}
		ip, err := manet.ToIP(addr)
		switch {
		case err != nil:
			return 1 // a host name, from --announce
		case ip.Equal(outbound):
			return 0
		case ip.IsLoopback():
			return 5
		case ip.IsLinkLocalUnicast():
			return 4
		case ip.To4() == nil:
			return 3
		}
		return 2
	}
	return slices.SortedStableFunc(slices.Values(addrs), func(a, b string) int { return rank(a) - rank(b) })
}

// outboundIP returns the address of the interface that leads out of the local network, or
// nil. It sends nothing.
func outboundIP() net.IP {
	conn, err := net.Dial("udp4", "192.0.2.1:9") // reserved for documentation
	if err != nil {
		return nil
	}
	defer conn.Close()
	return conn.LocalAddr().(*net.UDPAddr).IP
}

func isLoopback(s string) bool {
	addr, err := multiaddr.NewMultiaddr(s)
	return err == nil && manet.IsIPLoopback(addr)
}
