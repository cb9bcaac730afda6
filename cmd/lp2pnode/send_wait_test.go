package main

import (
	"net/http"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"
)

func TestSendWaitsForExactlyItsConfirmations(t *testing.T) {
	for confirmations, want := range map[int]string{2: "in a block with 2 confirmations, but not settled yet", 8: "settled, with 8 confirmations"} {
		p := newPayer(t)
		var mine sync.Once
		p.served.Store(new(func(r *http.Request) {
			if r.Method == http.MethodGet && p.node.Ledger().Pool().Len() > 0 {
				mine.Do(func() {
					for range confirmations {
						p.mine(p.rich())
					}
				})
			}
		}))
		printed := p.succeed("send default 1 --confirmations " + strconv.Itoa(confirmations))
		if !strings.Contains(printed, want) || strings.Contains(printed, "record") {
			t.Errorf("want %q and no word about records, got\n%s", want, printed)
		}
	}
}

func TestTimeoutOfSendSaysWhetherThePaymentIsOnItsWay(t *testing.T) {
	p := newPayer(t)
	p.refuse("send default 1 --wait --timeout 1ns", exitFailure, "--timeout of 1ns")
	// A busy machine may need longer to submit the payment.
	for timeout := 100 * time.Millisecond; p.node.Ledger().Pool().Len() == 0 && !t.Failed(); timeout *= 2 {
		status, printed := p.run(t.Context(), "send default 1 --confirmations 2 --timeout "+timeout.String())
		isOnItsWay := p.node.Ledger().Pool().Len() > 0
		if status != exitFailure || !strings.Contains(printed, "--timeout of") || isOnItsWay && !strings.Contains(printed, "do not send it again") || strings.Contains(printed, "--wait") {
			t.Errorf("got status %d:\n%s", status, printed)
		}
	}
	for flags, want := range map[string]string{
		"--confirmations 0":              "want a number from 1",
		"--confirmations 2 --wait=false": "do not go together",
		"--timeout -1s":                  "not negative",
	} {
		p.refuse("send default 1 "+flags, exitUsage, want)
	}
}

func TestSendResumesADroppedPayment(t *testing.T) {
	p := newPayer(t)
	id := hexID.FindString(p.succeed("send default 1 --text dropped"))
	p.refuse("send --wait=false --fee 5 --resume "+id, exitSuccess, "to raise that, run lp2pnode record --replace "+id+" --fee 5")
	p.expire()
	p.refuse("send default 1 --resume "+id, exitUsage, "makes no new payment")
	p.refuse("send --resume=", exitUsage, "got nothing")
	p.refuse("send --resume all --wait=false", exitSuccess, "leaves out payments")
	if status, printed := p.whileMining("send --confirmations 1 --resume " + id); status != exitSuccess || strings.Contains(printed, "record") {
		t.Errorf("got status %d:\n%s", status, printed)
	}
	if got := p.copies("dropped"); got != 1 {
		t.Errorf("got %d copies", got)
	}
}
