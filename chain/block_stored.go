package chain

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"

	"github.com/lp2pnode/lp2pnode/chain/canonical"
)

// This file reads the bytes of blocks that have been verified before, at a fraction of the cost of decoding them.

// ErrNotStored means that this node does not have a block, or another stored thing that was asked for.
var ErrNotStored = errors.New("not in the store")

// These marks cannot occur inside a string, because a quote there is escaped.
var (
	beforeHash  = []byte(`,"hash":`)
	beforeNonce = []byte(`,"nonce":`)
	beforeFee   = []byte(`,"fee":`)
	beforeFrom  = []byte(`,"from":"`)
	beforeTo    = []byte(`,"to":"`)
)

// The lengths of the fields of a header that have a fixed size.
const (
	hashFieldBytes      = len(`,"hash":""`) + 2*len(Hash{})
	prevHashFieldBytes  = len(`,"prev_hash":""`) + 2*len(Hash{})
	signatureFieldBytes = len(`,"signature":""`) + 2*len(Signature{})
)

// IsHeaderOf reports whether raw is the canonical header of the block with a hash. It notices any change outside
// the signature, which the hash does not cover.
func IsHeaderOf(raw []byte, hash Hash) bool {
	hashField := make([]byte, 0, hashFieldBytes)
	hashField = append(hashField, `,"hash":"`...)
	hashField = append(hex.AppendEncode(hashField, hash[:]), '"')
	hashAt := bytes.Index(raw, beforeHash)
	if hashAt < 0 || !bytes.HasPrefix(raw[hashAt:], hashField) {
		return false
	}
	fromHeight, rest, _ := bytes.Cut(raw[hashAt+hashFieldBytes:], beforeNonce)
	s := canonical.NewScanner(rest)
	nonce := s.Integer()
	rest = rest[s.Offset():]
	if s.Err() != nil || len(rest) < prevHashFieldBytes {
		return false
	}
	prevHashField, fromTimestamp := rest[:prevHashFieldBytes], rest[prevHashFieldBytes:]
	if bytes.HasPrefix(fromTimestamp, []byte(`,"signature":`)) && len(fromTimestamp) >= signatureFieldBytes {
		fromTimestamp = fromTimestamp[signatureFieldBytes:]
	}
	sealed := make([]byte, 0, 512) // enough, unless the note is long
	sealed = append(sealed, raw[:hashAt]...)
	sealed = append(sealed, fromHeight...)
	sealed = append(sealed, prevHashField...)
	sealed = append(sealed, fromTimestamp...)
	return SealedHash(sha256.Sum256(sealed), nonce) == hash
}

// BlockSummary is what a list of blocks or of their rewards needs to know about a block.
type BlockSummary struct {
	Header Header
	Fees   uint64 // of all its transactions
	Size   int    // of the canonical block, in bytes
}

// SummarizeBlock reads the two parts that SplitBlock returns. It decodes no transaction, and verifies neither
// a signature nor the root of the transactions.
func SummarizeBlock(header, txs []byte) (BlockSummary, error) {
	summary := BlockSummary{Size: len(header) + len(beforeList) + len(txs)}
	if _, err := summary.Header.scan(header); err != nil {
		return BlockSummary{}, fmt.Errorf("header: %w", err)
	}
	var count uint64
	for {
		_, rest, found := bytes.Cut(txs, beforeFee)
		if !found {
			break
		}
		s := canonical.NewScanner(rest)
		summary.Fees += s.Integer()
		s.Literal(`,"from":`)
		if err := s.Err(); err != nil {
			return BlockSummary{}, fmt.Errorf("fee of transaction %d: %w", count, err)
		}
		count++
		txs = rest
	}
	if count != summary.Header.TxCount {
		return BlockSummary{}, fmt.Errorf("%d fees for %d transactions", count, summary.Header.TxCount)
	}
	return summary, nil
}

// PartiesOf returns the sender and the receiver in the canonical bytes of a transaction. A record has no receiver.
func PartiesOf(tx []byte) (from, to Address) {
	_, rest, _ := bytes.Cut(tx, beforeFrom)
	sender, rest, _ := bytes.Cut(rest, []byte(`"`))
	_, rest, _ = bytes.Cut(rest, beforeTo)
	receiver, _, _ := bytes.Cut(rest, []byte(`"`))
	return Address(sender), Address(receiver)
}
