package main

import (
	"context"
	"fmt"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/input"
	"github.com/lp2pnode/lp2pnode/internal/safefile"
	"github.com/lp2pnode/lp2pnode/node"
)

func newReceipt(c *cli) *cobra.Command {
	var out, at string
	var proof proofTarget
	cmd := &cobra.Command{
		Use:   "receipt ID",
		Short: "Get a receipt, which proves a transaction offline.",
		Long: `Get the receipt of a transaction. Anyone who knows the hash of the receipt's last block can check it
with lp2pnode verify, and on a chain with validators the genesis file is sufficient. The command
waits until the transaction is finalized or, on a chain without validators, has 6 confirmations.

With --at, the receipt leads to a later block of your choice, such as one whose hash has been
published. In that case, the command does not wait.

With --proof, the receipt is written as an HTML proof, a single file that can be checked in a
browser.`,
		Example: "  lp2pnode receipt ID --out report.json\n  lp2pnode receipt ID --proof report.html\n  lp2pnode receipt ID --at HASH --out report.json",
		Args: func(_ *cobra.Command, args []string) error { // checkArgs would take the second for a command
			switch {
			case len(args) == 0:
				return usagef("ID is missing; see lp2pnode receipt --help")
			case len(args) > 1:
				return usagef("unexpected argument %.60q after %.64q%s; see lp2pnode receipt --help", args[1], args[0], didYouMean(args[0], []string{"erase", "extract", "pack"}))
			}
			return nil
		},
	}
	cmd.Flags().StringVar(&out, "out", "", "Write the receipt to this new `FILE` instead of standard output.")
	cmd.Flags().StringVar(&at, "at", "", "Make the receipt lead to the `BLOCK` with this height or hash.")
	proof.addFlag(cmd)
	cmd.AddCommand(newExtract(c), newErase(c), newTrim(c), onlyReads(newPack(c)))
	return c.withNode(onlyReads(cmd), func(ctx context.Context, node *client.Client, args []string) error {
		ctx = waitWhileBehind(c.keepTrying(ctx))
		id, err := c.transactionID(ctx, node, args[0])
		if err != nil {
			return err
		}
		w := newWaiter(c, node, id)
		if cmd.Flags().Changed("at") {
			if w.at, err = c.parseAt(ctx, node, at); err != nil {
				return err
			}
		}
		if cmd.Flags().Changed("proof") {
			return c.show(printReceiptFile)(w.writeProof(ctx, cmd, proof, out))
		}
		if out != "" {
			return c.show(printReceiptFile)(w.writeReceipt(ctx, out))
		}
		r, err := w.receipt(ctx)
		if err == nil {
			c.out.printf("%s\n", r.Canonical())
		}
		return err
	})
}

// parseAt reads --at, and returns it in the form of the API.
func (c *cli) parseAt(ctx context.Context, node *client.Client, text string) (string, error) {
	text, err := c.blockRef(ctx, node, text)
	if err != nil {
		return "", err
	}
	if hash, err := parseID(text); err == nil {
		return hash.String(), nil
	}
	height, err := input.Height(text)
	if err != nil {
		return "", usagef("--at: want the height or the hash of a block, got %.80q", text)
	}
	return strconv.FormatUint(height, 10), nil
}

// receipt waits for the confirmations of a transaction that the node knows, and returns its receipt.
func (w *waiter) receipt(ctx context.Context) (*chain.Receipt, error) {
	if w.at != "" {
		r, err := w.node.ReceiptAt(ctx, w.id, w.at)
		return r, orNotYet(err, w.node, fmt.Sprintf("transaction %s or block %s", w.id, w.at))
	}
	about, err := w.node.Status(ctx)
	if err != nil {
		return nil, err
	}
	w.final = about.Final != nil
	defer w.line.end()
	r, err := w.node.WaitForReceipt(ctx, w.id, func(s *client.TxStatus) {
		if w.show(s.State, w.receiptText(s)) || w.checkIsDue() {
			w.warn(ctx)
		}
	})
	return r, orNotYet(err, w.node, "transaction "+w.id.String())
}

// writeReceipt waits for the receipt, and writes it to a new file.
func (w *waiter) writeReceipt(ctx context.Context, path string) (*receiptFile, error) {
	if err := safefile.Check(path); err != nil {
		return nil, err
	}
	r, err := w.receipt(ctx)
	if err != nil {
		return nil, err
	}
	f := describeReceipt(ctx, w.node, path, r)
	f.chosen = w.at != ""
	return f, accessOfAnswers(w.node).Write(path, r.Canonical())
}

// describeReceipt returns what to say about a receipt in a file.
func describeReceipt(ctx context.Context, api *client.Client, path string, r *chain.Receipt) *receiptFile {
	status, _ := localStatus(ctx, api)
	return newReceiptFile(status, path, r)
}

// describeReceipt is like the function, but makes no request after prepare.
func (s *sender) describeReceipt(path string, r *chain.Receipt) *receiptFile {
	return newReceiptFile(s.surveyed.status, path, r)
}

// newReceiptFile takes the path of the genesis file from the result of localStatus, which may be nil.
func newReceiptFile(status *client.Status, path string, r *chain.Receipt) *receiptFile {
	id := chain.NewTransaction(r.Transaction).ID()
	f := &receiptFile{File: path, Transaction: id, Tip: r.Tip.Cursor(), Final: r.Finality != nil, genesis: "FILE", recoveries: r.Finality.Recoveries()}
	if status != nil && status.DataDir != "" {
		f.genesis = filepath.Join(status.DataDir, node.GenesisFile)
	}
	return f
}

// recoveryFlags returns the flags by which a user of verify trusts recoveries.
func recoveryFlags(hashes []chain.Hash) (flags string) {
	for _, h := range hashes {
		flags += " --recovery " + h.String()
	}
	return flags
}

// receiptFile is the JSON about a receipt in a file.
type receiptFile struct {
	File        string       `json:"file"`
	Transaction chain.Hash   `json:"transaction"`
	Tip         chain.Cursor `json:"tip"`
	Final       bool         `json:"final"`           // the receipt proves that Tip is final
	Proof       string       `json:"proof,omitempty"` // the file of --proof; it is File too if there is no other

	proofKept  bool         // an earlier command has written Proof
	recorded   string       // path of the recorded file, if known
	chosen     bool         // the user chose Tip with --at
	genesis    string       // path of the genesis file, or a placeholder
	recoveries []chain.Hash // that the receipt depends on
}

func printReceiptFile(out *printer, w *receiptFile) {
	file := ""
	if w.recorded != "" {
		file = " --file " + pathArgument(w.recorded)
	}
	who, trust := fmt.Sprintf("trusts the hash of block %d", w.Tip.Height), "--trust "+w.Tip.Hash.String()
	if w.Final && !w.chosen {
		who, trust = "has the genesis file of the chain", "--genesis "+shellQuote(w.genesis)+recoveryFlags(w.recoveries)
	}
	if w.File != w.Proof {
		out.printf("wrote %s\n", w.File)
	}
	printProof(out, w)
	out.printf("Everybody who %s can check it:\n\n    lp2pnode verify %s%s %s\n", who, pathArgument(w.File), file, trust)
}

// pathArgument returns a path for a suggested command, which must take it neither for a flag nor for
// the home directory.
func pathArgument(path string) string {
	if strings.HasPrefix(path, "-") || strings.HasPrefix(path, "~") {
		path = "./" + path
	}
	return shellQuote(path)
}
