package singleblock

import (
	"encoding/json/jsontext"
	"testing"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/miner"
)

func TestBranchThatHasWonFollowsTheTipOfTheNode(t *testing.T) {
	rules, err := chain.NewRules(chain.Params{
		ChainID: "test", Consensus: "pow", InitialDifficulty: 1, BlockIntervalMS: 1000, MaxBlockBytes: 16_384, MaxDataBytes: 100, Timestamp: 1,
	})
	if err != nil {
		t.Fatal(err)
	}
	payee := chain.AddressOf(make([]byte, 32))
	genesis := rules.GenesisState()
	cpu := miner.NewCPU(1, 0)
	others, err := cpu.Seal(t.Context(), emptyBlock(genesis, payee, "of the node's miner").Header)
	if err != nil {
		t.Fatal(err)
	}
	headers := []jsontext.Value{genesis.Tip.Canonical(), others.Canonical()}
	node := &script{[]any{headers, headers[1:], client.SubmittedBlock{Outcome: client.BlockStored, Best: true}}}
	branch := &Branch{HasWon: true, best: &bestChain{node: node.client(), rules: rules}, tip: genesis, payee: payee}
	block, _, err := branch.Add(t.Context(), cpu, func(chain.Header) {})
	if err != nil || block.PrevHash != others.Hash {
		t.Errorf("want a block after that of the other miner, got %+v, %v", block, err)
	}
}
