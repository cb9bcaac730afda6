package main

import (
	"regexp"
	"testing"
)

func TestSlipWithTheGenesisIsNoVerdict(t *testing.T) {
	text, genesis := vectorNamed(t, "right: a final record")
	receipt := verifyInput(t, []byte(text))
	params, err := readGenesis(genesis, nil)
	if err != nil {
		t.Fatal(err)
	}
	hash := genesisHash(params).String()
	d := &desk{t: t, dir: t.TempDir()}
	d.env = []string{"HOME=" + d.dir, "LP2P_API=off"}
	verify := "verify " + receipt

	d.want(verify+" --trust "+hash, exitUsage, "^lp2pnode: --trust: that is the genesis hash .* pass --genesis FILE instead\n$")
	d.want(verify+" --trust "+hash+" --genesis "+genesis, exitUsage, "^lp2pnode: --trust: .* leave out --trust\n$")
	d.want(verify+" --genesis "+hash, exitUsage, "is a hash, not a file: pass the genesis file .* genesis hash FILE\n$")
	d.want("verify "+genesis+" --genesis "+receipt, exitUsage, "is the receipt, so it comes first.* --genesis '?"+regexp.QuoteMeta(genesis))
	d.want(verify+" --genesis "+receipt, exitUsage, "not a valid genesis file: .*; pass the genesis file of the chain")

	// The advice works, and any other hash still gets a verdict.
	d.want("genesis hash "+genesis, exitSuccess, "^"+hash)
	d.want(verify+" --genesis "+genesis, exitSuccess, "^VALID")
	d.want(verify+" --trust "+trialGenesis().String(), exitUsage, "^NOT PROVED YET: the receipt does not lead to the block")
}
