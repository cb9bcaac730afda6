package main

import (
	"bytes"
	"cmp"
	"context"
	"crypto/ed25519"
	"io"
	"os"

	"github.com/spf13/cobra"

	"github.com/lp2pnode/lp2pnode/api/client/archive"
	"github.com/lp2pnode/lp2pnode/api/client/job"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/internal/records/receiptfile"
	"github.com/lp2pnode/lp2pnode/internal/safefile"
)

// NOT VALID is an accusation, so a document in the place of the receipt must end as a mistake of usage.

// verifyArgs refuses a second argument, and says which of the two belongs after --file.
func verifyArgs(cmd *cobra.Command, args []string) error {
	switch {
	case len(args) < 2:
		return nil
	case len(args) == 2 && !isReceiptFile(args[0]) && isReceiptFile(args[1]):
		return swappedError(args[1], args[0])
	}
	return unexpectedArg(cmd, args[1])
}

func swappedError(receipt, document string) error {
	return usagef("%s is the receipt, so it comes first, and the document follows --file: pass %s --file %s",
		receipt, pathArgument(receipt), pathArgument(document))
}

// readHead returns the start of a regular file. It leaves pipes alone, which can be read only once.
func readHead(path string) (head []byte, isRead bool) {
	if info, err := os.Stat(path); err != nil || !safefile.IsFile(info.Mode()) {
		return nil, false
	}
	f, err := os.Open(path)
	if err != nil {
		return nil, false
	}
	defer f.Close()
	head, err = io.ReadAll(io.LimitReader(f, receiptfile.HeadBytes))
	return head, err == nil
}

func isDirectory(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.IsDir()
}

// isReceiptFile reports whether a path is that of a receipt of any kind, or of a folder of receipt files.
func isReceiptFile(path string) bool {
	newest, err := archive.Newest(path)
	if err != nil {
		return false
	}
	head, _ := readHead(newest)
	return len(head) > 0 && receiptfile.Resembles(head)
}

// givenReceipt is what the user has passed as RECEIPT.
type givenReceipt struct {
	path  string
	stdin io.Reader // nil unless path is "-"
	head  bytes.Buffer
}

func newGivenReceipt(path string, stdin io.Reader) *givenReceipt {
	g := &givenReceipt{path: path}
	if path == "-" {
		g.stdin = io.MultiReader(io.TeeReader(io.LimitReader(stdin, receiptfile.HeadBytes), &g.head), stdin)
	}
	return g
}

// isDocument reports whether RECEIPT is known to be something else than a receipt, even a damaged one.
func (g *givenReceipt) isDocument() bool {
	if g.stdin != nil {
		return !receiptfile.Resembles(g.head.Bytes())
	}
	if isDirectory(g.path) {
		return !isReceiptFile(g.path)
	}
	head, isRead := readHead(g.path)
	return isRead && !receiptfile.Resembles(head)
}

// findSlip returns the mistake of usage that explains why a check has failed, or nil. found is nil if there is no
// verdict, and an error has said why.
func (g *givenReceipt) findSlip(ctx context.Context, o job.VerifyOptions, found *record.BatchVerdict) error {
	isDocument := g.isDocument()
	if o.Content == nil && isReceiptFile(o.Path) && (isDocument || g.fitsIfSwapped(ctx, o, found)) {
		return swappedError(o.Path, g.path)
	}
	if found == nil {
		return nil
	}
	if !isDocument {
		return findTrustedGenesis(o.Options, found)
	}
	name := g.path
	if g.stdin != nil {
		name = "standard input"
	}
	return usagef("cannot check %s: it is not a receipt, so pass the file that lp2pnode record --receipt wrote, and the document with --file", name)
}

// fitsIfSwapped covers a document that looks like a receipt, or is one. The swapped pair may lack a trust anchor.
func (g *givenReceipt) fitsIfSwapped(ctx context.Context, o job.VerifyOptions, found *record.BatchVerdict) bool {
	if _, isFile := readHead(g.path); !isFile || g.stdin != nil { // A pipe cannot be read again.
		return found != nil && found.Code == record.CodeDamaged && !isDirectory(g.path)
	}
	receipt := o.Path
	o.Path = g.path
	o.Current = false // The swap is a slip even if the record has been replaced since.
	o.Accept = record.Acceptable()
	swapped, err := job.Verify(ctx, receipt, o)
	return err == nil && swapped.Result != record.NotValid
}

// findTrustedGenesis returns an error if --trust has the genesis hash of the receipt's chain. That needs no genesis file,
// because the sender's signature covers the hash.
func findTrustedGenesis(o record.Options, found *record.BatchVerdict) error {
	r := found.Receipt
	if o.Trust == nil || r == nil || !isSignedFor(&r.Transaction, *o.Trust) {
		return nil
	}
	const slip = "--trust: that is the genesis hash of the receipt's chain, but the flag takes the hash of block %d: "
	rules := cmp.Or(found.Predecessor, o.Genesis)
	switch {
	case r.Finality == nil:
		return usagef(slip+"ask somebody whom you trust for that hash, which lp2pnode block %[1]d shows", r.Tip.Height)
	case rules != nil && rules.Genesis().Hash == *o.Trust:
		return usagef(slip+"your genesis file has this genesis hash, so it is the right file, and you can leave out --trust", r.Tip.Height)
	}
	return usagef(slip+"ask a member for the genesis file, check that lp2pnode genesis hash FILE prints your hash, "+
		"and pass --genesis FILE instead", r.Tip.Height)
}

func isSignedFor(tx *chain.Transaction, genesis chain.Hash) bool {
	key, err := tx.From.Key()
	return err == nil && len(key) == ed25519.PublicKeySize && ed25519.Verify(key, tx.SignedBytes(genesis), tx.Signature[:])
}

// findSwappedGenesis returns an error if the receipt follows --genesis, and the genesis file is in its place.
func findSwappedGenesis(path, genesis string) error {
	if _, isFile := readHead(path); !isFile || !isReceiptFile(genesis) {
		return nil
	}
	if _, err := readGenesis(path, nil); err != nil {
		return nil
	}
	return usagef("%s is the receipt, so it comes first, and the genesis file follows --genesis: pass %s --genesis %s",
		genesis, pathArgument(genesis), pathArgument(path))
}
