package compat_test

// useAdoption leaves a ledger that has adopted rules 2, with a receipt from before and one from after.
func (p *program) useAdoption() {
	const genesis, dataDir = "--genesis adoption/genesis.json", "adoption/node"
	alice := p.newKey(dataDir)
	p.run("genesis new adoption/genesis.json --chain-id adoption --consensus authority --interval 100ms --reward 0 --validator",
		p.run("validator address --data-dir", dataDir), "--allocate", alice+"=1000")
	n := p.start(dataDir, genesis)
	before := n.writeFinalReceipt("adoption/before.json")
	n.ask("validator adopt", "2")
	n.await("/v1/status", "$.rules", "2")
	after := n.ask("record", "--text tea --receipt adoption/after.json")["$.id"]
	p.keepOutput("verify", "adoption/before.json --file report.txt", genesis)
	p.keepOutput("verify", "adoption/after.json", genesis)
	n.awaitFinal()
	n.finish(alice, "/v1/validators", "/v1/transactions/"+before+"/receipt", "/v1/transactions/"+after+"/receipt")
}
