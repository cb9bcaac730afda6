package main

import (
	"fmt"
	"io"

	"github.com/lp2pnode/lp2pnode/chain"
)

// printPermanent says which choices of a genesis nobody can change later.
func printPermanent(out *printer, p chain.Params) {
	blocks := fmt.Sprintf("are mined, about every %s (pow)", p.BlockInterval())
	if p.RetargetWindow == 0 {
		blocks = "are mined at a constant difficulty, so their pace depends on the hash rate (pow)"
	}
	if p.HasSchedule() {
		blocks = fmt.Sprintf("are made by the validators in turns of %s (%s)", p.BlockInterval(), p.Consensus)
	}
	finality, writers := "there are validators, which finalize blocks", "every key may write, and receipts have no names"
	if p.Validators == nil {
		finality = "there are no validators, so no block is ever final"
	}
	if p.Organisations != nil {
		writers = "only organisations write, and none can change its name"
	}
	out.printf("This is permanent, and only a new chain changes it:\n")
	out.printf("  - the name is %s\n  - blocks %s\n  - %s\n  - %s\n", p.ChainID, blocks, finality, writers)
	if p.MaxDataBytes < p.MaxBlockBytes {
		out.printf("  - a block has at most %d bytes, and the data of a record at most %d\n", p.MaxBlockBytes, p.MaxDataBytes)
	} else {
		out.printf("  - a block has at most %d bytes, and a record has to fit into one\n", p.MaxBlockBytes)
	}
	if p.Reward > 0 {
		out.printf("  - the rewards, which begin with %d coins per block\n", p.Reward)
	}
	out.printf("  - nothing can be deleted, and every node stores all blocks\n")
}

func warnOfFewValidators(out io.Writer, n int) {
	if n > 0 && n < 4 {
		fmt.Fprintf(out, "warning: with %s, no block becomes final while one of them is offline; with 4, one may fail\n", count(n, "validator"))
	}
}
