package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/api"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// payer is a user with one block reward, whose node can be restarted at its address, and has a clock that the test moves.
type payer struct {
	t       *testing.T
	cfg     node.Config
	node    *node.Node
	handler atomic.Pointer[api.Server]
	ahead   atomic.Int64 // the time by which the node's clock is ahead
	env     []string
	address chain.Address

	served atomic.Pointer[func(*http.Request)] // if it is set, it learns of each request
}

var (
	richSeed = bytes.Repeat([]byte{7}, 32)
	hexID    = regexp.MustCompile(`[0-9a-f]{64}`)
	advised  = regexp.MustCompile(`lp2pnode ((?:record|send) --resume [^,\n]*)`)
)

func newPayer(t *testing.T, change ...func(*node.Config)) *payer {
	p := &payer{t: t, cfg: nodetest.Config()}
	p.cfg.Mine = true // so that it needs no peers; it does not run
	p.cfg.DataDir = "data"
	p.cfg.FS = vfs.NewMem()
	p.cfg.Params.InitialDifficulty = 1
	p.cfg.Params.BlockIntervalMS = 20 * 60 * 1000
	p.cfg.Params.Allocations = map[chain.Address]uint64{p.rich(): 1 << 40}
	p.cfg.Now = func() time.Time { return time.Now().Add(time.Duration(p.ahead.Load())) }
	for _, f := range change {
		f(&p.cfg)
	}
	p.restart()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if served := p.served.Load(); served != nil {
			(*served)(r)
		}
		p.handler.Load().ServeHTTP(w, r)
	}))
	t.Cleanup(func() { server.Close(); p.check(p.node.Close()) })
	p.env = []string{"LP2P_API=" + server.URL, "LP2P_DATA_DIR=" + t.TempDir()}
	p.address = chain.Address(regexp.MustCompile(`12D3\w+`).FindString(p.succeed("key new default --no-passphrase")))
	p.mine(p.address)
	return p
}

func (p *payer) check(err error) {
	p.t.Helper()
	if err != nil {
		p.t.Fatal(err)
	}
}

// rich is the shop, and whoever else sends or mines.
func (p *payer) rich() chain.Address {
	rules, err := chain.NewRules(node.LANParams())
	p.check(err)
	return rules.Sign(chain.Transaction{}, richSeed).From
}

func (p *payer) restart() {
	if p.node != nil {
		p.check(p.node.Close())
	}
	var err error
	p.node, err = node.Open(p.cfg)
	p.check(err)
	p.handler.Store(api.New(p.node, api.Config{}))
}

func (p *payer) run(ctx context.Context, line string) (status int, printed string) {
	out := &lineWatcher{printed: func(string) {}}
	status = run(ctx, strings.Fields(strings.ReplaceAll(line, "'", "")), p.env, strings.NewReader(""), out, out)
	return status, out.text
}

func (p *payer) succeed(line string) string {
	p.t.Helper()
	status, printed := p.run(p.t.Context(), line)
	if status != exitSuccess {
		p.t.Fatalf("%s: status %d:\n%s", line, status, printed)
	}
	return printed
}

// add puts a block with some transactions on a parent.
func (p *payer) add(parent chain.State, miner chain.Address, txs ...*chain.Transaction) chain.State {
	h := parent.NextHeader(miner, "", max(uint64(p.cfg.Now().UnixMilli()), parent.Tip.Timestamp+1))
	h.TxCount, h.TxRoot = chain.TxSummary(txs)
	h.Hash = h.ComputeHash()
	_, err := p.node.Ledger().AddBlocks(chain.Source{Origin: chain.FromSync}, chain.NewBlock(h, txs))
	p.check(err)
	return parent.Extend(&h)
}

func (p *payer) mine(miner chain.Address) {
	b, _, err := p.node.Ledger().Template(miner, "")
	p.check(err)
	p.add(p.node.Ledger().Tip(), miner, b.Transactions...)
}

// The ways in which a node drops a transaction.

func (p *payer) expire() {
	for range 4 { // Only time with blocks counts.
		p.ahead.Add(int64(time.Hour))
		p.add(p.node.Ledger().Tip(), p.rich())
	}
}

func (p *payer) evict() {
	own, size := p.pending(), int(p.cfg.Params.MaxDataBytes)
	for nonce := uint64(0); p.node.Ledger().Pool().Has(own); {
		dear := p.node.Rules().Sign(chain.Transaction{Nonce: nonce, Fee: uint64(100 * size), Data: strings.Repeat("x", size)}, richSeed)
		if _, err := p.node.Ledger().Transactions().AddTransaction(chain.Source{Origin: chain.FromSync}, dear); err == nil {
			nonce++
		} else if size /= 2; size == 0 { // Smaller ones fill the rest.
			p.t.Fatal(err)
		}
	}
	p.expire() // It would take many blocks to mine the others.
}

