package job

import (
	"context"
	"errors"
	"fmt"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/internal/records/checkpoint"
	"github.com/lp2pnode/lp2pnode/internal/records/checkpoint/tiles"
)

// checkpointReader adds to facts the tlog-proof of a receipt, or why it cannot be read.
type checkpointReader func(ctx context.Context, r *chain.Receipt, facts *record.Options)

// openCheckpoints checks Policy and Checkpoints. Unless a checkpoint meets the policy, its reader
// leaves a proof that the facts have already.
func (o *VerifyOptions) openCheckpoints() (checkpointReader, error) {
	none := func(context.Context, *chain.Receipt, *record.Options) {}
	switch {
	case o.Policy == nil && o.Checkpoints != "":
		return nil, errors.New("checkpoints prove nothing without a policy that names their log and its witnesses")
	case o.Policy == nil:
		return none, nil
	}
	policy, err := checkpoint.ParseTrust(o.Policy)
	if err != nil {
		return nil, fmt.Errorf("the policy: %w", err)
	}
	if o.Checkpoints == "" {
		return none, nil
	}
	source, err := tiles.NewSource(o.Checkpoints)
	if err != nil {
		return nil, fmt.Errorf("the checkpoints: %w", err)
	}
	return func(ctx context.Context, r *chain.Receipt, facts *record.Options) {
		proof, err := source.Prove(ctx, policy, r)
		facts.Unanswered.Checkpoints = err
		if proof != nil && (facts.TLogProof == nil || meets(policy, proof)) {
			facts.TLogProof = proof
		}
	}, nil
}

// meets reports whether the checkpoint in a tlog-proof has enough cosignatures.
func meets(policy *checkpoint.Policy, tlogProof []byte) bool {
	proof, err := checkpoint.ParseProof(tlogProof)
	if err != nil {
		return false
	}
	c, err := policy.Open(proof.Checkpoint)
	if err != nil {
		return false
	}
	_, met := policy.Quorum(c)
	return met
}

// TLogProof returns the tlog-proof for a receipt of any kind, from o.Checkpoints. Of the other
// options it uses Policy, Receipt and Name. The proof is nil unless it meets the policy, and the
// verdict says why.
func TLogProof(ctx context.Context, receiptFile string, o VerifyOptions) ([]byte, record.Verdict, error) {
	readCheckpoints, err := o.openCheckpoints()
	if err != nil {
		return nil, record.Verdict{}, err
	}
	found, err := Verify(ctx, receiptFile, VerifyOptions{Name: o.Name, Accept: record.Acceptable(), Receipt: o.Receipt})
	if err != nil {
		return nil, record.Verdict{}, err
	}
	if found.Receipt == nil || found.Result == record.NotValid {
		return nil, found.Verdict, nil
	}
	facts := record.Options{Policy: o.Policy}
	readCheckpoints(ctx, found.Receipt, &facts)
	verdict := record.Verify(found.Receipt.Canonical(), facts)
	if verdict.Witnessed == nil {
		return nil, verdict, ctx.Err()
	}
	return facts.TLogProof, verdict, nil
}
