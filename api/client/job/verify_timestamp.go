package job

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/internal/records/timestamp"
)

// judgeFunc gathers the facts about a receipt, and returns the verdict.
type judgeFunc = func(receipt []byte, known record.Options) (record.Verdict, error)

// verifyTimeStamp returns the verdict on a time-stamp.
func (o *VerifyOptions) verifyTimeStamp(ctx context.Context, file io.Reader, judge judgeFunc) (*record.BatchVerdict, error) {
	der, err := io.ReadAll(io.LimitReader(file, record.MaxInputBytes+1))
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
	o.TimeStamp = &record.TimeStamp{DER: der, Others: found.Others}
	var receipt []byte
	if token, err := timestamp.Parse(der); err == nil { // otherwise the verdict says why not
		sum := token.Imprint.Hash.New()
		if err := o.hashFile(ctx, sum); errors.Is(err, errDirectory) {
			return nil, fmt.Errorf("%s is a directory, but %s is a time-stamp: pass the file that it is for", o.Path, o.Name)
		} else if err != nil {
			return nil, err
		}
		if o.Content != nil || o.Path != "" {
			o.TimeStamp.Digest = sum.Sum(nil)
		}
		if found.Signature != nil && (o.Text != "" || o.File != nil && o.File.SHA256 != sha256.Sum256(found.Signature)) {
			return nil, fmt.Errorf("the time-stamp in %s is for that signature and not for the signed document: verify it without a document, and check the signature with the tool that made it", o.Name)
		}
		if receipt = token.Receipt; receipt == nil && o.Client != nil {
			receipt, o.Unanswered.Node = o.findReceipt(ctx, token.Info)
		}
	}
	if receipt == nil && o.Client != nil {
		o.Node = &record.Node{Name: o.nodeName()}
	}
	verdict, err := judge(receipt, o.Options)
	if err != nil {
		return nil, err
	}
	return &record.BatchVerdict{Verdict: verdict}, nil
}

// findReceipt returns the receipt of the earliest record of a file, or nil if the node has none.
// Anybody can record it again, so a record from the demanded sender comes first.
func (o *VerifyOptions) findReceipt(ctx context.Context, content []byte) ([]byte, error) {
	var found *client.RecordEntry
	for page, err := range o.Client.RecordPages(ctx, client.RecordQuery{SHA256: sha256.Sum256(content), Limit: 100, Truncate: true}) {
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