func (p *payer) revertReward() {
	at := p.node.Rules().GenesisState()
	for range p.node.Ledger().Tip().Tip.Height + 1 {
		at = p.add(at, p.rich())
	}
}

// pending returns the id of the user's first transaction in the mempool, or zero.
func (p *payer) pending() chain.Hash {
	for _, e := range p.node.Ledger().Pool().Entries(1 << 20) {
		if e.Transaction.From == p.address {
			return e.Transaction.ID()
		}
	}
	return chain.Hash{}
}

// whileMining runs a command while blocks come that give the user coins, and while the minimum fee of a full mempool fades.
func (p *payer) whileMining(line string) (status int, printed string) {
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		status, printed = p.run(p.t.Context(), line)
	}()
	nodetest.Await(p.t, "the end of "+line, func() bool {
		select {
		case <-ended:
			return true
		default:
			p.ahead.Add(int64(time.Minute))
			p.mine(p.address)
			return false
		}
	})
	return status, printed
}

// copies counts the user's transactions in the chain that have a text.
func (p *payer) copies(text string) (count int) {
	p.mine(p.rich())
	steps, _, err := p.node.Ledger().Since(p.node.Rules().Genesis().Cursor(), 1<<20)
	p.check(err)
	for _, step := range steps {
		for _, tx := range step.Block.Transactions {
			if tx.From == p.address && tx.Data == text {
				count++
			}
		}
	}
	return count
}

// An eviction takes too long for the table of TestEveryFateOfADroppedTransactionEndsWithOneCopy.
func TestWhoeverFollowsTheAdviceAboutAnEvictedTransactionGetsOneCopy(t *testing.T) {
	tier.Need(t, tier.Slow)
	for name, isMined := range map[string]bool{"its nonce is free": false, "another node has mined it": true} {
		for _, kind := range []string{"record", "payment"} {
			for _, restarts := range []bool{false, true} {
				t.Run(fmt.Sprintf("%s/%s/restart=%v", name, kind, restarts), func(t *testing.T) {
					t.Parallel()
					p := newPayer(t)
					send := "record --text mine --fee 1"
					if kind == "payment" {
						send = "send " + string(p.rich()) + " 30 --text mine"
					}
					id := hexID.FindString(p.succeed(send))
					sent, _ := p.node.Ledger().Pool().Get(p.pending())
					p.evict()
					if restarts {
						p.restart()
					}
					_, before := p.run(t.Context(), "tx "+id) // The user may ask before or after what happens meanwhile.
					if isMined {
						p.add(p.node.Ledger().Tip(), p.rich(), sent.Transaction)
					}
					advice := advised.FindStringSubmatch(before)
					if advice == nil {
						t.Fatalf("tx advises no command:\n%s", before)
					}
					status, printed := p.whileMining(advice[1])
					if got := p.copies("mine"); got != 1 || status != exitSuccess {
						t.Errorf("the chain has %d copies after the status %d:\n%s%s", got, status, before, printed)
					}
				})
			}
		}
	}
}

func TestThreeEqualPaymentsArePaidThreeTimesWithoutAWarning(t *testing.T) {
	p := newPayer(t)
	for range 3 {
		if printed := p.succeed("send " + string(p.rich()) + " 10 --text rent"); strings.Contains(printed, "earlier payment") {
			t.Errorf("got a warning:\n%s", printed)
		}
	}
	if got := p.copies("rent"); got != 3 {
		t.Errorf("the chain has %d payments", got)
	}
}

func TestPaymentLeavesTheOutboxOnlyByItsIDOrWithAWarning(t *testing.T) {
	for line, want := range map[string]struct{ copies, warnings int }{
		"record --text other":                {1, 1},
		"record --resume all":                {0, 0},
		"record --replace all --fee 2":       {0, 0},
		"record --resume ID --wait=false":    {1, 0},
		"record --replace ID --fee 2":        {1, 0},
		"record --resume LATER --wait=false": {1, 1},
	} {
		p := newPayer(t)
		id := hexID.FindString(p.succeed("send " + string(p.rich()) + " 30 --text mine"))
		later := ""
		if strings.Contains(line, "LATER") {
			later = hexID.FindString(p.succeed("record --text later"))
		}
		p.expire()
		p.restart()
		_, printed := p.run(t.Context(), strings.NewReplacer("ID", id, "LATER", later).Replace(line))
		warnings := strings.Count(printed, fmt.Sprintf("warning: the node lacks the earlier payment %s with the amount 30 to %s", id, p.rich()))
		if got := p.copies("mine"); got != want.copies || warnings != want.warnings {
			t.Errorf("%s: want %+v, got %d copies after:\n%s", line, want, got, printed)
		}
	}
}

