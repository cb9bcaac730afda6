package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"
	"golang.org/x/text/unicode/norm"

	"github.com/lp2pnode/lp2pnode/api/client/job"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/internal/records/receiptfile"
	"github.com/lp2pnode/lp2pnode/internal/records/recordkind"
	"github.com/lp2pnode/lp2pnode/internal/safefile"
)

// recordProof is the flag --proof of record.
type recordProof struct {
	target   proofTarget
	document string         // its name; empty for a text or a stream
	existing *chain.Receipt // of a proof of that document which the target is already, or nil
}

// checkProof refuses --proof before anything is sent. As with --receipt, you can repeat a command.
func (r *recorder) checkProof(ctx context.Context, cmd *cobra.Command, q *recordRequest) error {
	p, file := &r.proof, q.Path
	if !cmd.Flags().Changed("proof") {
		return nil
	}
	if abs, err := filepath.Abs(file); q.info != nil && err == nil {
		p.document = norm.NFC.String(filepath.Base(abs))
	}
	path := p.target.path(p.document)
	if q.kind == recordkind.Archive && p.target != "" && isWithin(filepath.Dir(path), file) {
		return usagef("--proof: %s would be a new file in the recorded directory: choose a place outside it", path)
	}
	err := p.target.check(cmd, p.document, r.receipt)
	if !errors.Is(err, safefile.ErrExists) || r.again || readableAgain(file) == "" || readableAgain(path) == "" {
		return err
	}
	found, unread := job.Verify(ctx, path, job.VerifyOptions{Subject: r.subject, Accept: record.Acceptable(), Path: file})
	if unread != nil || found.Code != record.CodeNoTrust || !isProofFile(path) {
		return err
	}
	p.existing = found.Receipt
	return nil
}

func isProofFile(path string) (isProof bool) {
	_, err := readInputWith(path, nil, func(file io.Reader) ([]byte, error) {
		found, err := receiptfile.Read(file)
		isProof = found.InHTML
		return nil, err
	})
	return isProof && err == nil
}

// isWithin reports whether a directory is another one, or lies below it.
func isWithin(dir, top string) bool {
	want, err := os.Stat(top)
	if err != nil {
		return false
	}
	for below := os.FileInfo(nil); ; dir += string(filepath.Separator) + ".." { // which follows links, unlike filepath.Dir
		info, err := os.Stat(dir)
		if err != nil || below != nil && os.SameFile(info, below) {
			return false
		}
		if os.SameFile(info, want) {
			return true
		}
		below = info
	}
}

// addProof writes the proof of a record, if --proof asks for one.
func (r *recorder) addProof(ctx context.Context, f *receiptFile, receipt *chain.Receipt) error {
	p, raw := r.proof, receipt.Canonical()
	if p.target == "" {
		return nil
	}
	kept, err := r.keepsProof(ctx, receipt)
	if kept {
		f.Proof, f.proofKept = p.target.path(p.document), true
		f.File = cmp.Or(f.File, f.Proof)
		return nil
	}
	later := "lp2pnode receipt " + f.Transaction.String()
	if r.receipt != "" { // that of an archive has its items too
		later = "lp2pnode receipt pack " + printable(pathArgument(r.receipt))
	}
	if r.receipt != "" && err == nil {
		parts, unread := readProofParts(r.receipt, nil)
		raw, err = parts.Receipt, unread
	}
	if err == nil {
		err = p.target.addTo(ctx, r.node, f, cmp.Or(p.document, documentOf(receipt)), r.receipt, raw)
	}
	if err != nil {
		return fmt.Errorf("it is recorded, but has no proof yet (to get it: %s --proof FILE%s): %w", later, r.nodeFlags(), err)
	}
	return nil
}

// keepsProof reports whether the target is a proof of a record already, and valid at the node. If the
// chain has given up the blocks of such a proof, keepsProof moves it aside for a new one.
func (r *recorder) keepsProof(ctx context.Context, receipt *chain.Receipt) (bool, error) {
	held, tx := r.proof.existing, receipt.Transaction
	if held == nil || held.Transaction.From != tx.From {
		return false, nil
	}
	heldTx := chain.NewTransaction(held.Transaction)
	sameID := heldTx.ID() == chain.NewTransaction(tx).ID()
	if !sameID && (heldTx.Data != tx.Data || r.rules.VerifyTransactions([]*chain.Transaction{heldTx}) != nil) {
		return false, nil
	}
	if current, err := r.node.RenewReceipt(r.keepTrying(ctx), held); err != nil || current == held {
		return err == nil && sameID, err
	}
	path := r.proof.target.path(r.proof.document)
	old, err := safefile.MoveAside(path)
	if err == nil {
		r.warn(fmt.Errorf("the proof %s was not valid at the node, as after a reorg or a recovery, so it is made again: replace its copies (the old one is now %s)", path, old))
	}
	return false, err
}

// receiptFlags returns the flags with which receipt ID writes the files that record could not.
func (r *recorder) receiptFlags() (flags string) {
	if r.receipt != "" {
		flags = " --out " + pathArgument(r.receipt)
	}
	if r.proof.target != "" {
		flags += " --proof " + pathArgument(string(r.proof.target))
	}
	return printable(flags)
}
