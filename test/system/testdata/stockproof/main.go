// Command stockproof checks a tlog-proof with torchwood alone: stockproof POLICY PROOF BLOCK-HASH.
// It is a module of its own, so it cannot use code of lp2pnode.
package main

import (
	"encoding/hex"
	"errors"
	"fmt"
	"os"

	"filippo.io/torchwood"
	"golang.org/x/mod/sumdb/tlog"
)

func main() {
	if err := verify(os.Args[1], os.Args[2], os.Args[3]); err != nil {
		fmt.Println("not verified:", err)
		os.Exit(1)
	}
	fmt.Println("verified")
}

func verify(policyFile, proofFile, blockHash string) error {
	text, noPolicy := os.ReadFile(policyFile)
	proof, noProof := os.ReadFile(proofFile)
	block, noHash := hex.DecodeString(blockHash)
	policy, err := torchwood.ParsePolicy(text)
	if err := errors.Join(noPolicy, noProof, noHash, err); err != nil {
		return err
	}
	return torchwood.VerifyProof(policy, tlog.RecordHash(block), proof)
}
