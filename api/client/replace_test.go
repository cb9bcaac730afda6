package client_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
)

// replace gives the one transaction that id selects another fee, and returns the id of the replacement.
func replace(t *testing.T, s *client.Sender, id chain.Hash, fee uint64) chain.Hash {
	t.Helper()
	sent, err := s.Replace(t.Context(), noWait, id, fee)
	if err != nil || len(sent) != 1 || sent[0].Transaction.Fee != fee {
		t.Fatalf("want one replacement with the fee %d, got %+v, %v", fee, sent, err)
	}
	return sent[0].Transaction.ID()
}

// ageOutbox makes the transactions of an outbox too old to keep their nonces.
func ageOutbox(t *testing.T, dir string) {
	t.Helper()
	past := time.Now().Add(-time.Hour)
	if err := filepath.WalkDir(dir, func(path string, _ os.DirEntry, _ error) error { return os.Chtimes(path, past, past) }); err != nil {
		t.Fatal(err)
	}
}

func TestLostReplacementsCanBeRepeatedAndStayOneRecord(t *testing.T) {
	cfg := client.SenderConfig{Dir: t.TempDir()}
	send(t, newTestNode(t).sender(cfg), noWait, "a")
	var n *testNode
	var last chain.Hash
	for _, fee := range []uint64{10, 10, 5} {
		n = newTestNode(t)
		last = replace(t, n.sender(cfg), chain.Hash{}, fee)
	}
	sent, err := n.sender(cfg).Resume(t.Context(), noWait, chain.Hash{})
	if err != nil || len(sent) != 1 || sent[0].Transaction.ID() != last {
		t.Errorf("want the pending replacement once, got %+v, %v", sent, err)
	}
	n.want("a")
}

func TestResumeOfAllRecordsLeavesAPendingOriginalAlone(t *testing.T) {
	n := newTestNode(t)
	cfg := client.SenderConfig{Dir: t.TempDir()}
	original := send(t, n.sender(cfg), noWait, "a")[0].Transaction.ID()
	replace(t, newTestNode(t).sender(cfg), original, 600)
	sent, err := n.sender(cfg).Resume(t.Context(), noWait, chain.Hash{})
	if err != nil || len(sent) != 1 || sent[0].Transaction.ID() != original {
		t.Errorf("want the original, got %+v, %v", sent, err)
	}
	n.want("a")
}

func TestResumeOfAllRecordsTakesNoReplacementForAnotherRecord(t *testing.T) {
	cfg := client.SenderConfig{Dir: t.TempDir()}
	lost := send(t, newTestNode(t).sender(cfg), noWait, "a")[0].Transaction.ID()
	ageOutbox(t, cfg.Dir)
	n := newTestNode(t)
	s := n.sender(cfg)
	later := replace(t, s, send(t, s, noWait, "b")[0].Transaction.ID(), 5)
	n.mine(7)
	sent, err := n.sender(cfg).Resume(t.Context(), client.SendOptions{}, chain.Hash{})
	if err == nil || len(sent) != 2 || sent[0].Err == nil || !strings.Contains(sent[0].Err.Error(), lost.String()) {
		t.Fatalf("want the first record reported as lost, got %+v, %v", sent, err)
	}
	if sent[1].Transaction.ID() != later || sent[1].State != client.SendRecorded {
		t.Errorf("want the replacement of the second one recorded, got %+v", sent[1])
	}
}

func TestReplacementIsResumedByItsIDEvenIfItsOriginalHasWon(t *testing.T) {
	n := newTestNode(t)
	cfg := client.SenderConfig{Dir: t.TempDir()}
	original := send(t, n.sender(cfg), noWait, "a")[0].Transaction.ID()
	dear := newTestNode(t)
	dear.Ledger().Pool().SetMinFee(1)
	raised, err := dear.sender(cfg).Resume(t.Context(), noWait, original)
	if err != nil || raised[0].Transaction.Fee != 1 {
		t.Fatalf("want a higher fee, got %+v, %v", raised, err)
	}
	n.mine(7)
	sent, err := n.sender(cfg).Resume(t.Context(), client.SendOptions{}, raised[0].Transaction.ID())
	if err != nil || sent[0].State != client.SendRecorded || sent[0].Transaction.ID() != original {
		t.Errorf("want the original recorded, got %+v, %v", sent, err)
	}
}

