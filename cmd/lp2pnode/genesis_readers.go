package main

import (
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/defaults"
)

// defaultChainID names a new chain. The name of one that everybody can read must not suggest otherwise.
func defaultChainID(isClosed bool) string {
	if isClosed {
		return "private"
	}
	return "custom"
}

// printReaders says who may read the chain of a genesis file.
func printReaders(out *printer, params chain.Params) {
	if defaults.Closed(params) {
		out.printf("Only members may read: the nodes admit no others, and their APIs ask for a token.\n")
		return
	}
	out.printf("Everybody who reaches a node may read, unless the nodes start with --members-only.\n")
}

// printFirstStart says how to start the nodes of a new chain.
func printFirstStart(out *printer, path string, params chain.Params) {
	start := "lp2pnode --genesis " + shellQuote(path) + " --data-dir DIR"
	if !defaults.Closed(params) {
		out.printf("Copy it to every machine, and start a node there:\n\n    %s\n", start)
		return
	}
	out.printf("Start the first node, which will own the member list:\n\n    %s --members-only\n\n", start)
	out.printf("Further validators need the file and the address of a member, and other nodes an invitation from lp2pnode invite:\n\n    %s --bootstrap HOST\n", start)
}
