package record

import "github.com/lp2pnode/lp2pnode/chain"

// anchor is the trust anchor that proves a receipt.
type anchor int

const (
	unproved     anchor = iota
	byTipHash           // Options.Trust is the hash of the last block
	byRecordHash        // Options.Trust is the hash of the record's block, which proves no date
	byNode
	byGenesis   // the certificate of the validators
	byPublisher // of a witnessed checkpoint
	byCaller    // BatchOptions.VerifyReceipt has made its own verdict
)

// Details of CodeOtherBlock and CodeNodeLacksBlock.
type (
	otherBlock struct {
		block *chain.Header // of the receipt
		other chain.Hash    // that the node has in its place
	}
	nodeBehind struct{} // the node has the last block, but cannot vouch for it
	unsettled  struct{} // the node has the last block, but a short reorg may still drop the record
)

// checkTrust compares the receipt with all that the user trusts. Witnesses only see that a log grows,
// so whoever has its key can add any block. That is why they replace no other proof that the user has.
func (r *report) checkTrust() {
	if r.Policy != nil {
		r.checkWitnesses()
	}
	switch {
	case r.isRefuted():
	case r.hint != nil && !r.hint.Assumed: // the user has asked that node, and it has not checked the receipt
		r.add(NotProved, CodeNoTrust, nil)
	case r.Policy == nil || r.rules != nil || r.Trust != nil:
		r.findAnchor()
	case r.witnessed != nil:
		r.accept(byPublisher)
	}
}

// findAnchor takes a certificate only after a node and a hash, because former validators can still sign one.
func (r *report) findAnchor() {
	tip, node := &r.receipt.Tip, r.Node
	switch found := r.contradiction(); {
	case found.block != nil:
		r.add(NotValid, CodeOtherBlock, found)
	case r.Trust != nil && *r.Trust == tip.Hash:
		r.accept(byTipHash)
	case r.Trust != nil && *r.Trust == r.receipt.Header.Hash: // no receipt can end at the block of its record
		r.accept(byRecordHash)
	case r.Trust != nil: // a hash does not show the height of its block, so it contradicts nothing
		r.add(NotProved, CodeOtherHash, nil)
	case node != nil && node.Block == (chain.Hash{}) && node.Behind:
		r.add(NotProved, CodeNodeLacksBlock, nodeBehind{})
	case node != nil && node.Block != tip.Hash:
		r.add(NotProved, CodeNodeLacksBlock, nil)
	case node != nil && node.Behind && !r.isSettled():
		r.add(NotProved, CodeNodeLacksBlock, nodeBehind{})
	case node != nil && !r.hasValidators() && !r.isSettled():
		r.add(NotProved, CodeNodeLacksBlock, unsettled{})
	case node != nil:
		r.accept(byNode)
	case r.certified:
		r.accept(byGenesis)
	case r.untrusted != nil || r.unnamedRecoveries() != nil:
		r.add(NotProved, CodeUntrustedRecovery, nil)
	default:
		r.add(NotProved, CodeNoTrust, nil)
	}
}

// isOpen reports whether neither the node nor a certificate shows that the last block is final.
func (r *report) isOpen() bool { return !r.Node.Final && !r.certified }

// isSettled reports whether no reorg is to be expected that drops the record. Without validators, the confirmations
// of the record's own block are enough.
func (r *report) isSettled() bool { return !r.isOpen() || !r.hasValidators() && r.Node.RecordFinal }

// contradiction returns a block of the receipt in whose place the node has another final one. A
// forger chooses the height of the tip, so the block of the record counts too.
func (r *report) contradiction() otherBlock {
	var none chain.Hash
	switch header, tip, node := &r.receipt.Header, &r.receipt.Tip, r.Node; {
	case node == nil:
	case node.RecordFinal && node.RecordBlock != none && node.RecordBlock != header.Hash:
		return otherBlock{header, node.RecordBlock}
	case r.Trust != nil && *r.Trust == header.Hash: // the verdict says nothing about the tip
	case node.Final && node.Block != none && node.Block != tip.Hash:
		return otherBlock{tip, node.Block}
	}
	return otherBlock{}
}

// checkNodeAnswered does not take silence for consent, because only a node knows that a key was stolen.
func (r *report) checkNodeAnswered() {
	switch {
	case r.unnamedRecoveries() == nil && r.Unanswered.Node != nil:
		r.add(NotProved, CodeNodeSilent, nil)
	case r.unnamedRecoveries() != nil && !r.has(CodeUntrustedRecovery):
		r.add(NotProved, CodeUntrustedRecovery, nil)
	}
}
