package api

import (
	"bytes"
	"context"
	"slices"

	"github.com/lp2pnode/lp2pnode/chain"
)

// encodePredecessors returns the genesis files of earlier ledgers as a JSON array, each of them once. It leaves out
// the node's own, so that the nodes of an old and a new ledger can share their settings.
func encodePredecessors(named []chain.Params, own chain.Params) []byte {
	files := [][]byte{own.Canonical()}
	for _, params := range named {
		file := params.Canonical()
		if !slices.ContainsFunc(files, func(earlier []byte) bool { return bytes.Equal(earlier, file) }) {
			files = append(files, file)
		}
	}
	return slices.Concat([]byte("["), bytes.Join(files[1:], []byte(",")), []byte("]"))
}

func (h *handlers) predecessors(context.Context, *struct{}) (*output[canonicalJSON[[]chain.Params]], error) {
	return ok(canonicalJSON[[]chain.Params](h.predecessorBytes())), nil
}
