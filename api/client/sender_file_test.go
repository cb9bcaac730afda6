package client_test

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
)

func paymentsOf(texts ...string) (txs []chain.Transaction) {
	for _, text := range texts {
		txs = append(txs, chain.Transaction{To: shop, Amount: 1, Data: text})
	}
	return txs
}

// signedFile is a file of SignFile.
type signedFile struct {
	*client.SignedFile
	path    string
	content []byte
}

func signFile(t *testing.T, s *client.Sender, opts client.SignFileOptions, txs ...chain.Transaction) signedFile {
	t.Helper()
	path := filepath.Join(t.TempDir(), "payouts.jsonl")
	signed, err := s.SignFile(t.Context(), path, opts, txs...)
	if err != nil {
		t.Fatal(err)
	}
	content, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return signedFile{signed, path, content}
}

var nextNonce = client.SignFileOptions{}

func atNonce(nonce uint64) client.SignFileOptions { return client.SignFileOptions{Nonce: &nonce} }

// wantNoFile expects SignFile to fail with some text, and to leave neither a file nor a reservation.
func wantNoFile(t *testing.T, s *client.Sender, dir, want string, txs ...chain.Transaction) {
	t.Helper()
	before := reservationsIn(dir)
	path := filepath.Join(t.TempDir(), "refused.jsonl")
	_, err := s.SignFile(t.Context(), path, nextNonce, txs...)
	if _, errStat := os.Stat(path); err == nil || !strings.Contains(err.Error(), want) || errStat == nil {
		t.Errorf("want %q and no file, got %v", want, err)
	}
	if after := reservationsIn(dir); len(after) > len(before) {
		t.Errorf("got the reservations %q", after)
	}
}

func reservationsIn(dir string) []string {
	found, _ := filepath.Glob(filepath.Join(dir, "*", "*.reservation"))
	return found
}

func wantReserved(t *testing.T, s *client.Sender, f signedFile) {
	t.Helper()
	for _, tx := range []chain.Transaction{{Data: "record"}, {To: shop, Amount: 1}} {
		sent, err := s.Send(t.Context(), noWait, tx)
		if client.CodeOf(err) != client.CodeReserved || sent[0].State != client.SendRefused || !strings.Contains(err.Error(), f.path) {
			t.Errorf("want a refusal that names the file, got %s and %v", sent[0].State, err)
		}
	}
}

func TestFilesWithEqualPaymentsAreBothPaid(t *testing.T) {
	n, cfg := newTestNode(t), client.SenderConfig{Dir: t.TempDir()}
	january := signFile(t, n.sender(cfg), nextNonce, paymentsOf("wages", "rent")...)
	february := signFile(t, n.sender(cfg), nextNonce, paymentsOf("wages", "rent")...)
	if february.FirstNonce != 2 || february.NextNonce != 4 || february.Total != 2 || n.Ledger().Pool().Len() > 0 {
		t.Errorf("got %+v, and %d pending transactions", february.SignedFile, n.Ledger().Pool().Len())
	}
	if len(january.Warnings) > 0 || len(february.Warnings) != 1 || !strings.Contains(february.Warnings[0], "comes after "+january.path) {
		t.Errorf("got the warnings %q and %q", january.Warnings, february.Warnings)
	}
	n.wantStates(february, "stranded", "stranded")
	wantReserved(t, n.sender(cfg), january)
	if march := signFile(t, n.sender(cfg), nextNonce, paymentsOf("march")...); march.FirstNonce != 4 {
		t.Errorf("a third file begins with nonce %d", march.FirstNonce)
	}
	n.wantStates(january, "pending", "pending")
	n.want("wages", "rent", "wages", "rent")
}

func TestFileKeepsItsNoncesUntilTheyAreSettled(t *testing.T) {
	n, cfg := newTestNode(t), client.SenderConfig{Dir: t.TempDir()}
	f := signFile(t, n.sender(cfg), nextNonce, paymentsOf("first", "second")...)
	wantReserved(t, n.sender(cfg), f)
	n.want()

	n.wantStates(f, "pending", "pending")
	n.mine(client.SettledConfirmations - 1)
	later := signFile(t, n.sender(cfg), nextNonce, paymentsOf("later")...)
	n.revertAll()
	wantReserved(t, n.sender(cfg), f)

	n.wantStates(f, "pending", "pending")
	n.mine(client.SettledConfirmations)
	n.wantStates(later, "pending")
	pay(t, n.sender(cfg), 1, "after the files")
	last := signFile(t, n.sender(cfg), nextNonce, paymentsOf("last")...)
	if open := reservationsIn(cfg.Dir); len(open) != 2 || last.FirstNonce != 4 {
		t.Errorf("want the settled file closed, got %q and nonce %d", open, last.FirstNonce)
	}
	// A node that lacks the settled payments would give their nonces again.
	wantNoFile(t, newTestNode(t).sender(cfg), cfg.Dir, "lacks settled transactions", paymentsOf("first")...)
}

