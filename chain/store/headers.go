package store

import (
	"bytes"
	"sync/atomic"

	"github.com/lp2pnode/lp2pnode/chain"
)

// recentHeaders remembers decoded headers with their bytes. A node reads each new header several times, and decoding
// one verifies its signature. A row is still read each time, and it is decoded again if any byte has changed.
// It is safe for concurrent use.
type recentHeaders [256]atomic.Pointer[decodedHeader]

type decodedHeader struct {
	raw    []byte
	header chain.Header
}

func (r *recentHeaders) entry(h chain.Hash) *atomic.Pointer[decodedHeader] {
	return &r[h[len(h)-1]] // The first bytes are zeros under proof of work.
}

// addStored notes the headers of a commit's newest blocks, which the caller of Commit has verified.
func (r *recentHeaders) addStored(blocks []NewBlock) {
	const newest = 2 // a pair; a node that catches up does not read the others soon
	for _, b := range blocks[max(0, len(blocks)-newest):] {
		r.entry(b.Block.Hash).Store(&decodedHeader{b.Block.Header.Canonical(), b.Block.Header})
	}
}

// decodeHeader is chain.Rules.DecodeHeader for the row of a hash. It keeps raw. A view of a snapshot, from which a
// store is verified or repaired, takes nothing from memory.
func (v view) decodeHeader(h chain.Hash, raw []byte) (chain.Header, error) {
	db, live := v.db.(*database)
	if !live {
		return v.rules.DecodeHeader(raw)
	}
	entry := db.headers.entry(h)
	if known := entry.Load(); known != nil && bytes.Equal(known.raw, raw) {
		return known.header, nil
	}
	header, err := v.rules.DecodeHeader(raw)
	if err == nil {
		entry.Store(&decodedHeader{raw, header})
	}
	return header, err
}