func TestResumeDoesNotTakeALaterEqualPaymentForItsOwn(t *testing.T) {
	for name, row := range map[string]struct{ replacesLost, replacesLater bool }{
		"neither is a replacement":       {},
		"the lost one is a replacement":  {replacesLost: true},
		"the later one is a replacement": {replacesLater: true},
	} {
		t.Run(name, func(t *testing.T) {
			n := newTestNode(t)
			dir := t.TempDir()
			pay := func(through *testNode, fee uint64, replaces bool) chain.Hash {
				s := through.sender(client.SenderConfig{Dir: dir, Fee: &fee})
				sent, err := s.Send(t.Context(), noWait, chain.Transaction{To: chain.Address(n.ID()), Amount: 5, Data: "rent"})
				if err != nil {
					t.Fatal(err)
				}
				if replaces {
					return replace(t, s, sent[0].Transaction.ID(), 3*fee)
				}
				return sent[0].Transaction.ID()
			}
			lost := pay(newTestNode(t), 9, row.replacesLost)
			ageOutbox(t, dir)
			later := pay(n, 1, row.replacesLater)

			s := n.sender(client.SenderConfig{Dir: dir})
			if _, err := s.Resume(t.Context(), noWait, lost); err == nil || !n.Ledger().Pool().Has(later) {
				t.Fatalf("the later payment was displaced, with the error %v", err)
			}
			n.mine(7)
			if sent, err := s.Resume(t.Context(), client.SendOptions{}, lost); err == nil || !strings.Contains(err.Error(), later.String()) {
				t.Errorf("want an error that names the later payment, got %+v, %v", sent, err)
			}
		})
	}
}

func TestResumedReplacementOfARecordDisplacesNoLaterTransaction(t *testing.T) {
	for _, later := range []string{"tick", "tock"} {
		cfg := client.SenderConfig{Dir: t.TempDir()}
		s := newTestNode(t).sender(cfg)
		lost := replace(t, s, send(t, s, noWait, "tick")[0].Transaction.ID(), 5)
		ageOutbox(t, cfg.Dir)
		n := newTestNode(t)
		pending := send(t, n.sender(cfg), noWait, later)[0].Transaction.ID()
		if _, err := n.sender(cfg).Resume(t.Context(), noWait, lost); err == nil || !n.Ledger().Pool().Has(pending) {
			t.Errorf("the record %q was displaced, with the error %v", later, err)
		}
	}
}

func TestWaitForAReceiptDoesNotTakeALaterEqualPaymentForItsOwn(t *testing.T) {
	cfg := client.SenderConfig{Dir: t.TempDir()}
	n, other := newTestNode(t), newTestNode(t)
	pay := func(through *testNode) chain.Hash {
		sent, err := through.sender(cfg).Send(t.Context(), noWait, chain.Transaction{To: chain.Address(n.ID()), Amount: 5})
		if err != nil {
			t.Fatal(err)
		}
		return sent[0].Transaction.ID()
	}
	lost := pay(newTestNode(t))
	ageOutbox(t, cfg.Dir)
	later := replace(t, other.sender(cfg), pay(other), 5)
	opts := client.SendOptions{Receipt: true, Progress: func(client.SendProgress) { other.mine(2, n) }}
	if sent, err := n.sender(cfg).Resume(t.Context(), opts, lost); err == nil || !strings.Contains(err.Error(), later.String()) {
		t.Errorf("want an error that names the later payment, got %+v, %v", sent, err)
	}
}