func TestDroppedReplacementIsResumedByItsOwnID(t *testing.T) {
	p := newPayer(t)
	original := hexID.FindString(p.succeed("record --text mine"))
	replacement := hexID.FindString(p.succeed("record --replace " + original + " --fee 2"))
	p.expire()
	p.succeed("record --resume " + replacement + " --wait=false")
	if listed := p.succeed("record --resume all --wait=false"); strings.Contains(listed, original) || !strings.Contains(listed, replacement) {
		t.Errorf("want only the replacement, got:\n%s", listed)
	}
	if got := p.copies("mine"); got != 1 {
		t.Errorf("the chain has %d copies", got)
	}
}

func TestResumedReplacementIsDoneIfItsOriginalHasWon(t *testing.T) {
	for send, resume := range map[string]string{"record": "all", "record ": "ID", "send SHOP 30": "ID"} {
		p := newPayer(t)
		id := hexID.FindString(p.succeed(strings.Replace(send, "SHOP", string(p.rich()), 1) + " --text mine"))
		original, _ := p.node.Ledger().Pool().Get(p.pending())
		replacement := hexID.FindString(p.succeed("record --replace " + id + " --fee 2"))
		p.add(p.node.Ledger().Tip(), p.rich(), original.Transaction)
		status, printed := p.whileMining("record --wait --resume " + strings.Replace(resume, "ID", replacement, 1))
		if status != exitSuccess || strings.Contains(printed, "again") {
			t.Errorf("%s: status %d:\n%s", send, status, printed)
		}
	}
}

func TestResumedPaymentDisplacesNoLaterOne(t *testing.T) {
	p := newPayer(t)
	dropped := hexID.FindString(p.succeed("send " + string(p.rich()) + " 30 --fee 2 --text first"))
	p.expire()
	later := hexID.FindString(p.succeed("send " + string(p.rich()) + " 7 --text second"))
	if status, printed := p.run(t.Context(), "record --wait=false --resume "+dropped); status == exitSuccess || !strings.Contains(printed, later) {
		t.Errorf("want a refusal that names the later payment, got the status %d:\n%s", status, printed)
	}
	if _, printed := p.run(t.Context(), "record --fee 3 --replace "+dropped); p.copies("second") != 1 {
		t.Errorf("the later payment is lost:\n%s", printed)
	}
	if _, printed := p.whileMining("record --resume " + dropped); !strings.Contains(printed, "send yours again") {
		t.Errorf("want the advice for a lost nonce, got:\n%s", printed)
	}
}

func TestResumedRecordWarnsOfThePaymentThatItDisplaces(t *testing.T) {
	p := newPayer(t)
	dropped := hexID.FindString(p.succeed("record --fee 2 --text first"))
	p.expire()
	later := hexID.FindString(p.succeed("send " + string(p.rich()) + " 7"))
	printed := p.succeed("record --wait=false --resume " + dropped)
	if !strings.Contains(printed, "warning: the pending transaction "+later) || !strings.Contains(printed, "send --resume "+later) {
		t.Errorf("want a warning that names the payment's resume, got:\n%s", printed)
	}
	if printed := p.succeed("record --wait=false --resume " + dropped); strings.Contains(printed, later) {
		t.Errorf("nothing is left to displace, but got:\n%s", printed)
	}
}

func TestReplacedPaymentLeavesCoinsForTheFeeOfAResumedRecord(t *testing.T) {
	p := newPayer(t)
	payment := hexID.FindString(p.succeed("send " + string(p.rich()) + " 30 --fee 1"))
	p.succeed("record --replace " + payment + " --fee 2")
	record := hexID.FindString(p.succeed("record --text mine"))
	p.cfg.MinFee = 1
	p.restart()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if _, printed := p.run(ctx, "record --wait=false --resume "+record); p.copies("mine") != 1 {
		t.Errorf("the record is stranded:\n%s", printed)
	}
}

