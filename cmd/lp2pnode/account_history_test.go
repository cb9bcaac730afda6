package main

import (
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"

	"github.com/rivo/uniseg"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/cmd/internal/payments"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/keys"
)

func TestAccountListsPaymentsForBothSides(t *testing.T) {
	buyer := keys.Generate()
	d := newDesk(t, func(cfg *node.Config) { cfg.Params.Allocations = map[chain.Address]uint64{buyer.Address(): 1000} })
	addKey(t, strings.TrimPrefix(d.env[1], "LP2P_DATA_DIR="), "buyer", buyer)
	d.want("account --history", exitSuccess, "has found no payment from or to this account.\n")
	d.want("send default 71 --key buyer --fee 2", exitSuccess, "")
	first := d.last
	d.mine(3)
	d.want("send default 42 --key buyer --fee 1", exitSuccess, "")

	d.want("account --history", exitSuccess, "balance +71\n.* received +"+string(buyer.Address())+" +42 +1 +pending .* received +\\S+ +71 +2 +3 +"+first+"\n")
	d.want("account buyer --history --limit 1", exitSuccess, " sent +12D3KooW\\w+ +42 +1 +pending +\\w+\n\nThere are older entries")
	d.want("account buyer --history --json", exitSuccess, `"balance": 927,.*"history": .*"pending": true.*"confirmations": 3.*"more": false`)
	d.want("account --limit 3", exitUsage, "--limit needs --history")
	d.want("account --history --limit 0", exitUsage, "want at least 1")

	d.env[1] = "LP2P_DATA_DIR=" + t.TempDir()
	d.want("account --history", exitSuccess, d.node.ID()+".* mined +3 blocks +152 +- +1 +-\n")
	d.want("key new alice --no-passphrase", exitSuccess, "")
	d.want("key new bob --no-passphrase", exitSuccess, "")
	d.want("account", exitUsage, "name one of your keys after the command: alice, bob\n$")
}

func TestOnlyAHistoryWithoutLimitEndsAfterAThousandRewards(t *testing.T) {
	d := newDesk(t, func(cfg *node.Config) {
		cfg.Mine = true // The node then needs no peers, so no warning follows the list. It does not run.
		cfg.Params.RetargetWindow = 0
	})
	command := "account " + d.node.ID() + " --history"
	d.mine(defaultHistoryRewards + 2)
	d.want(command, exitSuccess, " mined +1000 blocks [^\n]*\n\nThere are older entries. To see more, pass --limit 28.\n$")
	d.want(command+" --json", exitSuccess, `"more": true`)
	d.want(command+" --limit 14", exitSuccess, " mined +1000 blocks .* mined +2 blocks [^\n]*\n$")
}

func TestHistoryShowsTextsAndPaymentsToOneself(t *testing.T) {
	p := newPayer(t)
	p.succeed("send default 5 --fee 2 --text invoice-17")
	if got := p.succeed("account --history"); !regexp.MustCompile(`TEXT\n.* self +\w+ +5 +2 +pending +\w+ +invoice-17\n`).MatchString(got) {
		t.Errorf("want the kind and the text, got\n%s", got)
	}
	if got := p.succeed("account --history --json"); !regexp.MustCompile(`(?s)"kind": "self".*"data": "invoice-17"`).MatchString(got) {
		t.Errorf("want the kind and the text, got\n%s", got)
	}
}

func TestLongTextDoesNotDisplaceAFeeFromTheHistory(t *testing.T) {
	h := accountHistory{Account: &client.Account{Address: someAddress}, limit: 1, Entries: []payments.Entry{
		{Kind: client.HistorySent, Counterparty: someAddress, Amount: 3, Fee: 5, Data: "for the tea, and for much more"},
	}}
	got := printedAt(80, func(out *printer) { printAccountHistory(out, h) })
	if !regexp.MustCompile(`AMOUNT +FEE +CONFIRMATIONS +TRANSACTION +TEXT\nsent +\S+ +3 +5 .* for the`).MatchString(got) {
		t.Errorf("want the fee beside the transaction and its text, got\n%s", got)
	}
}

func TestHistoryOfLargePaymentsFitsAScreen(t *testing.T) {
	for _, text := range []string{"", "tea", strings.Repeat("年度报告", 20), strings.Repeat("\x1b", 16)} {
		checkHistoryFitsAScreen(t, text)
	}
}

