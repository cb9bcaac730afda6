package main

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/api/client/job"
	"github.com/lp2pnode/lp2pnode/api/web"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/internal/input"
	"github.com/lp2pnode/lp2pnode/internal/records/checkpoint"
	"github.com/lp2pnode/lp2pnode/internal/records/prooffile"
	"github.com/lp2pnode/lp2pnode/internal/records/receiptfile"
	"github.com/lp2pnode/lp2pnode/internal/safefile"
)

// proofTarget is the value of --proof: a new file, or a directory for one.
type proofTarget string

func (t *proofTarget) addFlag(cmd *cobra.Command) {
	cmd.Flags().StringVar((*string)(t), "proof", "", "Write an HTML proof, which can be checked in a browser, to this new `FILE`. If you pass a directory, the proof is named after the document.")
}

func (t proofTarget) isDir() bool {
	info, err := os.Stat(string(t))
	return err == nil && info.IsDir()
}

// path returns the file for the proof of a document.
func (t proofTarget) path(document string) string {
	if t.isDir() {
		return filepath.Join(string(t), prooffile.Name(document))
	}
	return string(t)
}

// check refuses a target before a command sends or waits. document is "" if its name is not known
// yet, and receipt is another file that the command writes.
func (t proofTarget) check(cmd *cobra.Command, document, receipt string) error {
	switch {
	case !cmd.Flags().Changed("proof"):
		return nil
	case t == "":
		return usagef("--proof is empty: pass a new file, or a directory for it")
	case t.isDir() && document == "":
		return nil
	case receipt != "" && filepath.Clean(t.path(document)) == filepath.Clean(receipt):
		return usagef("--proof names the file of the receipt: give each its own")
	}
	if err := safefile.Check(t.path(document)); err != nil {
		return usagef("--proof: %w", err)
	}
	return nil
}

// write writes a proof, and returns its path.
func (t proofTarget) write(document string, access safefile.Access, parts prooffile.Parts, genesis *chain.Params) (string, error) {
	proof, err := web.Proof(parts.Receipt, parts.TlogProof, genesis.Canonical())
	if err != nil {
		return "", err
	}
	path := t.path(document)
	return path, access.Write(path, proof)
}

// addTo writes the proof of the receipt that f describes, with the node's genesis file. source is the file that the
// receipt was read from, or "" if it comes from the node.
func (t proofTarget) addTo(ctx context.Context, node *client.Client, f *receiptFile, document, source string, receipt []byte) error {
	genesis, err := node.Genesis(ctx)
	access := accessOfAnswers(node)
	if source != "" {
		access = safefile.ReadersOf(source, t.path(document))
	}
	if err == nil {
		f.Proof, err = t.write(document, access, prooffile.Parts{Receipt: receipt}, genesis)
	}
	f.File = cmp.Or(f.File, f.Proof)
	return err
}

// documentOf returns the name of a recorded file, or else one for the record.
func documentOf(r *chain.Receipt) string {
	if file := record.Parse(r.Transaction.Data).File; file != nil {
		return file.Name
	}
	return "record-" + chain.NewTransaction(r.Transaction).ID().String()[:12]
}

// writeProof is receipt ID --proof. out is the file of --out, or "".
func (w *waiter) writeProof(ctx context.Context, cmd *cobra.Command, target proofTarget, out string) (*receiptFile, error) {
	if err := target.check(cmd, "", out); err != nil {
		return nil, err
	}
	if err := safefile.Check(out); out != "" && err != nil {
		return nil, err
	}
	r, err := w.receipt(ctx)
	if err != nil {
		return nil, err
	}
	if _, err := record.ParseBatch(r.Transaction.Data); err == nil {
		return nil, usagef("the record is the root of an archive or a log, and no node has its items: run lp2pnode receipt pack with its receipt file")
	}
	f := describeReceipt(ctx, w.node, out, r)
	f.chosen = w.at != ""
	if err := target.addTo(ctx, w.node, f, documentOf(r), "", r.Canonical()); err != nil || out == "" {
		return f, err
	}
	return f, accessOfAnswers(w.node).Write(out, r.Canonical())
}

// printProof names the proof of a receipt, if it has one.
func printProof(out *printer, f *receiptFile) {
	if f.proofKept {
		out.printf("%s is its proof already\n", f.Proof)
	} else if f.Proof != "" {
		out.printf("wrote %s, which opens in a browser\n", f.Proof)
	}
}

