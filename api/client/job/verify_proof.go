package job

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	"github.com/lp2pnode/lp2pnode/chain/input"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/internal/prooffile"
	"github.com/lp2pnode/lp2pnode/internal/walk"
)

// openProof reports whether Receipt is a proof, and then replaces it with the receipt inside.
// Unless the caller has a tlog-proof, it takes the one that the proof carries.
func (o *VerifyOptions) openProof(ctx context.Context) (isProof bool, err error) {
	parts, whole, err := prooffile.Read(walk.UntilDone(ctx, o.Receipt))
	switch {
	case errors.Is(err, input.ErrTooLarge):
		return false, fmt.Errorf("%s is %w", o.Name, err)
	case errors.Is(err, input.ErrEncoding):
		return false, fmt.Errorf("%s: %w", o.Name, err)
	case parts == nil:
		o.Receipt = whole
		return false, err
	}
	o.Receipt = bytes.NewReader(parts.Receipt)
	if o.TLogProof == nil && len(parts.TlogProof) > 0 {
		o.TLogProof = parts.TlogProof // which counts only with the caller's Policy
	}
	return true, nil
}

// unopened returns the verdict on a damaged proof, or else the error.
func unopened(err error) (*record.BatchVerdict, error) {
	if !errors.Is(err, prooffile.ErrDamaged) {
		return nil, err
	}
	return &record.BatchVerdict{Verdict: record.Verdict{
		Result: record.NotValid, Code: record.CodeDamaged, Summary: "the proof was cut off or changed",
		Basis: fmt.Sprintf("The reason: %v. Ask for another copy.", err),
	}}, nil
}
