package main

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/cmd/internal/screen"
	"github.com/lp2pnode/lp2pnode/internal/input"
	"github.com/lp2pnode/lp2pnode/internal/token"
	"github.com/lp2pnode/lp2pnode/p2p"
)

func newChainSubmit(c *cli) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "submit [FILE]",
		Short: "Hand blocks or signed payments to a running node.",
		Long: `Hand a block to a running node. Pass a FILE with its JSON in any layout, or pipe the block into the
command. The node validates it like a block from gossip, and never mines or signs it. The command
needs the node's API token, which it finds by itself on the node's machine. For several blocks, put
one on each line, the parent first. The command then stops at the first that the node does not store.

With --json, the field outcome has one of these values:

    stored          the node has stored the block, and published it to its peers
    known           the node had the block already
    refused         the block breaks a rule, or is too far behind the tip
    early           its timestamp is too far ahead of the node's clock
    unknown_parent  the node does not have the block before it

The exit status is 0 for stored and known, even if the block is on a side branch, and 1 otherwise.` + aboutSubmittingPayments,
		Example: "  lp2pnode chain mine --text 'Hello, world' | lp2pnode chain submit\n  lp2pnode chain submit block.json --json\n  lp2pnode chain submit payouts.jsonl --wait",
	}
	waits := cmd.Flags().Bool("wait", false, "Wait until each payment is settled or replaced.")
	var timeout time.Duration
	addTimeoutFlag(cmd, &timeout)
	return c.withNode(c.withWide(cmd), func(ctx context.Context, node *client.Client, args []string) error {
		if _, err := localStatus(ctx, node); err != nil { // The user need not wait for the input to learn that.
			return err
		}
		if _, typed := screen.Descriptor(c.in); typed && len(args) == 0 {
			return usagef("the block is missing: pass a FILE, or pipe the output of lp2pnode chain mine into this command")
		}
		path := cmp.Or(first(args), "-")
		text, err := readText(ctx, path, c.in, client.MaxPaymentFile)
		if err != nil {
			return asUsage(err)
		}
		return withTimeout(ctx, timeout, func(ctx context.Context) error {
			values := input.NewScanner(bytes.NewReader(text), len(text)+1)
			switch hasValue := values.Scan(); {
			case hasValue && isTransaction(values.Bytes()):
				return c.submitPayments(ctx, node, cmp.Or(first(args), "standard input"), text, *waits)
			case strings.EqualFold(filepath.Ext(path), ".csv"):
				return usagef("%s is not signed yet: run lp2pnode send --list with it, and submit the file of --out", path)
			case *waits:
				return usagef("--wait is for a file of lp2pnode send --out, and this does not begin with a signed payment")
			}
			return c.submitBlocks(ctx, node, splitJSON(text))
		})
	})
}

// splitJSON returns the values of a text in the canonical layout. A text that does not begin with JSON stays whole, and a later
// line stays as it is, so that the node names the rule that it breaks.
func splitJSON(text []byte) (all [][]byte) {
	values := input.NewScanner(bytes.NewReader(text), len(text)+1)
	for values.Scan() {
		value, err := input.JSON(values.Bytes())
		if err != nil && len(all) == 0 {
			break
		} else if err != nil {
			value = bytes.Clone(values.Bytes())
		}
		all = append(all, value)
	}
	if len(all) == 0 || values.Err() != nil {
		return [][]byte{canonicalOrRaw(text)}
	}
	return all
}

// submitBlocks stops at the first block that the node does not store.
func (c *cli) submitBlocks(ctx context.Context, node *client.Client, blocks [][]byte) error {
	if _, err := authorize(ctx, node); err != nil {
		return err
	}
	for i, raw := range blocks {
		result, err := node.SubmitBlock(ctx, raw)
		if err != nil {
			return adviseSubmitter(ctx, node, err)
		}
		if err := c.show(printSubmittedBlock)(result, nil); err != nil {
			return err
		}
		if err := notStored(result); err != nil && len(blocks) > 1 {
			return fmt.Errorf("stopped after %d of %d blocks, because %w", i, len(blocks), err)
		} else if err != nil {
			return err
		}
	}
	return nil
}