func newPack(c *cli) *cobra.Command {
	p := &packer{cli: c}
	cmd := &cobra.Command{
		Use:   "pack RECEIPT",
		Short: "Pack an existing receipt into an HTML proof that can be checked in a browser.",
		Long: `Pack an existing receipt into an HTML proof, a single file that contains the receipt, the genesis
file and the browser verifier. RECEIPT may be the receipt of a record, an archive, a log or a single
item, or an earlier HTML proof. The proof discloses everything in RECEIPT, such as every path in an
archive.

With --tlog-proof, the proof also carries the checkpoint that witnesses have cosigned. It contains
no policy, because recipients check the cosignatures against their own. With --genesis FILE, the
command does not need a node.`,
		Example: "  lp2pnode receipt pack report.json --proof report.html\n  lp2pnode receipt extract archive.jsonl 2025/report.pdf | lp2pnode receipt pack - --proof .",
	}
	p.target.addFlag(cmd)
	cmd.Flags().StringVar(&p.genesis, "genesis", "", "Use this genesis `FILE` instead of asking a node.")
	cmd.Flags().StringVar(&p.tlogProof, "tlog-proof", "", "Include this `FILE`, which lp2pnode checkpoint proof wrote for RECEIPT.")
	return c.withSettings(c.withAPI(cmd), func(ctx context.Context, args []string) error {
		if !cmd.Flags().Changed("proof") {
			return usagef("--proof is missing: pass a new file, or a directory for it")
		}
		if err := refuseEmpty(cmd, "genesis", "tlog-proof"); err != nil {
			return err
		}
		if err := p.target.check(cmd, "", ""); err != nil {
			return err
		}
		return p.run(ctx, args[0])
	}, "data-dir")
}

// packer is the command receipt pack.
type packer struct {
	*cli
	target    proofTarget
	genesis   string // --genesis
	tlogProof string // --tlog-proof
}

func (p *packer) run(ctx context.Context, path string) error {
	parts, err := readProofParts(path, p.in)
	if err != nil {
		return asUsage(err)
	}
	rules, err := p.rules(ctx)
	if err != nil {
		return err
	}
	found, err := job.Verify(ctx, path, job.VerifyOptions{Genesis: rules, Accept: record.Acceptable(), Receipt: bytes.NewReader(parts.Receipt)})
	if err != nil {
		return asUsage(err)
	}
	if found.Result == record.NotValid || found.Receipt == nil {
		return fmt.Errorf("its proof would say %s", found)
	}
	if p.tlogProof != "" {
		if parts.TlogProof, err = readTlogProofOf(found.Receipt, p.tlogProof); err != nil {
			return usagef("--tlog-proof: %w", err)
		}
	}
	document := documentOf(found.Receipt)
	if found.Item != "" {
		document = found.Item[strings.LastIndexByte(found.Item, '/')+1:]
	} else if found.Format != "" && path != "-" {
		document = strings.TrimSuffix(filepath.Base(path), filepath.Ext(path))
	}
	written, err := p.target.write(document, accessOfCopy(path, p.target.path(document)), parts, &rules.Params)
	if err != nil {
		return err
	}
	return p.showf(map[string]string{"proof": written}, "wrote %s, which opens in a browser\n", written)
}

// rules returns those of --genesis, or of the node.
func (p *packer) rules(ctx context.Context) (*chain.Rules, error) {
	if p.genesis != "" {
		params, err := readGenesis(p.genesis, nil)
		if err != nil {
			return nil, usagef("--genesis: %w", err)
		}
		return chain.NewRules(params)
	}
	node, err := p.options.clientOfAnyHistory(ctx)
	if err != nil {
		return nil, err
	}
	params, err := node.Genesis(ctx)
	if err != nil {
		return nil, err
	}
	return chain.NewRules(*params)
}

// readTlogProofOf reads a tlog-proof, and refuses that of another receipt. Only a policy can check more.
func readTlogProofOf(r *chain.Receipt, path string) ([]byte, error) {
	raw, err := readInput(path, nil, checkpoint.MaxBytes)
	if err != nil {
		return nil, err
	}
	proof, err := checkpoint.ParseProof(raw)
	switch {
	case err != nil:
		return nil, fmt.Errorf("%s: %w", path, err)
	case proof.Height != r.Tip.Height || proof.Block != (chain.Hash{}) && proof.Block != r.Tip.Hash:
		return nil, fmt.Errorf("%s is not for the receipt's block %d: make it from this receipt, with lp2pnode checkpoint proof", path, r.Tip.Height)
	}
	return raw, nil
}

// readProofParts reads a receipt of any kind, or the parts of a proof.
func readProofParts(path string, stdin io.Reader) (p prooffile.Parts, err error) {
	p.Receipt, err = readInputWith(path, stdin, func(file io.Reader) ([]byte, error) {
		f, err := receiptfile.Read(file)
		switch {
		case errors.Is(err, prooffile.ErrDamaged):
			return nil, fmt.Errorf("%s is a %w", path, err)
		case errors.As(err, new(*receiptfile.UnsupportedError)):
			return nil, fmt.Errorf("cannot pack %s: %w", path, err)
		case err != nil:
			return nil, err
		case f.Kind == receiptfile.TimeStamp:
			return nil, fmt.Errorf("%s is a time-stamp, which a browser cannot check: pass it on as it is, for lp2pnode verify", path)
		}
		p.TlogProof = f.TLogProof
		return input.ReadAll(f.Body, prooffile.MaxBytes)
	})
	return p, err
}
