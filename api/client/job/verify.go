package job

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/api/client/archive"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/internal/input"
	"github.com/lp2pnode/lp2pnode/internal/records/receiptfile"
	"github.com/lp2pnode/lp2pnode/internal/records/walk"
	"github.com/lp2pnode/lp2pnode/internal/recoveries/guard"
)

// VerifyOptions say what to compare with a receipt, and which node to ask.
type VerifyOptions struct {
	// Options are what you trust and demand. Leave out File and the answers of a node, which Verify adds.
	record.Options

	Path    string    // of the file, directory or log that must be on record; a pipe works too
	Content io.Reader // if not nil, it is read in place of Path, which then only names it
	Receipt io.Reader // if not nil, it is read in place of the receipt's file

	// Client is a node that you trust, or nil. Its chain must have the receipt's blocks. Unless IfNeeded is set,
	// the result is at best NotProved if the node does not answer, or keeps another chain than Genesis.
	Client *client.Client
	// NodeName is what the verdict calls that node. The default is "the node at URL".
	NodeName string
	// IfNeeded means that the node is just at hand. Verify then asks it only for Current, or if
	// neither Trust nor Genesis can prove the receipt, and ignores it if it has another chain.
	IfNeeded bool
	// MayKeepOtherChain means that Client was not chosen for this receipt. If the receipt leads to Trust, but is not signed for
	// the chain of Client, the result is then NotProved instead of NotValid.
	MayKeepOtherChain bool
	// CheckChain, if not nil, gets the genesis hash of Client. If it returns an error, that node proves nothing, and the
	// result is at best NotProved. It is not called for a receipt of one of Predecessors.
	CheckChain func(genesis chain.Hash) error
	// LocalNodes are nodes that you trust, but do not require. The first one that answers, and is up to date on the chain of
	// the receipt, takes the place of Client, and is asked even with IfNeeded. If there is none, a node that refuses
	// the Token of its client does so, because it may know of a stolen key.
	LocalNodes []*client.Client
	// PreferChain lets Verify call that method of Client with the ledger of the receipt, which is Genesis or one of
	// Predecessors. Set it if Client has sent no request yet, and may have nodes of several ledgers.
	PreferChain bool

	// Checkpoints is the directory or URL of a published log, from which Verify takes TLogProof. It needs Policy.
	Checkpoints string

	// Exclude, if not nil, leaves files out of the comparison of a directory with an archive.
	Exclude *record.Patterns

	// LeftOut, if not nil, gets each entry of a directory that is no file or cannot be read.
	LeftOut func(path string, why error)
}

// Verify returns the verdict of lp2pnode verify on a receipt of any kind: that of one record, the
// receipt file of an archive or a log, or the proof of one item. Format is empty for the first kind.
// Of a proof in HTML it takes the receipt, and neither the checker nor the genesis file.
// An RFC 3161 time-stamp carries its receipt, or gets it from Client.
// A folder of RecordOptions.Receipts stands for its newest file.
//
// If the node has adopted a recovery that neither Recoveries nor [client.Client.TrustRecoveries] names, its answers do
// not count, and the result is at best NotProved.
//
// An error means that an input cannot be read, so there is no verdict. A node that fails is no
// error: the verdict says what is not known without it.
func Verify(ctx context.Context, receiptFile string, o VerifyOptions) (*record.BatchVerdict, error) {
	receiptFile, err := o.chooseFile(receiptFile)
	if err != nil {
		return nil, err
	}
	o.Name = cmp.Or(o.Name, receiptFile)
	readCheckpoints, err := o.openCheckpoints()
	if err != nil {
		return nil, err
	}
	o.Recoveries = slices.Concat(o.Recoveries, o.Client.TrustedRecoveries())
	ctx, refused := guard.Only(ctx, o.Recoveries...)
	o.preferChain(o.Genesis) // for a time-stamp that carries no receipt
	file, err := o.openReceipt(ctx, receiptFile)
	if err != nil {
		return unopened(err)
	}
	defer file.close()
	if o.TLogProof == nil {
		o.TLogProof = file.TLogProof // which counts only with the caller's Policy
	}
	allowForGrowth := watchGrowth(file.path)
	judge := func(receipt []byte, known record.Options) (record.Verdict, error) {
		if r, err := record.ParseReceiptOfAnyVersion(receipt); err == nil {
			o.chooseLocalNode(ctx, &r.Transaction)
			if o.needsNode(r) {
				o.askNode(ctx, r, &known)
				allowForGrowth(&known)
			}
			readCheckpoints(ctx, r, &known)
		}
		known.Adopted = slices.Concat(known.Adopted, refused.Unnamed())
		return record.Verify(receipt, known), ctx.Err()
	}
	switch file.Kind {
	case receiptfile.Single:
		return o.verifySingle(ctx, file.Body, judge)
	case receiptfile.TimeStamp:
		return o.verifyTimeStamp(ctx, file.Body, judge)
	}
	return archive.Verify(ctx, file.path, o.Path, archive.VerifyOptions{
		Options: o.Options, Text: file.Body, Content: o.Content, VerifyReceipt: judge, LeftOut: o.LeftOut, Exclude: o.Exclude,
	})
}

// verifySingle returns the verdict on the receipt of one record.
func (o *VerifyOptions) verifySingle(ctx context.Context, file io.Reader, judge judgeFunc) (*record.BatchVerdict, error) {
	receipt, err := input.ReadAll(file, record.MaxInputBytes)
	if err != nil {
		return nil, o.unreadable(err)
	}
	if err := o.hashFile(ctx, io.Discard); errors.Is(err, errDirectory) {
		if _, err := record.ParseReceiptOfAnyVersion(receipt); err == nil { // otherwise the verdict says that it is damaged
			return nil, fmt.Errorf("%s is a directory, but %s is the receipt of one record: pass the recorded file, or the receipt file of the archive", o.Path, o.Name)
		}
	} else if err != nil {
		return nil, err
	}
	verdict, err := judge(receipt, o.Options)
	if err != nil {
		return nil, err
	}
	return &record.BatchVerdict{Verdict: verdict}, nil
}

var errDirectory = errors.New("it is a directory")

// hashFile sets File to what one record is compared with, and writes that content to also.
func (o *VerifyOptions) hashFile(ctx context.Context, also io.Writer) error {
	hash := func(content io.Reader) error {
		file, err := record.HashFile(o.Path, io.TeeReader(content, also))
		o.File = &file
		return err
	}
	switch info, err := os.Stat(o.Path); {
	case o.Content != nil:
		return walk.Read(ctx, o.Content, hash)
	case o.Path == "":
		return nil
	case err == nil && info.IsDir():
		return errDirectory
	}
	return walk.ReadFile(ctx, o.Path, hash)
}