func TestTxAdvisesNothingIfNoAttemptCanSucceed(t *testing.T) {
	p := newPayer(t, func(cfg *node.Config) {
		cfg.CheckTransaction = func(tx chain.Transaction, height uint64) error {
			if height > 2 && tx.Data == "forbidden" {
				return errors.New("that word is banned")
			}
			return nil
		}
	})
	refused := hexID.FindString(p.succeed("record --text forbidden"))
	p.add(p.node.Ledger().Tip(), p.rich())
	p.mine(p.rich())
	expired := hexID.FindString(p.succeed("send " + string(p.rich()) + " 1"))
	p.expire()
	for _, flags := range []string{"", " --wait 1"} {
		_, printed := p.run(t.Context(), "tx "+refused+flags)
		if !strings.Contains(printed, "a rule of this chain's program refuses it") || regexp.MustCompile("resume|again|governance").MatchString(printed) {
			t.Errorf("want the rule and no advice, got:\n%s", printed)
		}
		if _, printed := p.run(t.Context(), "tx "+expired+flags); !advised.MatchString(printed) {
			t.Errorf("want advice about the expired payment, got:\n%s", printed)
		}
	}
	p.succeed("record --text other") // It takes the nonce, so that --replace has to ask the node.
	if _, printed := p.run(t.Context(), "record --fee 1 --replace "+refused); !strings.Contains(printed, "only a pending one") || advised.MatchString(printed) {
		t.Errorf("want a refusal without advice, got:\n%s", printed)
	}
}

func TestOnlyATransactionWithTheMissingNonceWarnsThatItTakesIt(t *testing.T) {
	for line, want := range map[string]int{
		"record --replace WAITING --fee 2":     0,
		"record --replace all --fee 2":         0,
		"record --resume WAITING --wait=false": 0,
		"record --replace DROPPED --fee 2":     1,
		"record --resume DROPPED --wait=false": 1,
		"record --text nonce-0 --wait=false":   1,
	} {
		p := newPayer(t)
		dropped := hexID.FindString(p.succeed("send " + string(p.rich()) + " 5"))
		waiting := hexID.FindString(p.succeed("send " + string(p.rich()) + " 7"))
		p.expire()
		p.succeed("record --wait=false --resume " + waiting)
		printed := p.succeed(strings.NewReplacer("WAITING", waiting, "DROPPED", dropped).Replace(line))
		if got := strings.Count(printed, "release"); got != want {
			t.Errorf("%s: want %d warnings, got:\n%s", line, want, printed)
		}
	}
}

func TestAdvisedResumeHasTheFlagsOfItsCommand(t *testing.T) {
	for _, line := range []string{"record --replace ID --fee 2", "record --text other"} {
		p := newPayer(t)
		id := hexID.FindString(p.succeed("send " + string(p.rich()) + " 30"))
		p.revertReward()
		p.restart()
		if strings.Contains(line, "--replace") { // It would take the payment from the outbox.
			p.succeed("record --text other")
		}
		address := strings.TrimPrefix(p.env[0], "LP2P_API=")
		_, printed := p.run(t.Context(), strings.Replace(line, "ID", id, 1)+" --api "+address)
		want := fmt.Sprintf(" --resume %s --wait --key %s --api %s", id, p.address, shellQuote(address))
		if !strings.Contains(printed, want) {
			t.Errorf("%s: want %q, got:\n%s", line, want, printed)
		}
	}
}

func TestResumeSaysThatItRaisesAFee(t *testing.T) {
	p := newPayer(t)
	id := hexID.FindString(p.succeed("send " + string(p.rich()) + " 30"))
	p.expire()
	printed := p.succeed("record --wait=false --fee 5 --resume " + id)
	if want := fmt.Sprintf("warning: the fee of transaction %s is raised from 0 to 5, which gives it the id %s", id, p.pending()); !strings.Contains(printed, want) {
		t.Errorf("want %q, got:\n%s", want, printed)
	}
}

func TestRevertedBlockSaysThatItIsOnASideBranch(t *testing.T) {
	p := newPayer(t)
	reverted := p.node.Ledger().Tip().Tip.Hash.String()
	const side = "on a side branch"
	if printed := p.succeed("block " + reverted); strings.Contains(printed, side) {
		t.Errorf("the tip is called reverted:\n%s", printed)
	}
	p.revertReward()
	for _, ref := range []string{reverted, strings.ToUpper(reverted), reverted[:12] + "..."} {
		if printed := p.succeed("block " + ref); !strings.Contains(printed, side) {
			t.Errorf("%s looks like a block of the best chain:\n%s", ref, printed)
		}
	}
}
