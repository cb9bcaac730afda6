package main

import (
	"fmt"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/chain"
)

func TestForksAndTxDescribeALostPayment(t *testing.T) {
	p := newPayer(t)
	fork := p.node.Ledger().Tip()
	pay := func(amount uint64, text string) *chain.Transaction {
		return p.node.Rules().Sign(chain.Transaction{To: p.address, Amount: amount, Data: text}, richSeed)
	}
	lost := pay(37, "invoice 17")
	id := lost.ID().String()
	p.add(fork, p.rich(), lost)
	p.add(p.add(fork, p.rich(), pay(11, "")), p.rich())
	p.restart()

	d := &desk{t: t, env: p.env}
	sentences := fmt.Sprintf(`It had paid 37 coins from %s to %s\. Its text was "invoice 17"\.`, p.rich(), p.address)
	fields := fmt.Sprintf(`"state": "replaced",\s+"from": "%s",\s+"to": "%s",\s+"amount": 37,\s+"data": "invoice 17"`, p.rich(), p.address)
	d.want("forks", exitSuccess, id+" is replaced by another transaction. "+sentences)
	d.want("forks --json", exitSuccess, fields)
	for _, ref := range []string{id, strings.ToUpper(id), id[:6] + "…" + id[58:], id[:12]} {
		d.want("tx "+ref, exitSuccess, id+"\nstate +replaced\n.*out of block 2. "+sentences)
		d.want("tx --json "+ref, exitSuccess, `"state": "replaced",.*"reverted": .*`+fields)
	}
	const limits = ".*only the last 10 reorgs.*first 1,000 transactions of its last 200 reverted blocks"
	d.want("tx "+strings.Repeat("0", 12), exitFailure, "no transaction at .* matches"+limits)
	d.want("tx "+strings.Repeat("1", 64), exitFailure, "does not know transaction"+limits)
}

func TestTxDoesNotDoubtTheIDOfAPaymentWhoseCoinsWereReverted(t *testing.T) {
	p := newPayer(t)
	id := hexID.FindString(p.succeed("send " + string(p.rich()) + " 30"))
	p.mine(p.rich())
	p.revertReward()
	d := &desk{t: t, env: p.env}
	d.want("tx "+id, exitSuccess, "state +expired.*It had paid 30 coins from \\w+ to \\w+\\.\n")
	p.restart()
	d.want("tx "+id[:12], exitFailure, "state +unknown.*It had paid 30 coins.*has lost transaction "+id+" in a reorg; .*--resume")
}
