package web

import (
	"encoding/json"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"github.com/lp2pnode/lp2pnode/internal/records/prooffile"
)

// Proof returns one HTML file with a receipt of any kind, the genesis file of its chain, and a checker
// that asks for the recorded document. tlogProof may be empty. It checks none of them.
//
// Its reader must trust you for the checker and the genesis file. So job.Verify and [Checker] take it
// as a receipt, and use neither.
func Proof(receipt, tlogProof, genesis []byte) ([]byte, error) {
	before, after := aroundParts(embedded)
	proof := slices.Concat([]byte(before), prooffile.Encode(prooffile.Parts{Receipt: receipt, TlogProof: tlogProof}, genesis), []byte(after))
	if len(proof) > prooffile.MaxBytes {
		return nil, fmt.Errorf("the proof would have more than %d MiB: pass on the receipt file itself, or the proof of one item", prooffile.MaxBytes>>20)
	}
	return proof, nil
}

// aroundParts returns the HTML before and after the data of a proof.
func aroundParts(sources fs.FS) (before, after string) {
	before, after, _ = strings.Cut(oneFile(sources, "offlineproof"), "{{parts}}")
	return before, after
}

// proofTemplate returns the file with which the node's page makes the same proofs.
func proofTemplate(sources fs.FS) *file {
	before, after := aroundParts(sources)
	raw, _ := json.Marshal([]string{before, after}) // texts always marshal
	return newFile("proof.json", string(raw), "default-src 'none'")
}
