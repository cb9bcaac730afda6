package main

import (
	"cmp"
	"io"
	"net"
	"path/filepath"
	"strings"

	"github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/lp2pnode/lp2pnode/internal/group/openchain"
	"github.com/lp2pnode/lp2pnode/node"
)

// printBanner prints what runs here, how another machine joins, and last where the page is.
func (o *options) printBanner(w io.Writer, n *node.Node) error {
	out := newPrinter(w)
	out.row("lp2pnode", version())
	out.row("chain", n.Rules().Params.ChainID+"  genesis "+n.Rules().Genesis().Hash.String())
	out.row("peer id", n.ID())
	addrs := n.Addrs()
	for i, addr := range addrs {
		out.row([]string{"addresses", ""}[min(i, 1)], addr)
	}
	out.row("data", cmp.Or(o.node.DataDir, "in memory, lost when the node stops"))
	if payee := n.MinerAddress(); payee != "" && string(payee) != n.ID() {
		out.row("rewards to", payee)
	}
	if group := n.Admission().Members(); group.Waiting() || group.Document() != nil {
		out.printf("\nThis permissioned network admits only members. To let another machine join, type lp2pnode invite on the node of its owner.\n")
	} else if len(addrs) > 0 {
		machine := "another"
		if isLoopback(addrs[0]) {
			machine = "this"
		}
		out.printf("\nTo join from %s machine, type:\n\n    %s\n\n%s\n", machine, o.joinCommand(addrs[0]), o.advice(addrs[0]))
	}
	o.location.printOtherChains(out)
	o.printAccess(out, n)
	return out.flush()
}

// publicAPI reports whether other machines may reach the API.
func (o *options) publicAPI() bool {
	host, _, err := net.SplitHostPort(o.api)
	return err == nil && !isLocalHost(host)
}

// isJoinedByAddress reports whether another node needs this node's address and nothing else. Nodes of the
// built-in chain need not even that.
func (o *options) isJoinedByAddress() bool {
	return o.node.ShareGenesis && openchain.IsOpen(o.node.Params) && !isTrial(genesisHash(o.node.Params))
}

// joinCommand returns the command that joins this node.
func (o *options) joinCommand(addr string) string {
	command := "lp2pnode"
	switch {
	case isLoopback(addr): // the other node runs on this machine too
		if o.genesisFile != "" && !o.isJoinedByAddress() {
			command += " --genesis " + shellQuote(o.genesisFile)
		}
		command += " --ephemeral"
	case o.isJoinedByAddress(): // join also works on a machine that has another chain
		return command + " join " + addr
	case o.genesisFile != "":
		command += " --genesis " + shellQuote(filepath.Base(o.genesisFile))
		// The default directory may hold another chain on that machine.
		if dir, ok := strings.CutPrefix(o.node.DataDir, o.env.home()+"/"); ok && o.env.home() != "" && o.node.DataDir != o.env.dataDir() {
			command += " --data-dir ~/" + shellQuote(dir)
		}
	}
	return command + " --bootstrap " + addr
}

// advice returns what to know before typing the command that joins this node.
func (o *options) advice(addr string) string {
	if isLoopback(addr) {
		return "This node accepts connections from this machine only."
	}
	var sentences []string
	if o.genesisFile != "" && !o.isJoinedByAddress() {
		sentences = append(sentences, "Copy the genesis file "+o.genesisFile+" there first.")
	}
	if o.inContainer() && len(o.node.Announce) == 0 {
		return strings.Join(append(sentences, "From outside this container's network, use the address of its host with the published port instead."), " ")
	}
	if o.node.MDNS && !o.isJoinedByAddress() {
		sentences = append(sentences, "On the same local network you can usually leave out --bootstrap.")
	}
	second := "For a second node on this machine, add --ephemeral."
	if o.isJoinedByAddress() {
		second = "For a second node on this machine, add --ephemeral to that command."
	}
	if strings.Contains(o.joinCommand(addr), "--data-dir") {
		second = "For a second node on this machine, use --ephemeral instead of --data-dir."
	}
	return strings.Join(append(sentences, second), " ")
}

func isLoopback(s string) bool {
	addr, err := multiaddr.NewMultiaddr(s)
	return err == nil && manet.IsIPLoopback(addr)
}