func TestRemovingTheNamedReservationGivesAFileUp(t *testing.T) {
	n, cfg := newTestNode(t), client.SenderConfig{Dir: t.TempDir()}
	s := n.sender(cfg)
	signFile(t, s, nextNonce, paymentsOf("given up")...)
	_, err := s.Send(t.Context(), noWait, records("refused")...)
	_, reservation, _ := strings.CutLast(err.Error(), "remove ")
	if err := os.Remove(reservation); err != nil {
		t.Fatal(err)
	}
	send(t, s, noWait, "record")
	n.want("record")
}

func TestNoncesBeforeAFileStayFree(t *testing.T) {
	n, cfg := newTestNode(t), client.SenderConfig{Dir: t.TempDir()}
	f := signFile(t, n.sender(cfg), atNonce(2), paymentsOf("file")...)
	if len(f.Warnings) != 1 || !strings.Contains(f.Warnings[0], "the key's next nonce is 0") {
		t.Errorf("got the warnings %q", f.Warnings)
	}
	if later := signFile(t, n.sender(cfg), nextNonce, paymentsOf("later")...); later.FirstNonce != 3 || !strings.Contains(later.Warnings[0], "they come after "+f.path) {
		t.Errorf("got %+v", later.SignedFile)
	}
	sent, err := n.sender(cfg).Send(t.Context(), noWait, records("0", "1", "2")...)
	if sent[1].State != client.SendPending || client.CodeOf(sent[2].Err) != client.CodeReserved {
		t.Errorf("got %+v, %v", sent, err)
	}
	n.want("0", "1")
}

func TestRecordsGoOnBehindAFileThatTheyRelease(t *testing.T) {
	n, cfg := newTestNode(t), client.SenderConfig{Dir: t.TempDir()}
	n.wantStates(signFile(t, n.sender(cfg), atNonce(1), paymentsOf("file")...), "stranded")
	send(t, n.sender(cfg), noWait, "before", "after")
	n.want("before", "file", "after")
}

func TestFileTakesNoNonceOfAnEarlierTransaction(t *testing.T) {
	cfg := client.SenderConfig{Dir: t.TempDir()}
	first := newTestNode(t).sender(cfg)
	missing := pay(t, first, 5, "missing")
	stranded := pay(t, first, 7, "stranded")
	ageOutbox(t, cfg.Dir)
	n := newTestNode(t)
	wantNoFile(t, n.sender(cfg), cfg.Dir, "send --resume "+missing.ID().String(), paymentsOf("file")...)
	wantNoFile(t, n.sender(cfg), cfg.Dir, "if the chain was started again, remove "+cfg.Dir, paymentsOf("file")...)
	if _, err := n.api.Submit(t.Context(), stranded); err != nil {
		t.Fatal(err)
	}
	elsewhere := client.SenderConfig{Dir: t.TempDir()}
	wantNoFile(t, n.sender(elsewhere), elsewhere.Dir, "wait behind the missing nonce 0", paymentsOf("file")...)
}

func TestFeeOfAFileIsNotRaisedBehindItsBack(t *testing.T) {
	n, cfg := newTestNode(t), client.SenderConfig{Dir: t.TempDir()}
	f := signFile(t, n.sender(cfg), nextNonce, paymentsOf("file")...)
	id := n.wantStates(f, "pending")[0].ID
	if _, err := n.sender(cfg).Replace(t.Context(), noWait, id, 5); client.CodeOf(err) != client.CodeReserved {
		t.Errorf("got %v", err)
	}
	n.mine(1)
	n.revertAll()
	cfg.Fee = new(uint64(5))
	if resumed := resumeOnce(t, n.sender(cfg), id); resumed.ID() != id {
		t.Errorf("the resume has signed %s", resumed.Raw())
	}
}

