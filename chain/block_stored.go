package chain

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"

	"github.com/lp2pnode/lp2pnode/chain/canonical"
)

// This file reads the bytes of blocks that have been verified before, at a fraction of the cost of decoding them.

// ErrNotStored means that this node does not have a block, or another stored thing that was asked for.
var ErrNotStored = errors.New("not in the store")

// These marks cannot occur inside a string, because a quote there is escaped.
var (
	beforeHash      = []byte(`,"hash":`)
	beforeNonce     = []byte(`,"nonce":`)
	beforePrevHash  = []byte(`,"prev_hash":`)
	beforeTimestamp = []byte(`,"timestamp":`)
	beforeFee       = []byte(`,"fee":`)
)

// quotedHashBytes is the length of a hash in JSON.
const quotedHashBytes = len(`""`) + 2*sha256.Size

// IsHeaderOf reports whether raw is the canonical header of the block with a hash. It notices any change outside
// the signature, which the hash does not cover.
func IsHeaderOf(raw []byte, hash Hash) bool {
	hashAt := bytes.Index(raw, beforeHash)
	heightAt := hashAt + len(beforeHash) + quotedHashBytes
	nonceAt := bytes.Index(raw, beforeNonce)
	prevHashAt := bytes.Index(raw, beforePrevHash)
	signatureAt := prevHashAt + len(beforePrevHash) + quotedHashBytes
	timestampAt := bytes.Index(raw, beforeTimestamp)
	if !slices.IsSorted([]int{0, hashAt, heightAt, nonceAt, prevHashAt, signatureAt, timestampAt}) {
		return false
	}
	var stated Hash
	s := canonical.NewScanner(raw[hashAt+len(beforeHash) : heightAt])
	s.Hex(stated[:])
	if s.Err() != nil || stated != hash {
		return false
	}
	s = canonical.NewScanner(raw[nonceAt:prevHashAt])
	s.Literal(string(beforeNonce))
	nonce := s.Integer()
	s.End()
	sealed := make([]byte, 0, 1024) // enough, unless the note has many escapes
	sealed = append(sealed, raw[:hashAt]...)
	sealed = append(sealed, raw[heightAt:nonceAt]...)
	sealed = append(sealed, raw[prevHashAt:signatureAt]...)
	sealed = append(sealed, raw[timestampAt:]...)
	return s.Err() == nil && SealedHash(sha256.Sum256(sealed), nonce) == hash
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
