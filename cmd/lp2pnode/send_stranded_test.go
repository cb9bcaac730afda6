package main

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

var advisedCommand = regexp.MustCompile(`lp2pnode ((?:record|send) [^,;\n]*)`)

// strand makes payments with the texts pay-0, pay-1 and so on, and has the node drop all but the last. It returns their ids.
func (p *payer) strand(payments int) (ids []string) {
	for i := range payments {
		ids = append(ids, hexID.FindString(p.succeed(fmt.Sprintf("send %s 5 --text pay-%d", p.rich(), i))))
	}
	p.expire()
	p.succeed("record --wait=false --resume " + ids[payments-1])
	return ids
}

// newPayerAfterReorg is like strand for two payments, of which a reorg drops the first. Its chain has short block intervals.
func newPayerAfterReorg(t *testing.T) (p *payer, ids []string) {
	p = newPayer(t, func(cfg *node.Config) { cfg.Params.BlockIntervalMS = 100 })
	for i := range 2 {
		ids = append(ids, hexID.FindString(p.succeed(fmt.Sprintf("send %s 5 --text pay-%d", p.rich(), i))))
	}
	p.mine(p.rich())
	p.revertReward()
	p.mine(p.address)
	return p, ids
}

// wantEachPaidOnce checks the payments of strand.
func (p *payer) wantEachPaidOnce(ids []string) {
	p.t.Helper()
	for i := range ids {
		if got := p.copies(fmt.Sprint("pay-", i)); got != 1 {
			p.t.Errorf("the chain has %d copies of payment %d", got, i)
		}
	}
}

func TestAdviceAboutAStrandedPaymentPaysEverybodyOnce(t *testing.T) {
	for _, line := range []string{"send SHOP 1", "record --text other", "pool", "tx STRANDED", "doctor"} {
		t.Run(line, func(t *testing.T) {
			p := newPayer(t)
			ids := p.strand(3)
			line := strings.NewReplacer("SHOP", string(p.rich()), "STRANDED", ids[2]).Replace(line)
			for _, dropped := range ids[:2] {
				_, printed := p.run(t.Context(), line)
				advice := advisedCommand.FindStringSubmatch(printed)
				if advice == nil || !strings.Contains(advice[1], "--resume "+dropped) {
					t.Fatalf("want the advice to resume %s, got:\n%s", dropped, printed)
				}
				p.succeed(advice[1] + " --wait=false")
			}
			p.succeed("send " + string(p.rich()) + " 1")
			p.wantEachPaidOnce(ids)
		})
	}
}

func TestWaitForAStrandedPaymentNamesTheDroppedOne(t *testing.T) {
	p := newPayer(t)
	ids := p.strand(2)
	status, printed := p.run(t.Context(), "tx "+ids[len(ids)-1]+" --wait 1 --timeout 1ms")
	if status != exitFailure || !strings.Contains(printed, "--resume "+ids[0]) {
		t.Errorf("want the advice to resume %s, got status %d:\n%s", ids[0], status, printed)
	}
}

func TestDroppedPaymentBehindAGapNamesTheOneBeforeIt(t *testing.T) {
	p := newPayer(t)
	ids := p.strand(3)
	for _, id := range ids[:2] {
		printed := p.succeed("tx " + id)
		if !strings.Contains(advised.FindString(printed), ids[0]) || strings.Contains(printed, "missing too") != (id == ids[1]) {
			t.Errorf("want the advice to resume %s first, got:\n%s", ids[0], printed)
		}
	}
}

func TestAPINamesTheTransactionThatAReorgHasDropped(t *testing.T) {
	p, ids := newPayerAfterReorg(t)
	dropped, stranded := ids[0], ids[1]
	for _, line := range []string{"pool", "tx " + stranded, "account default"} {
		if printed := p.succeed(line + " --json"); !strings.Contains(printed, `"dropped": "`+dropped) {
			t.Errorf("%s does not name %s:\n%s", line, dropped, printed)
		}
	}
}

func TestAdviceAboutAForgottenPaymentSaysThatTheFillerForfeitsIt(t *testing.T) {
	p := newPayer(t)
	ids := p.strand(2)
	p.restart()
	send := "send " + string(p.rich()) + " 1"
	p.refuse(send, exitFailure, "send --resume "+ids[0]) // The outbox still has it.
	outboxes, err := filepath.Glob(filepath.Join(strings.TrimPrefix(p.env[1], "LP2P_DATA_DIR="), "outbox*"))
	p.check(err)
	p.check(os.RemoveAll(outboxes[0]))
	filler := "record --text nonce-0 --key " + string(p.address)
	for _, line := range []string{send, "pool", "tx " + ids[1]} {
		_, printed := p.run(t.Context(), line)
		if !strings.Contains(printed, "filling the gap forfeits that payment") || !strings.HasPrefix(advisedCommand.FindString(printed), "lp2pnode "+filler) {
			t.Errorf("%s: got:\n%s", line, printed)
		}
	}
	p.refuse(filler, exitSuccess, "forfeits")
	if forfeited, released := p.copies("pay-0"), p.copies("pay-1"); forfeited != 0 || released != 1 {
		t.Errorf("want only the second payment, got %d and %d copies", forfeited, released)
	}
}