func TestFileIsSignedAgainWithoutANode(t *testing.T) {
	n, dir := newTestNode(t), t.TempDir()
	online := signFile(t, n.sender(client.SenderConfig{Dir: t.TempDir(), Fee: new(uint64(2))}), nextNonce, paymentsOf("a", "b")...)
	cfg := client.SenderConfig{Dir: dir, Rules: n.Rules(), Fee: new(uint64(2))}
	offline := client.NewSender(nil, senderKey, cfg)
	wantNoFile(t, offline, dir, "not known without a node", paymentsOf("a")...)
	again := signFile(t, offline, atNonce(0), paymentsOf("a", "b")...)
	if !bytes.Equal(online.content, again.content) || again.Fees != 4 {
		t.Errorf("got %s and %s", online.content, again.content)
	}
	wantReserved(t, n.sender(cfg), again)
	if shorter := signFile(t, offline, atNonce(0), paymentsOf("b")...); !strings.Contains(shorter.Warnings[0], "its payments from line 2 on have later nonces") {
		t.Errorf("got the warnings %q", shorter.Warnings)
	}
	external := signFile(t, n.outside(outsideKey{}, dir), atNonce(1), paymentsOf("rival")...)
	if !slices.ContainsFunc(external.Warnings, func(w string) bool { return strings.HasPrefix(w, again.path+" has nonces of this file too") }) {
		t.Errorf("got the warnings %q", external.Warnings)
	}
}

func TestNothingIsWrittenUnlessEachPaymentIsGood(t *testing.T) {
	n, cfg := newTestNode(t), client.SenderConfig{Dir: t.TempDir()}
	s, good := n.sender(cfg), paymentsOf("good")[0]
	for want, bad := range map[string]chain.Transaction{
		"line 2: no key can have":        {To: chain.SystemAddress, Amount: 1},
		"line 2: want text in UTF-8":     {To: shop, Data: "\xff"},
		"line 2: ":                       {To: shop, Data: strings.Repeat("x", 2001)},
		"more coins than an account can": {To: shop, Amount: 1<<53 - 1},
	} {
		wantNoFile(t, s, cfg.Dir, want, good, bad)
	}
	wantNoFile(t, s, cfg.Dir, "no payment")
	wantNoFile(t, n.sender(client.SenderConfig{}), cfg.Dir, "cannot be reserved", good)
	pay(t, s, 1, "pending")
	f := signFile(t, s, nextNonce, chain.Transaction{To: shop, Amount: 1000})
	if !slices.Equal(f.Warnings, []string{"the file needs 1000 coins, and the key has only 999 that no pending transaction takes"}) {
		t.Errorf("got the warnings %q", f.Warnings)
	}
	if _, err := s.SignFile(t.Context(), f.path, nextNonce, good); !errors.Is(err, fs.ErrExist) || len(reservationsIn(cfg.Dir)) != 1 {
		t.Errorf("got %v and %q", err, reservationsIn(cfg.Dir))
	}
}

func TestOnceIsRefusedForAPayment(t *testing.T) {
	n := newTestNode(t)
	sent, err := n.sender(client.SenderConfig{}).Send(t.Context(), once, chain.Transaction{Data: "record"}, chain.Transaction{To: shop, Amount: 1})
	if len(sent) != 2 || sent[1].State != client.SendRefused || err == nil || !strings.Contains(err.Error(), "SignFile") {
		t.Errorf("got %+v, %v", sent, err)
	}
	n.want()
}

func TestAdviceSaysWhatElseGivingAFileUpAffects(t *testing.T) {
	n, cfg := newTestNode(t), client.SenderConfig{Dir: t.TempDir()}
	half := signFile(t, n.sender(cfg), nextNonce, chain.Transaction{To: shop, Amount: 600}, chain.Transaction{To: shop, Amount: 600})
	later := signFile(t, n.sender(cfg), nextNonce, paymentsOf("later")...)
	n.wantStates(half, "pending", "refused")
	_, err := n.sender(cfg).Send(t.Context(), noWait, records("refused")...)
	for _, want := range []string{"payments before line 2 may be made already", later.path + " waits until these nonces are used"} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("want %q, got %v", want, err)
		}
	}
}

func TestFileAfterAPendingOneSaysThatItReplacesNothing(t *testing.T) {
	n, cfg := newTestNode(t), client.SenderConfig{Dir: t.TempDir()}
	first := signFile(t, n.sender(cfg), nextNonce, paymentsOf("wages")...)
	n.wantStates(first, "pending")
	second := signFile(t, n.sender(cfg), nextNonce, paymentsOf("wages")...)
	if len(second.Warnings) != 1 || !strings.Contains(second.Warnings[0], "in addition to the pending ones of "+first.path) {
		t.Errorf("got the warnings %q", second.Warnings)
	}
	n.wantStates(second, "pending")
	n.mine(1)
	if third := signFile(t, n.sender(cfg), nextNonce, paymentsOf("wages")...); len(third.Warnings) > 0 {
		t.Errorf("got the warnings %q", third.Warnings)
	}
}
