package record

import (
	"errors"
	"fmt"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/records/checkpoint"
)

// Witnessed says which checkpoint holds the last block of a receipt, and who has cosigned it.
type Witnessed struct {
	Origin    string    `json:"origin"`              // of the log
	Size      uint64    `json:"size"`                // the checkpoint holds the blocks below this height
	By        time.Time `json:"by,omitzero"`         // when the cosignatures were enough; zero if the policy needs none
	Witnesses []string  `json:"witnesses,omitempty"` // that had cosigned by then, as the policy names them
}

// Details of the findings about checkpoints. A nil detail of CodeNotWitnessed means that no checkpoint
// has the block, and that of CodeBadCheckpoint is an error.
type (
	otherHistory struct {
		origin   string
		block    *chain.Header // of the receipt
		other    chain.Hash    // in its place
		included bool          // the checkpoint has block, but after other blocks
	}
	fewCosignatures struct {
		origin      string
		missing     []string
		contradicts bool // the checkpoint does not agree with the receipt either
	}
)

// checkWitnesses notes what Options.TLogProof shows under Options.Policy (protocol §9.6).
func (r *report) checkWitnesses() {
	policy, err := checkpoint.ParseTrust(r.Policy)
	switch {
	case err != nil:
		r.add(NotProved, CodeBadCheckpoint, fmt.Errorf("the policy is wrong: %w", err))
	case r.TLogProof == nil && r.Unanswered.Checkpoints != nil:
		r.add(NotProved, CodeBadCheckpoint, r.Unanswered.Checkpoints)
	case r.TLogProof == nil:
		r.add(NotProved, CodeNotWitnessed, nil)
	default:
		if err := r.compareCheckpoint(policy); err != nil {
			r.add(NotProved, CodeBadCheckpoint, err)
		}
	}
}

// compareCheckpoint returns why the tlog-proof is of no use, or else notes what it shows. It also
// takes a proof for the block of the record, because a forger chooses the height of the tip.
func (r *report) compareCheckpoint(policy *checkpoint.Policy) error {
	proof, err := checkpoint.ParseProof(r.TLogProof)
	if err != nil {
		return fmt.Errorf("the tlog-proof cannot be read: %w", err)
	}
	c, err := policy.Open(proof.Checkpoint)
	if err != nil {
		return fmt.Errorf("the checkpoint cannot be used: %w", err)
	}
	tip := &r.receipt.Tip
	block := tip
	if proof.Height != tip.Height {
		block = &r.receipt.Header
	}
	included := proof.Proves(block.Hash, c)
	same := included && proof.HistoryRoot(c) == block.HistoryRoot // or a forger could append a block of any history
	quorum, met := policy.Quorum(c)
	switch {
	case proof.Height != block.Height:
		return fmt.Errorf("the tlog-proof is for block %d, so it belongs to another receipt", proof.Height)
	case !included && (proof.Block == chain.Hash{} || !proof.Proves(proof.Block, c)):
		return errors.New("the hashes of the tlog-proof do not lead to its checkpoint")
	case !same && met:
		r.add(NotValid, CodeOtherCheckpoint, otherHistory{c.Origin, block, proof.Block, included})
	case same && block != tip:
		r.add(NotProved, CodeNotWitnessed, nil)
	case !met:
		r.add(NotProved, CodeNotWitnessed, fewCosignatures{c.Origin, missingWitnesses(policy, c), !same})
	default:
		r.witnessed = &Witnessed{Origin: c.Origin, Size: c.Size, By: quorum.By, Witnesses: quorum.Witnesses}
	}
	return nil
}

func missingWitnesses(policy *checkpoint.Policy, c *checkpoint.Checkpoint) (missing []string) {
	for _, w := range policy.Witnesses {
		if _, ok := c.Cosigned[w.Name]; !ok {
			missing = append(missing, w.Name)
		}
	}
	return missing
}