func checkHistoryFitsAScreen(t *testing.T, text string) {
	reverted := []payments.Entry{{Kind: client.HistorySent, Counterparty: someAddress, IsReverted: true}}
	h := accountHistory{Account: &client.Account{Address: someAddress}, Reverted: reverted, HasMore: true, Unsearched: 7, limit: defaultHistoryRows}
	for range defaultHistoryRows - 1 {
		h.Entries = append(h.Entries, payments.Entry{
			Kind: client.HistoryReceived, Counterparty: someAddress, Amount: 1<<53 - 1, Fee: 100_000, IsPending: true, IsStranded: true, Data: text,
		})
	}
	got := printedAt(80, func(out *printer) { printAccountHistory(out, h) })
	for line := range strings.Lines(got) {
		if uniseg.StringWidth(line) > 80 {
			t.Errorf("the line %q is too wide", line)
		}
	}
	if strings.Count(got, "\n") > 23 || strings.Count(got, "stranded") != defaultHistoryRows-1 || !strings.Contains(got, "A reorg") || !strings.Contains(got, "may be missing") {
		t.Errorf("want one screen with all rows and a note on the mempool, got\n%s", got)
	}
	if !strings.HasSuffix(got, "--limit 28.\n") {
		t.Errorf("want the last line to name the flag, got\n%s", got)
	}
}

func TestHistoryShowsAPaymentThatAReorgHasLost(t *testing.T) {
	p := newPayer(t)
	shop := keys.Generate().Address()
	fork := p.node.Ledger().Tip()
	lost := p.node.Rules().Sign(chain.Transaction{To: shop, Amount: 37}, richSeed)
	p.add(fork, p.rich(), lost)
	p.add(p.add(fork, p.rich(), p.node.Rules().Sign(chain.Transaction{To: p.address, Amount: 11}, richSeed)), p.rich())

	history := "account " + string(shop) + " --history"
	for _, d := range []*desk{{t: t, env: p.env}, {t: t, env: p.envOfLastRelease()}} {
		d.want(history, exitSuccess, "balance +0\n.* received +"+string(p.rich())+" +37 +0 +reverted +"+lost.ID().String()+"\n\nA reorg has undone")
		d.want(history+" --json", exitSuccess, `"history": \[\],.*"reverted": \[.*"amount": 37,.*"reverted": true`)
		d.want("account "+string(p.rich())+" --history", exitSuccess, " sent +\\S+ +11 +0 +2 .* sent +\\S+ +37 +0 +reverted ")
		d.want("tx "+lost.ID().Short(), exitSuccess, "state +replaced.*It had paid 37 coins")
	}

	for range 10 {
		fork := p.node.Ledger().Tip()
		p.add(fork, p.address)
		p.add(p.add(fork, p.rich()), p.rich())
	}
	for _, d := range []*desk{{t: t, env: p.env}, {t: t, env: p.envOfLastRelease()}} {
		d.want(history, exitSuccess, "has found no payment.*A reorg may have reverted one, because .* only the last 10 reorgs")
		d.want(history+" --json", exitSuccess, `"unsearched_reverted": true`)
	}
}

// envOfLastRelease returns the environment for a node that can search neither its reorgs nor its mempool.
func (p *payer) envOfLastRelease() []string {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/v1/reverted" || strings.HasSuffix(r.URL.Path, "/pending") {
			r.URL.Path = "/v1/unknown"
		}
		p.handler.Load().ServeHTTP(w, r)
	}))
	p.t.Cleanup(server.Close)
	return []string{"LP2P_API=" + server.URL, p.env[1]}
}

func TestRefusalAndAccountShowTheCoinsOfPendingPayments(t *testing.T) {
	p := newPayer(t)
	d := &desk{t: t, env: p.env}
	d.want("send "+string(p.rich())+" 40 --fee 2", exitSuccess, "")
	d.want("send "+string(p.rich())+" 8 --fee 1", exitFailure, `too low: want amount 8 \+ fee 1 \+ 42 pending, got 50`)
	d.want("account", exitSuccess, "balance +50\n.*pending +1 transaction, which will take 42 coins\n")
}
