package web_test

import (
	"testing"

	"github.com/lp2pnode/lp2pnode/chain"
)

func TestHistoryShowsEachChangeOfTheBalance(t *testing.T) {
	b := openTab(t, phoneWidth, phoneHeight)
	cfg, validator := validatorConfig(t, "one")
	_, me := keyOf(1)
	cfg.MineEmpty = true
	cfg.Params = consortiumParams()
	p := &cfg.Params
	p.Consensus = "stake"
	p.Organisations = nil
	p.EpochBlocks = 2
	p.UnbondingBlocks = 4
	p.MinBond = 1000
	p.Validators[validator] = 1000
	p.Allocations[me] = 900
	n := openNode(t, cfg)
	n.run()
	n.send(1, chain.Transaction{To: me, Amount: 500, Fee: 2})
	n.receipt(n.send(1, chain.Transaction{To: chain.SystemAddress, Amount: 100, Fee: 1}).ID())
	n.order(1, chain.UnbondOrder(60))
	b.open(n.url + "/#/account/" + string(me))
	b.await(`[...document.querySelectorAll('td[data-label="Coins"]')].map((td) => td.textContent).join(" ") === "+60 0 −101 −2"`)
	b.awaitText(`tr:last-child td[data-label="Balance"]`, "898")
	b.save("account-payout")
}
