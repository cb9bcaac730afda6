package compat_test

// useEnding leaves a ledger that has ended, and a receipt of it.
func (p *program) useEnding() {
	const genesis, dataDir = "--genesis ending/genesis.json", "ending/node"
	alice := p.newKey(dataDir)
	p.run("genesis new ending/genesis.json --chain-id ending --consensus authority --interval 100ms --validator",
		p.run("validator address --data-dir", dataDir), "--allocate", alice+"=1000")
	n := p.start(dataDir, genesis)
	n.ask("record", "report.txt --receipt ending/receipt.json")
	n.ask("chain end", "ending")
	n.ask("status")
	n.publishCheckpoint("ending")
	n.stop()

	p.run("genesis new ending/successor.json --chain-id successor")
	p.keepOutput("verify", "ending/receipt.json --file report.txt --api off --genesis ending/successor.json",
		"--predecessor ending/genesis.json")
	p.resumeEnding()
}

// resumeEnding checks that the ledger of useEnding is still an archive.
func (p *program) resumeEnding() {
	n := p.start("ending/node")
	if last, tip := n.value("/v1/status", "$.ended.hash"), n.value("/v1/status", "$.tip"); last != tip {
		p.t.Errorf("want the ledger to have ended with its tip %s, got %q", tip, last)
	}
	n.ask("verify", "ending/receipt.json --file report.txt --current")
	n.stop()
}
