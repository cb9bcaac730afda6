// Package receiptcheck verifies the signatures in the receipts that a writer gets from a node. It
// remembers what it has verified, because the receipts of a stream share their proofs.
package receiptcheck

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/canonical"
	"github.com/lp2pnode/lp2pnode/internal/lru"
)

// remembered is how many certificates and lists of handovers a Verifier keeps. Each node has its own.
const remembered = 16

// ErrOtherChain means that the transaction of a receipt was not signed for the Verifier's chain.
var ErrOtherChain = errors.New("its transaction is not signed for the node's chain")

// Verifier verifies the receipts of one chain. It is safe for concurrent use.
type Verifier struct {
	rules        *chain.Rules
	handovers    lru.Cache[chain.Hash, chain.ProofStart] // what holds after each valid list
	certificates lru.Cache[certificateKey, struct{}]     // the valid ones
}

// certificateKey names a certificate together with the handovers that lead to its validators.
type certificateKey struct{ handovers, certificate chain.Hash }

// New returns a Verifier for a chain.
func New(rules *chain.Rules) *Verifier {
	v := &Verifier{rules: rules}
	v.handovers, _ = lru.New[chain.Hash, chain.ProofStart](remembered) // The sizes are valid.
	v.certificates, _ = lru.New[certificateKey, struct{}](remembered)
	return v
}

// Rules returns the rules of the Verifier's chain.
func (v *Verifier) Rules() *chain.Rules { return v.rules }

// Verify checks a receipt that chain.DecodeReceipt has accepted: the signature of its transaction, the
// admission of its writer and, if it has one, its certificate. The first signature covers the genesis
// hash, so a node cannot pass with validators of its own invention.
//
// Verify accepts every recovery, because a recovery has no signatures. The caller has to report them.
func (v *Verifier) Verify(r *chain.Receipt) error {
	if v.rules.VerifyTransactions([]*chain.Transaction{chain.NewTransaction(r.Transaction)}) != nil {
		return ErrOtherChain
	}
	if err := v.verifyWriter(r); err != nil || r.Finality == nil {
		return err
	}
	if v.rules.Params.Validators == nil {
		return errors.New("it has a certificate, but the chain has no validators")
	}
	for _, h := range []*chain.Header{&r.Header, &r.Tip} {
		isSigned := h.Signature != chain.Signature{}
		if isSigned != v.rules.Params.HasSchedule() {
			return fmt.Errorf("header %d is not one of a chain with consensus %s", h.Height, v.rules.Params.Consensus)
		}
	}
	return v.verifyProof(r.Finality)
}

// verifyWriter checks that a receipt proves its sender's organisation, unless protocol §12.12 leaves that out.
func (v *Verifier) verifyWriter(r *chain.Receipt) error {
	name, err := v.rules.Organisation(r)
	isNeeded := v.rules.Params.Organisations != nil && r.Transaction.To != chain.SystemAddress
	if err == nil && name == "" && isNeeded {
		return errors.New("it lacks the proof of its writer's organisation")
	}
	return err
}

func (v *Verifier) verifyProof(p *chain.Proof) (err error) {
	var key certificateKey
	if key.handovers, err = hashOf(p.Handovers); err != nil {
		return err
	}
	if key.certificate, err = hashOf(p.Certificate); err != nil {
		return err
	}
	if v.certificates.Contains(key) {
		return nil
	}
	rest := *p
	start, known := v.handovers.Get(key.handovers)
	if known {
		rest.Handovers = nil
	} else {
		start = chain.ProofStart{Validators: v.rules.Params.Validators}
	}
	start, err = rest.Verify(v.rules.Genesis().Hash, start, rest.Recoveries()...)
	if err != nil {
		return err
	}
	start.Validators = maps.Clone(start.Validators) // The receipt belongs to the caller.
	v.handovers.Add(key.handovers, start)
	v.certificates.Add(key, struct{}{})
	return nil
}

func hashOf(v any) (chain.Hash, error) {
	raw, err := canonical.Marshal(v)
	return sha256.Sum256(raw), err
}
