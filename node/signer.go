package node

// whyNoSignature returns why the node cannot sign now, or "". It never blocks.
func (n *Node) whyNoSignature() string {
	if err := n.key.Err(); err != nil {
		return err.Error()
	}
	return ""
}

// signerChanged pauses or resumes what needs the signer of an external node key. err is nil if the signer works.
func (n *Node) signerChanged(err error) {
	if err != nil {
		n.log.Warn("the signer of the node key does not work; the node signs again as soon as it does", "error", err)
	} else {
		n.log.Info("the signer of the node key works again")
	}
	n.policy.update()
	if n.finalizer != nil {
		n.finalizer.Wake()
	}
}
