package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/node"
)

func newChain(t *terminal, s *settings) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "chain",
		Short:   "Verify, export, import, roll back or explain the chain of a node.",
		Example: "  lp2pnode chain verify",
	}
	cmd.AddCommand(newChainVerify(t, s), newChainExport(t, s), newChainImport(t, s), newChainRollback(t, s), newChainExplain(t, s))
	return cmd
}

func newChainVerify(t *terminal, s *settings) *cobra.Command {
	c := &command{t: t, settings: s}
	return c.withChain(&cobra.Command{
		Use:   "verify",
		Short: "Verify the whole chain from genesis.",
		Long: `Replay the chain from genesis: check every block and signature, execute every transaction, and
compare the result with everything that is stored. The command reports the first difference.
The running node does the work and continues meanwhile. Without one, the command reads the
data directory.`,
		Example: "  lp2pnode chain verify\n  lp2pnode chain verify --data-dir ~/our-lab",
	}, node.ReadOnly, func(ctx context.Context, from chainSource, _ []string) error {
		info, err := from.Describe(ctx)
		if err != nil {
			return err
		}
		bar := t.progress("verify")
		err = from.Verify(ctx, bar.show)
		bar.end()
		if c.json {
			result := struct {
				OK bool `json:"ok"`
				*chainInfo
				Error string `json:"error,omitempty"`
			}{OK: err == nil, chainInfo: info}
			if err != nil {
				result.Error = oneLine(err)
			}
			return errors.Join(err, printJSON(t.out, result))
		}
		if err == nil {
			_, err = fmt.Fprintf(t.out, "%s is valid: every block up to %d was verified from genesis\n", info, info.Height)
		}
		return err
	})
}

func newChainRollback(t *terminal, s *settings) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "rollback HEIGHT",
		Short: "Remove all blocks above a height from the data directory of a stopped node.",
		Long: `Make the block at HEIGHT the tip, and delete all blocks above it, those of side branches too.
Their transactions wait for a block again. The other nodes keep their blocks: when the node
runs again, it fetches the chain with the most work from its peers. The command refuses to
remove a final block.`,
		Example: "  lp2pnode chain rollback 1200 --data-dir ~/our-lab",
	}
	s.addFlags(cmd.Flags(), "data-dir", "genesis")
	cmd.RunE = func(cmd *cobra.Command, args []string) (err error) {
		height, err := strconv.ParseUint(args[0], 10, 64)
		if err != nil {
			return usagef("rollback: want a height, got %.60q", args[0])
		}
		o, err := s.options()
		if err != nil {
			return err
		}
		d, err := o.openStopped(node.ReadWrite)
		if err != nil {
			return err
		}
		defer func() { err = errors.Join(err, d.Close()) }()
		removed := d.Ledger().Tip().Tip.Height - height
		bar := t.progress("roll back")
		err = d.Store().Rollback(cmd.Context(), height, bar.show)
		bar.end()
		if err != nil {
			return err
		}
		tip, err := d.Store().HashAt(height)
		if err != nil {
			return err
		}
		_, err = fmt.Fprintf(t.out, "the tip is block %d, %s: %s removed\n", height, tip, count(removed, "block"))
		return err
	}
	return cmd
}

func newChainExplain(t *terminal, s *settings) *cobra.Command {
	c := &command{t: t, settings: s}
	return c.withChain(&cobra.Command{
		Use:   "explain FILE|HASH",
		Short: "Check a block or transaction against every rule, and show the results.",
		Long: `Check a block or transaction against every rule of the protocol. FILE has its canonical JSON
(- is standard input); HASH names one that the node has. A block is checked on its parent. A
transaction is checked at its place in the chain, or at the tip if it has none. The command
fails if a rule is broken.`,
		Example: "  lp2pnode chain explain block.json",
	}, node.ReadOnly, func(ctx context.Context, from chainSource, args []string) error {
		raw, err := c.object(ctx, from, args[0])
		if err != nil {
			return err
		}
		results, err := from.Explain(ctx, raw)
		if err := show(c, printResults)(results, err); err != nil {
			return err
		}
		for _, r := range results {
			if !r.OK {
				return fmt.Errorf("rule %s is broken: want %s, got %s", r.Rule, r.Want, r.Got)
			}
		}
		return nil
	})
}

func printResults(out io.Writer, results []chain.RuleResult) error {
	table := newTable(out, "RULE", "OK", "WANT", "GOT")
	for _, r := range results {
		ok := "yes"
		if !r.OK {
			ok = "NO"
		}
		table.row(string(r.Rule), ok, r.Want, r.Got)
	}
	return table.flush()
}

// object returns the bytes of a block or transaction that HASH or FILE names.
func (c *command) object(ctx context.Context, from chainSource, what string) ([]byte, error) {
	if hash, err := chain.ParseHash(what); err == nil {
		raw, err := from.Object(ctx, hash)
		if raw == nil && err == nil {
			err = fmt.Errorf("%s is no block or transaction that the node knows", hash)
		}
		return raw, err
	}
	const maxBytes = 8<<20 + 2 // a block of any chain, and a line end
	raw, err := readInput(what, c.t.in, maxBytes)
	return bytes.TrimSuffix(raw, []byte("\n")), err
}
