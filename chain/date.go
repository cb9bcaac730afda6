package chain

// MaxBehindMS returns D, in milliseconds. A validator notarizes a new block only if its timestamp
// is at most D behind the validator's clock. So a block with a certificate existed by its
// timestamp + D.
func (p Params) MaxBehindMS() uint64 { return 10_000 }
