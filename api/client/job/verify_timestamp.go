package job

import (
	"bufio"
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/internal/timestamp"
	"github.com/lp2pnode/lp2pnode/internal/walk"
)

// judgeFunc gathers the facts about a receipt, and returns the verdict.
type judgeFunc = func(receipt []byte, known record.Options) (record.Verdict, error)

// isTimeStamp reports whether Receipt is an RFC 3161 time-stamp. It consumes nothing.
func (o *VerifyOptions) isTimeStamp(ctx context.Context) bool {
	whole := bufio.NewReader(walk.UntilDone(ctx, o.Receipt))
	start, err := whole.Peek(timestamp.HeadBytes)
	if o.Receipt = whole; errors.Is(err, io.EOF) { // a terminal would wait for a second end
		o.Receipt = bytes.NewReader(start)
	}
	return timestamp.Looks(start)
}

// verifyTimeStamp returns the verdict on the time-stamp in Receipt.
func (o *VerifyOptions) verifyTimeStamp(ctx context.Context, judge judgeFunc) (*record.BatchVerdict, error) {
	der, err := io.ReadAll(io.LimitReader(o.Receipt, record.MaxInputBytes+1))
	if err != nil {
		return nil, err
	}
	if len(der) > record.MaxInputBytes {
		return nil, fmt.Errorf("%s is too large for a receipt or a time-stamp", o.Name)
	}
	found, err := timestamp.Unwrap(der)
	if errors.Is(err, timestamp.ErrNoTimeStamp) {
		return nil, fmt.Errorf("cannot check %s: %w", o.Name, err)
	} else if err == nil { // otherwise the verdict names the damage
		der = found.DER
	}
	o.TimeStamp = &record.TimeStamp{DER: der}
	var receipt []byte
	if token, err := timestamp.Parse(der); err == nil { // otherwise the verdict says why not
		if err := o.hashStamped(ctx, token.Imprint); err != nil {
			return nil, err
		}
		if found.Signature != nil && (o.Text != "" || o.File != nil && o.File.SHA256 != sha256.Sum256(found.Signature)) {
			return nil, fmt.Errorf("the time-stamp in %s is for that signature and not for the signed document: verify it without a document, and check the signature with the tool that made it", o.Name)
		}
		if receipt = token.Receipt; receipt == nil && o.Client != nil {
			receipt, o.Unanswered.Node = o.findReceipt(ctx, token.Info)
		}
	}
	if receipt == nil && o.Client != nil {
		o.Node = &record.Node{Name: "the node at " + o.Client.Redacted()}
	}
	verdict, err := judge(receipt, o.Options)
	if err != nil {
		return nil, err
	}
	return &record.BatchVerdict{Verdict: verdict}, nil
}

// hashStamped sets File, and its hash with the function of the time-stamp.
func (o *VerifyOptions) hashStamped(ctx context.Context, imprint timestamp.Imprint) error {
	hash := func(content io.Reader) error {
		sum := imprint.Hash.New()
		file, err := record.HashFile(o.Path, io.TeeReader(content, sum))
		o.File, o.TimeStamp.Digest = &file, sum.Sum(nil)
		return err
	}
	switch info, err := os.Stat(o.Path); {
	case o.Content != nil:
		return walk.Read(ctx, o.Content, hash)
	case o.Path == "":
		return nil
	case err == nil && info.IsDir():
		return fmt.Errorf("%s is a directory, but %s is a time-stamp: pass the file that it is for", o.Path, o.Name)
	}
	return walk.ReadFile(ctx, o.Path, hash)
}

// findReceipt returns the receipt of the earliest record of a file, or nil if the node has none.
// Anybody can record it again, so a record from the demanded sender comes first.
func (o *VerifyOptions) findReceipt(ctx context.Context, content []byte) ([]byte, error) {
	var found *client.RecordEntry
	for page, err := range o.Client.RecordPages(ctx, client.RecordQuery{SHA256: sha256.Sum256(content), Limit: 100}) {
		if err != nil {
			return nil, err
		}
		for _, r := range page.Records {
			if r.File != nil && r.File.Size == uint64(len(content)) && (found == nil || o.meetsSender(&r) && !o.meetsSender(found)) {
				found = &r
			}
		}
		if found != nil && o.meetsSender(found) {
			break
		}
	}
	if found == nil {
		return nil, nil
	}
	receipt, err := o.Client.Receipt(ctx, found.ID)
	if err != nil {
		return nil, err
	}
	return receipt.Canonical(), nil
}

func (o *VerifyOptions) meetsSender(r *client.RecordEntry) bool {
	return (o.From == "" || o.From == r.From) && (o.Organisation == "" || o.Organisation == r.Organisation)
}