// adviseSubmitter says what to do if a node has not even looked at a block.
func adviseSubmitter(ctx context.Context, node *client.Client, err error) error {
	switch problemOf(err).Status {
	case http.StatusUnauthorized, http.StatusForbidden:
		if token.Mistake(node.Token) != "" { // the error names it
			return err
		}
		if status, failed := node.Status(ctx); failed == nil && strings.HasPrefix(status.Agent, p2p.EphemeralAgent) {
			return fmt.Errorf("the node at %s is ephemeral, so it has no file with the API token that this needs: "+
				"set %s to the token that it prints if you start it with --log-format human, or run a development chain with lp2pnode --dev", node.Redacted(), tokenVariable)
		}
		return fmt.Errorf("the node at %s takes blocks only with its API token: "+
			"set %s to the content of the file api.token in its data directory", node.Redacted(), tokenVariable)
	}
	return err
}

// printSubmittedBlock reports a block that the node has. notStored reports the others.
func printSubmittedBlock(out *printer, r *client.SubmittedBlock) {
	place := "on the best chain"
	if !r.Best {
		place = "on a side branch, because another branch has won"
	}
	switch r.Outcome {
	case client.BlockStored:
		out.printf("stored and published block %d, %s\nIt is %s.\n", r.Height, r.Hash, place)
	case client.BlockKnown:
		out.printf("the node already has block %d, %s\nIt is %s.\n", r.Height, r.Hash, place)
	}
}

// notStored returns why the node does not have a submitted block, or nil if it has.
func notStored(r *client.SubmittedBlock) error {
	switch r.Outcome {
	case client.BlockStored, client.BlockKnown:
		return nil
	case client.BlockRefused:
		return fmt.Errorf("the block is refused: %s", r.Detail)
	case client.BlockEarly:
		return fmt.Errorf("block %d is early: %s", r.Height, r.Detail)
	}
	return fmt.Errorf("block %d is not stored: %s", r.Height, r.Detail)
}

// maxBlockFile is the size of the largest block of any chain, with room for its indentation.
const maxBlockFile = 24 << 20

// readJSON returns a block or transaction from a file, or for "-" from stdin, in the canonical layout.
// A text that is not JSON stays as it is, so that the node names the rule that it breaks.
func readJSON(ctx context.Context, path string, stdin io.Reader) ([]byte, error) {
	text, err := readText(ctx, path, stdin, maxBlockFile)
	return canonicalOrRaw(text), err
}

func canonicalOrRaw(text []byte) []byte {
	if canonical, err := input.JSON(text); err == nil {
		return canonical
	}
	return bytes.TrimSpace(text)
}

// readText returns the JSON in a file, or for "-" in stdin, and refuses an empty text.
func readText(ctx context.Context, path string, stdin io.Reader, limit int64) ([]byte, error) {
	var raw []byte
	done := make(chan error, 1)
	go func() { // a read cannot be cancelled: it ends with the program
		var err error
		raw, err = readInput(path, stdin, limit)
		done <- err
	}()
	select {
	case <-ctx.Done():
		return nil, ctx.Err()
	case err := <-done:
		if err := cmp.Or(ctx.Err(), err); err != nil { // Ctrl-C also ends the program that writes to the pipe
			return nil, err
		}
	}
	isEmpty := len(bytes.TrimSpace(raw)) == 0
	if isEmpty && path == "-" {
		return nil, usagef("standard input is empty: pipe JSON into the command, or pass a FILE")
	}
	if isEmpty {
		return nil, usagef("%s is empty: check the command that wrote it", path)
	}
	return raw, nil
}
