package record

import (
	"cmp"

	"github.com/lp2pnode/lp2pnode/chain"
)

// decide compares a receipt that passed all checks with what the user trusts. A certificate comes
// after a node and a hash, because former validators can still sign one.
func (v *verifier) decide() {
	tip, node := &v.Receipt.Tip, v.Node
	contradicted, other := v.contradiction()
	switch {
	case contradicted != nil:
		v.conclude(NotValid, CodeOtherBlock, "the chain of %s does not have the receipt's block %d", node.Name, contradicted.Height)
		v.explain("The receipt has %s there, the node has %s.", contradicted.Hash, other)
	case v.Trust != nil:
		v.compareHash(*v.Trust)
	case node != nil && node.Block == tip.Hash:
		v.acceptByNode()
	case node != nil:
		v.askForTrust()
	case v.certified:
		v.explain("This depends on the genesis file: the validators of chain %s made block %d final.", v.rules.Params.ChainID, tip.Height)
		if v.Policy == nil {
			v.explain("The file cannot show whether they had been replaced before. To rule out keys of former validators, add --trust with the hash of a final block.")
		}
		v.accept()
	case v.untrusted != nil:
		v.conclude(NotProved, CodeUntrustedRecovery, "if you trust this recovery of the validators, pass%s", v.recoveryFlags())
		v.explainRecovery()
	default:
		v.askForTrust()
	}
}

// contradiction returns a block of the receipt in whose place the node has another final one. A
// forger chooses the height of the tip, so the block of the record counts too.
func (v *verifier) contradiction() (*chain.Header, chain.Hash) {
	var none chain.Hash
	switch r, node := v.Receipt, v.Node; {
	case node == nil:
	case node.RecordFinal && node.RecordBlock != none && node.RecordBlock != r.Header.Hash:
		return &r.Header, node.RecordBlock
	case v.Trust != nil && *v.Trust == r.Header.Hash: // the verdict says nothing about the tip
	case node.Final && node.Block != none && node.Block != r.Tip.Hash:
		return &r.Tip, node.Block
	}
	return nil, none
}

// acceptByNode decides on a receipt whose last block the node has.
func (v *verifier) acceptByNode() {
	node, height := v.Node, v.Receipt.Tip.Height
	open := !node.Final && !v.certified
	if open && node.Behind && (v.hasValidators() || !node.RecordFinal) { // without validators, the record counts as settled
		v.conclude(NotProved, CodeNodeLacksBlock, "block %d is not final at %s, which may be out of date", height, node.Name)
		v.explain("The other nodes may have another block there. Try again later, or ask another node.")
		if v.Unanswered.Standing != nil {
			v.explain("Here %v.", v.Unanswered.Standing)
		}
		return
	}
	v.explain("This depends on %s, which has the receipt's block %d in its chain.", node.Name, height)
	if open && v.hasValidators() {
		v.explain("That block is not final yet.")
	}
	v.accept()
}

// explainNode says why the answer of a node is missing, or does not count.
func (v *verifier) explainNode(foreign *Node) {
	switch {
	case v.Result == NotValid:
	case v.Unanswered.Node != nil:
		if v.explain("The node was not checked: %v.", v.Unanswered.Node); v.Result == Valid {
			v.qualify(CodeNodeSilent, "the node did not answer", false, "")
		}
	case foreign != nil && v.Genesis == nil:
		v.explain("The record is not signed for the chain of %s. It may belong to another chain.", foreign.Name)
	case foreign != nil && (v.Result == NotProved || !foreign.Assumed):
		v.explain("The chain of %s has another genesis file, so that node proves nothing.", foreign.Name)
	}
}

func (v *verifier) compareHash(trusted chain.Hash) {
	switch r := v.Receipt; trusted {
	case r.Tip.Hash:
		v.explain("This depends on the hash of block %d, which you gave.", r.Tip.Height)
		v.accept()
	case r.Header.Hash: // no receipt can end at the block of its record
		v.acceptUndated(&r.Header)
		v.explain("This depends on the hash of block %d, which you gave. The record existed when that hash became known. The receipt's block %d and its date are not proved.", r.Header.Height, r.Tip.Height)
	default:
		save := "--out new-receipt.json"
		if v.format == Archive || v.format == Log { // a later receipt replaces the one before
			save = ">> COPY, where COPY is a copy of " + cmp.Or(v.Name, "the receipt file")
		}
		v.conclude(NotValid, CodeOtherHash, "the receipt does not lead to the block that you trust")
		v.explain("It leads to block %d, %s. The record may still be in the chain. If your block comes after block %d, any node of the chain makes the right receipt: lp2pnode receipt %s --at %s %s",
			r.Tip.Height, r.Tip.Hash, r.Header.Height, r.Transaction.ID(), trusted, save)
	}
}

// askForTrust says what would prove the receipt.
func (v *verifier) askForTrust() {
	r := v.Receipt
	code := CodeNoTrust
	if v.Node != nil {
		code = CodeNodeLacksBlock
	}
	v.conclude(NotProved, code, "compare this hash with somebody you trust: %s", r.Tip.Hash)
	v.explain("The receipt is consistent, but anybody can make such a receipt. It is proved if block %d of the chain has this hash: a running node shows it with lp2pnode block %[1]d.", r.Tip.Height)
	switch {
	case v.Node != nil && v.Node.Block != chain.Hash{}:
		v.explain("The chain of %s has another block there, which is not final yet. If the record is in that chain, get a new receipt: lp2pnode receipt %s", v.Node.Name, r.Transaction.ID())
	case v.Node != nil:
		v.explain("The chain of %s does not have that block yet.", v.Node.Name)
	case r.Finality != nil:
		v.explain("The genesis file of the chain proves it too: pass it with --genesis.")
	case v.Genesis != nil && v.hasValidators():
		v.explain("The receipt does not prove that this block is final. Ask for a new one.")
	case v.Genesis != nil:
		v.explain("The genesis file is not enough, because chain %s has no validators: add --trust HASH.", v.rules.Params.ChainID)
	}
}

func (v *verifier) explainRecovery() {
	v.explain("The receipt depends on a recovery, by which the operators of chain %s replaced validators that were gone for good. Anybody can make such a file, so compare its hash with that of an operator: lp2pnode validator recover recovery.json --check shows it.", v.rules.Params.ChainID)
}

func (v *verifier) recoveryFlags() (flags string) {
	for _, h := range v.untrusted {
		flags += " --recovery " + h.String()
	}
	return flags
}