func TestOnlyTheAdvisedTextReleasesAPaymentWithoutATerminal(t *testing.T) {
	p := newPayer(t)
	dir, receipts := t.TempDir(), t.TempDir()
	recorded, fresh := filepath.Join(dir, "recorded"), filepath.Join(dir, "fresh")
	write(t, recorded, "one\n")
	write(t, fresh, "two\n")
	p.succeed("record " + recorded)
	p.mine(p.rich())
	ids := p.strand(2)
	p.restart() // From now on, the outbox would offer the dropped payment again.
	p.succeed("record " + recorded)
	for _, line := range []string{
		"record --text other", "record --text nonce-0", "record --text nonce-11", "record " + fresh, "record " + dir,
		"record " + dir + " --again", "record " + dir + " --receipt " + filepath.Join(receipts, "archive"),
		"record " + fresh + " --lines --receipt " + filepath.Join(receipts, "log"), "send " + string(p.rich()) + " 0",
	} {
		status, printed := p.run(t.Context(), line)
		if status != exitFailure || strings.Count(printed, " --resume "+ids[0]) != 1 || p.node.Ledger().Pool().Len() != 1 {
			t.Errorf("%s: want one refusal, got the status %d and %d pending transactions:\n%s", line, status, p.node.Ledger().Pool().Len(), printed)
		}
	}
	p.succeed("record --text nonce-1")
	p.wantEachPaidOnce(ids)
}

// runningCommand is a command that runs until its test ends.
type runningCommand struct {
	out   *lineWatcher
	ended chan struct{}
}

func (p *payer) start(line string) *runningCommand {
	s := &runningCommand{out: &lineWatcher{printed: func(string) {}}, ended: make(chan struct{})}
	ctx, cancel := context.WithCancel(context.Background())
	go func() {
		defer close(s.ended)
		run(ctx, strings.Fields(line), p.env, strings.NewReader(""), s.out, s.out)
	}()
	p.t.Cleanup(func() { cancel(); <-s.ended })
	return s
}

// await returns the first match of a pattern in what the command prints.
func (s *runningCommand) await(t *testing.T, pattern string) (match string) {
	t.Helper()
	nodetest.Await(t, pattern, func() bool {
		s.out.mu.Lock()
		defer s.out.mu.Unlock()
		select {
		case <-s.ended:
			t.Fatalf("the command has ended:\n%s", s.out.text)
		default:
		}
		match = regexp.MustCompile(pattern).FindString(s.out.text)
		return match != ""
	})
	return match
}

// resumeWhenAsked waits until a command names the dropped payment of strand, and resumes it if the gap is still open.
func (p *payer) resumeWhenAsked(s *runningCommand, ids []string) {
	p.t.Helper()
	s.await(p.t, "record --resume "+ids[0])
	if pending := p.node.Ledger().Pool().Len(); pending != 1 {
		p.t.Fatalf("want only the stranded payment in the mempool, got %d transactions", pending)
	}
	p.succeed("record --wait=false --resume " + ids[0])
}

func TestFollowerWaitsForTheDroppedPayment(t *testing.T) {
	tier.Need(t, tier.Slow)
	p, ids := newPayerAfterReorg(t)
	log, receipts := filepath.Join(t.TempDir(), "log"), filepath.Join(t.TempDir(), "receipts")
	write(t, log, "a line\n")
	p.resumeWhenAsked(p.start("record "+log+" --lines --follow --receipt "+receipts), ids)
	nodetest.Await(t, "the receipt of the line", func() bool {
		p.mine(p.rich())
		text, _ := os.ReadFile(receipts) // It may not exist yet.
		return strings.Contains(string(text), `"signature"`)
	})
	p.wantEachPaidOnce(ids)
}

func TestGatewayWaitsForTheDroppedPayment(t *testing.T) {
	tier.Need(t, tier.Slow)
	p, ids := newPayerAfterReorg(t)
	tokenFile, token := filepath.Join(t.TempDir(), "token"), strings.Repeat("5e", 32)
	write(t, tokenFile, token)
	gateway := p.start("serve --address 127.0.0.1:0 --timeout 10m --token-file " + tokenFile)
	request, err := http.NewRequestWithContext(t.Context(), http.MethodPost, gateway.await(t, `http://\S+/v1/records`), strings.NewReader(`{"text":"held up"}`))
	p.check(err)
	request.Header = http.Header{"Authorization": {"Bearer " + token}, "Content-Type": {"application/json"}, "Idempotency-Key": {"one"}}
	answer := make(chan string, 1)
	go func() {
		response, err := http.DefaultClient.Do(request)
		if err != nil {
			answer <- err.Error()
			return
		}
		response.Body.Close()
		answer <- response.Status
	}()
	p.resumeWhenAsked(gateway, ids)
	nodetest.Await(t, "the gateway's answer", func() bool {
		p.mine(p.rich())
		return len(answer) > 0
	})
	if status, copies := <-answer, p.copies("held up"); status != "200 OK" || copies != 1 {
		t.Errorf("got %s, and %d records", status, copies)
	}
	p.wantEachPaidOnce(ids)
}
