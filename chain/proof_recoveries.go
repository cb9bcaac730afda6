package chain

// Recoveries returns the hashes of the recoveries in a proof, which its verifier has to trust. p may be nil.
func (p *Proof) Recoveries() (hashes []Hash) {
	if p == nil {
		return nil
	}
	for _, h := range p.Handovers {
		if h.Recovery != nil {
			hashes = append(hashes, h.Recovery.Hash())
		}
	}
	return hashes
}
