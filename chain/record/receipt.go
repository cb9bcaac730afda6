package record

import (
	"fmt"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/canonical"
	"github.com/lp2pnode/lp2pnode/internal/input"
)

// MaxInputBytes limits a receipt to which people have added white space.
const MaxInputBytes = 2 * chain.MaxReceiptBytes

// ParseReceipt reads a receipt in any JSON layout, and checks that its parts fit together.
// Anybody can make such a receipt: only [Verify] says what it proves. Errors match
// chain.ErrInvalid.
func ParseReceipt(raw []byte) (*chain.Receipt, error) { return parseReceipt(raw, chain.DecodeReceipt) }

// ParseReceiptOfAnyVersion is [ParseReceipt], but also accepts a receipt of a later version, for which [Verify]
// never says Valid.
func ParseReceiptOfAnyVersion(raw []byte) (*chain.Receipt, error) {
	return parseReceipt(raw, chain.DecodeReceiptOfAnyVersion)
}

func parseReceipt(raw []byte, decode func([]byte) (*chain.Receipt, error)) (*chain.Receipt, error) {
	raw, err := canonicalReceipt(raw)
	if err != nil {
		return nil, chain.Invalid(chain.RuleForm, "a receipt", err)
	}
	r, err := decode(raw)
	if err != nil {
		return nil, err
	}
	return r, nil
}

func canonicalReceipt(raw []byte) ([]byte, error) {
	if len(raw) > MaxInputBytes {
		return nil, fmt.Errorf("more than %d bytes", MaxInputBytes)
	}
	return canonical.FromJSON(input.Text(raw), &chain.Receipt{})
}
