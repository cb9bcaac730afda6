package record

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/checkpoint"
)

// Witnessed says which checkpoint holds the last block of a receipt, and who has cosigned it.
type Witnessed struct {
	Origin    string    `json:"origin"`              // of the log
	Size      uint64    `json:"size"`                // the checkpoint holds the blocks below this height
	By        time.Time `json:"by,omitzero"`         // when the cosignatures were enough; zero if the policy needs none
	Witnesses []string  `json:"witnesses,omitempty"` // that had cosigned by then, as the policy names them
}

// testimony is what Options.TLogProof shows under Options.Policy (protocol §9.6).
type testimony struct {
	witnessed *Witnessed // nil unless code is CodeValid
	code      Code
	summary   string
	basis     string
}

// decideWithPolicy is decide for a user who demands witnesses. They only see that a log grows, so
// whoever has its key can add any block. That is why they replace no other proof that the user has.
func (v *verifier) decideWithPolicy() {
	t := v.readTestimony()
	alone := v.rules == nil && v.Trust == nil
	if t.code != CodeOtherCheckpoint && !alone {
		v.decide()
		if v.Result != Valid {
			return
		}
	}
	if t.code != CodeValid {
		result := NotProved
		if t.code == CodeOtherCheckpoint {
			result = NotValid
		}
		v.Basis = t.basis
		v.conclude(result, t.code, "%s", t.summary)
		return
	}
	if alone {
		v.explain("This depends on the publisher of %s, because witnesses do not check the rules of the chain.", t.witnessed.Origin)
		v.accept()
	}
	v.Witnessed = t.witnessed
}

// addWitnesses names the witnesses of a valid record.
func (v *verifier) addWitnesses() {
	switch w := v.Witnessed; {
	case w == nil:
	case w.By.IsZero():
		v.explain("The log %s has signed a checkpoint with block %d. Your policy needs no witness, so that log may show others another history.", w.Origin, v.Receipt.Tip.Height)
	default:
		v.onRecord += fmt.Sprintf(", witnessed by %s by %s", strings.Join(w.Witnesses, " and "), w.By.Format(dateLayout))
		v.explain("The witnesses of your policy have cosigned a checkpoint of %s with block %d. They cosign no other history of that log.", w.Origin, v.Receipt.Tip.Height)
	}
}

func (v *verifier) readTestimony() testimony {
	policy, err := checkpoint.ParseTrust(v.Policy)
	switch {
	case err != nil:
		return v.unusable(fmt.Errorf("the policy is wrong: %w", err))
	case v.TLogProof == nil && v.Unanswered.Checkpoints != nil:
		return v.unusable(v.Unanswered.Checkpoints)
	case v.TLogProof == nil:
		return v.notInCheckpoint()
	}
	proof, err := checkpoint.ParseProof(v.TLogProof)
	if err != nil {
		return v.unusable(fmt.Errorf("the tlog-proof cannot be read: %w", err))
	}
	c, err := policy.Open(proof.Checkpoint)
	if err != nil {
		return v.unusable(fmt.Errorf("the checkpoint cannot be used: %w", err))
	}
	return v.compareCheckpoint(policy, proof, c)
}

// compareCheckpoint also takes a proof for the block of the record, because a forger chooses the
// height of the tip.
func (v *verifier) compareCheckpoint(policy *checkpoint.Policy, proof *checkpoint.Proof, c *checkpoint.Checkpoint) testimony {
	tip := &v.Receipt.Tip
	block := tip
	if proof.Height != tip.Height {
		block = &v.Receipt.Header
	}
	included := proof.Proves(block.Hash, c)
	same := included && proof.HistoryRoot(c) == block.HistoryRoot // or a forger could append a block of any history
	quorum, met := policy.Quorum(c)
	switch {
	case proof.Height != block.Height:
		return v.unusable(fmt.Errorf("the tlog-proof is for block %d, so it belongs to another receipt", proof.Height))
	case !included && (proof.Block == chain.Hash{} || !proof.Proves(proof.Block, c)):
		return v.unusable(errors.New("the hashes of the tlog-proof do not lead to its checkpoint"))
	case !same && met:
		difference := fmt.Sprintf("The receipt has %s there, the checkpoint has %s.", block.Hash, proof.Block)
		if included {
			difference = "The checkpoint has that block, but other blocks before it."
		}
		return testimony{
			code: CodeOtherCheckpoint, summary: fmt.Sprintf("the witnessed history of %s does not lead to the receipt's block %d", c.Origin, block.Height),
			basis: difference + " The receipt is of a second history, or of another chain.",
		}
	case same && block != tip:
		return v.notInCheckpoint()
	case !met:
		return v.tooFewCosignatures(policy, c, same)
	}
	return testimony{code: CodeValid, witnessed: &Witnessed{Origin: c.Origin, Size: c.Size, By: quorum.By, Witnesses: quorum.Witnesses}}
}

func (v *verifier) unusable(why error) testimony {
	return testimony{
		code: CodeBadCheckpoint, summary: fmt.Sprintf("it is not known whether block %d is witnessed", v.Receipt.Tip.Height),
		basis: fmt.Sprintf("The reason: %v. That says nothing about the record. Check your policy, or get the checkpoints from another place.", why),
	}
}

func (v *verifier) notInCheckpoint() testimony {
	return testimony{
		code: CodeNotWitnessed, summary: fmt.Sprintf("no checkpoint that you gave has the receipt's block %d", v.Receipt.Tip.Height),
		basis: "Name the directory or URL of the log with --checkpoints. If you did, try again later: a checkpoint has only the blocks below its final block, so a new record is in one after the next record or heartbeat, once the publisher has run.",
	}
}

func (v *verifier) tooFewCosignatures(policy *checkpoint.Policy, c *checkpoint.Checkpoint, same bool) testimony {
	var missing []string
	for _, w := range policy.Witnesses {
		if _, ok := c.Cosigned[w.Name]; !ok {
			missing = append(missing, w.Name)
		}
	}
	t := testimony{
		code: CodeNotWitnessed, summary: fmt.Sprintf("too few witnesses have cosigned the checkpoint of %s", c.Origin),
		basis: fmt.Sprintf("It has no cosignature of %s. A witness may be offline, or may have seen another history. Try again later, with --checkpoints.", strings.Join(missing, " or ")),
	}
	if !same {
		t.basis += " That checkpoint also contradicts the receipt."
	}
	return t
}
