// Package decoded marks the blocks and transactions that a decoder has accepted. Many rules apply only while decoding,
// so the ledger has to tell such a value from one that a program has built, without decoding it a second time.
package decoded

// Mark names the chain whose decoder has accepted a value. The value embeds it under an unexported name.
type Mark struct{ genesis *[32]byte }

// For returns the mark of the chain with this genesis hash, which must never change.
func For(genesis *[32]byte) Mark { return Mark{genesis} }

func (m *Mark) chain() *[32]byte { return m.genesis }

// IsFor reports whether a value has the mark of the chain with this genesis hash.
func IsFor(value interface{ chain() *[32]byte }, genesis [32]byte) bool {
	marked := value.chain()
	return marked != nil && *marked == genesis
}
