package record

import "github.com/lp2pnode/lp2pnode/chain"

// decide compares a receipt that passed all checks with what the user trusts. A certificate comes
// after a hash and a node's final block, because former validators can still sign one.
func (v *verifier) decide() {
	tip, node := &v.Receipt.Tip, v.Node
	hasBlock := node != nil && node.Block != chain.Hash{}
	switch {
	case v.Trust != nil:
		v.compareHash(*v.Trust)
	case hasBlock && node.Block == tip.Hash:
		v.explain("This depends on %s, which has the receipt's block %d in its chain.", node.Name, tip.Height)
		if v.hasValidators() && !node.Final && !v.certified {
			v.explain("That block is not final yet.")
		}
		v.accept()
	case hasBlock && (node.Final || !v.certified):
		v.rejectByNode()
		v.explain("The receipt has %s there, the node has %s.", tip.Hash, node.Block)
	case v.certified && v.Genesis != nil:
		v.explain("This depends on the genesis file: the validators of chain %s made block %d final.", v.rules.Params.ChainID, tip.Height)
		v.explain("The file cannot show whether they had been replaced before. To rule out keys of former validators, add --trust with the hash of a final block.")
		v.accept()
	case v.untrusted != nil && v.Genesis != nil:
		v.conclude(NotProved, "if you trust this recovery of the validators, pass%s", v.recoveryFlags())
		v.explainRecovery()
	default:
		v.askForTrust()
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
		v.conclude(NotValid, "the receipt does not lead to the block that you trust")
		v.explain("It leads to block %d, %s. The record may still be in the chain. If your block comes after block %d, any node of the chain makes the right receipt: lp2pnode receipt %s --at %s --out new-receipt.json",
			r.Tip.Height, r.Tip.Hash, r.Header.Height, r.Transaction.ID(), trusted)
	}
}

func (v *verifier) rejectByNode() {
	v.conclude(NotValid, "the chain of %s does not have the receipt's block %d", v.Node.Name, v.Receipt.Tip.Height)
}

// askForTrust says what would prove the receipt.
func (v *verifier) askForTrust() {
	r := v.Receipt
	v.conclude(NotProved, "compare this hash with somebody you trust: %s", r.Tip.Hash)
	v.explain("The receipt is consistent, but anybody can make such a receipt. It is proved if block %d of the chain has this hash: a running node shows it with lp2pnode block %[1]d.", r.Tip.Height)
	switch {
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
