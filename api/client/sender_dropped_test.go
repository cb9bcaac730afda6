package client_test

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/records/sendhook"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

var shop = chain.AddressOf(ed25519.NewKeyFromSeed([]byte(strings.Repeat("s", ed25519.SeedSize))).Public().(ed25519.PublicKey))

// pay sends a payment with a text, and does not wait.
func pay(t *testing.T, s *client.Sender, amount uint64, text string) *chain.Transaction {
	t.Helper()
	sent, err := s.Send(t.Context(), noWait, chain.Transaction{To: shop, Amount: amount, Data: text})
	if err != nil {
		t.Fatal(err)
	}
	return sent[0].Transaction
}

func (n *testNode) expirePool() { n.Ledger().Pool().Expire(time.Now().Add(4 * time.Hour)) }

// revertAll replaces the node's chain with that of a new node, which it returns, and empties the mempool.
func (n *testNode) revertAll() *testNode {
	other := newTestNode(n.t)
	other.mine(int(n.Ledger().Tip().Tip.Height)+1, n)
	n.expirePool()
	return other
}

// warnings collects the texts of the node's warnings with a code.
func (n *testNode) warnings(code client.Code) *[]string {
	var texts []string
	n.api.OnWarning(func(d client.Diagnosis) {
		if d.Code == code {
			texts = append(texts, d.Detail)
		}
	})
	return &texts
}

// resumeOnce is Resume without a wait, but gives up as soon as the node refuses the transaction.
func resumeOnce(t *testing.T, s *client.Sender, id chain.Hash) *chain.Transaction {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	sent, err := s.Resume(ctx, client.SendOptions{NoWait: true, Progress: func(client.SendProgress) { cancel() }}, id)
	if len(sent) != 1 || sent[0].Transaction == nil {
		t.Fatalf("got %+v, %v", sent, err)
	}
	return sent[0].Transaction
}

func TestResumeFindsATransactionInARevertedBlock(t *testing.T) {
	for name, row := range map[string]struct{ blocksBefore, laterReorgs int }{
		"the last reorg":         {},
		"an earlier page":        {laterReorgs: 101},
		"the end of a long fork": {blocksBefore: 1001},
	} {
		t.Run(name, func(t *testing.T) {
			if row.blocksBefore > 0 {
				tier.Need(t, tier.Slow)
			}
			n := newTestNode(t)
			n.mine(row.blocksBefore)
			id := pay(t, n.sender(client.SenderConfig{}), 5, "rent").ID()
			n.mine(1)
			other := n.revertAll()
			for range row.laterReorgs {
				n.mine(1)
				other.mine(2, n)
			}
			if got := resumeOnce(t, n.sender(client.SenderConfig{}), id); got.ID() != id {
				t.Errorf("got %+v", got)
			}
			n.want("rent")
		})
	}
}

func TestResumeRefusesTheRevertedTransactionOfAnotherKey(t *testing.T) {
	n := newTestNode(t)
	tx := n.Rules().Sign(chain.Transaction{Data: "theirs"}, []byte(strings.Repeat("k", 32)))
	if _, err := n.api.Submit(t.Context(), tx); err != nil {
		t.Fatal(err)
	}
	n.mine(1)
	n.revertAll()
	if _, err := n.sender(client.SenderConfig{}).Resume(t.Context(), noWait, tx.ID()); err == nil || !strings.Contains(err.Error(), "sign with that key") {
		t.Errorf("got %v", err)
	}
}

func TestRevertedPaymentIsNotTakenForALaterEqualOne(t *testing.T) {
	n := newTestNode(t)
	reverted := pay(t, n.sender(client.SenderConfig{Fee: new(uint64(9))}), 5, "rent").ID()
	n.mine(1)
	n.revertAll()
	s := n.sender(client.SenderConfig{Dir: t.TempDir()})
	later := replace(t, s, pay(t, s, 5, "rent").ID(), 2)
	if _, err := s.Resume(t.Context(), noWait, reverted); err == nil || !n.Ledger().Pool().Has(later) {
		t.Fatalf("the later payment was displaced or followed, with the error %v", err)
	}
	n.mine(7)
	if _, err := s.Resume(t.Context(), client.SendOptions{}, reverted); err == nil || !strings.Contains(err.Error(), "if one was to replace the other") {
		t.Errorf("want the caution about an equal payment, got %v", err)
	}
}

func TestResumedPaymentGetsTheFeeOfANewOne(t *testing.T) {
	for name, row := range map[string]struct {
		amount, oldFee, minFee uint64
		later                  uint64 // the amount of a later payment that the node lacks too
		fee                    *uint64
		want                   uint64
		warning                string
	}{
		"the node asks for no more":  {amount: 5, oldFee: 2, minFee: 1, want: 2},
		"the node asks for more":     {amount: 5, minFee: 1, want: 1, warning: "raised from 0 to 1"},
		"a chosen fee":               {amount: 5, oldFee: 2, fee: new(uint64(7)), want: 7, warning: "raised from 2 to 7"},
		"a lower chosen fee":         {amount: 5, oldFee: 2, fee: new(uint64(1)), want: 2},
		"a chosen fee is too low":    {amount: 5, minFee: 100, fee: new(uint64(1)), warning: "below this node's minimum"},
		"an unusually high fee":      {amount: 5, minFee: 11_000, warning: "set the fee yourself"},
		"the balance pays for both":  {amount: 993, fee: new(uint64(7)), want: 7, warning: "raised"},
		"the balance is too low":     {amount: 994, fee: new(uint64(7)), warning: "would need 1001 coins"},
		"a later payment is dropped": {amount: 5, later: 995, minFee: 1, want: 1, warning: "raised"},
	} {
		dir := t.TempDir()
		first := newTestNode(t).sender(client.SenderConfig{Dir: dir, Fee: &row.oldFee})
		original := pay(t, first, row.amount, "rent")
		if row.later > 0 {
			pay(t, first, row.later, "later")
			ageOutbox(t, dir)
		}
		n := newTestNode(t)
		n.Ledger().Pool().SetMinFee(row.minFee)
		warnings := n.warnings(client.CodeUnderpaid)
		got := resumeOnce(t, n.sender(client.SenderConfig{Dir: dir, Fee: row.fee}), original.ID())
		if got.Fee != row.want || got.Nonce != original.Nonce || got.Amount != row.amount || got.To != shop {
			t.Errorf("%s: want the fee %d, got %+v", name, row.want, got)
		}
		if text := strings.Join(*warnings, "\n"); len(*warnings) != min(1, len(row.warning)) || !strings.Contains(text, row.warning) {
			t.Errorf("%s: want the warning %q, got %q", name, row.warning, text)
		}
	}
}

func TestRaisedFeeLeavesCoinsForAnEarlierPayment(t *testing.T) {
	for blocks := range 2 {
		dir := t.TempDir()
		n := newTestNode(t)
		earlier := chain.Transaction{To: chain.Address(n.ID()), Amount: 990}
		if _, err := n.sender(client.SenderConfig{Dir: dir}).Send(t.Context(), noWait, earlier); err != nil {
			t.Fatal(err)
		}
		n.mine(blocks)
		id := pay(t, newTestNode(t).sender(client.SenderConfig{Dir: dir}), 5, "rent").ID()
		if got := resumeOnce(t, n.sender(client.SenderConfig{Dir: dir, Fee: new(uint64(6))}), id); got.Fee != 0 {
			t.Errorf("after %d blocks, got the fee %d", blocks, got.Fee)
		}
		n.expirePool()
		if got := resumeOnce(t, n.sender(client.SenderConfig{Dir: dir, Fee: new(uint64(5))}), id); got.Fee != 5 {
			t.Errorf("after %d blocks, got the fee %d, although the balance pays for 5", blocks, got.Fee)
		}
	}
}

func TestResumeOfAllRecordsWarnsOnceOfTheirFees(t *testing.T) {
	dir := t.TempDir()
	send(t, newTestNode(t).sender(client.SenderConfig{Dir: dir}), noWait, "a", "b", "c", "d")
	n := newTestNode(t)
	warnings := n.warnings(client.CodeUnderpaid)
	if _, err := n.sender(client.SenderConfig{Dir: dir, Fee: new(uint64(400))}).Resume(t.Context(), noWait, chain.Hash{}); err != nil {
		t.Fatal(err)
	}
	if got := *warnings; len(got) != 2 || !strings.Contains(got[0], "keeps its fee") || !strings.Contains(got[1], "2 transactions are raised by 800") {
		t.Errorf("got %q", got)
	}
	n.want("a", "b", "c", "d")
}

func TestPaymentBehindAGapGetsAHigherFeeOnlyIfTheNodeLacksItsNonce(t *testing.T) {
	dir := t.TempDir()
	first := newTestNode(t).sender(client.SenderConfig{Dir: dir})
	pay(t, first, 5, "missing")
	id := pay(t, first, 7, "waiting").ID()
	ageOutbox(t, dir)
	n := newTestNode(t)
	for _, fee := range []uint64{2, 9} { // The second call finds it at the node.
		if got := resumeOnce(t, n.sender(client.SenderConfig{Dir: dir, Fee: &fee}), id); got.Fee != 2 || !n.Ledger().Pool().Has(got.ID()) {
			t.Errorf("with the fee %d, got %+v", fee, got)
		}
	}
}

func TestResumeAcceptsTheOriginalOfAFeeThatItHasRaised(t *testing.T) {
	for _, how := range []string{"while it waits", "with a receipt", "in a later call", "with an outside key"} {
		t.Run(how, func(t *testing.T) {
			n := newTestNode(t)
			original := pay(t, n.sender(client.SenderConfig{}), 5, "rent")
			n.mine(1)
			miner := n.revertAll()
			if _, err := miner.api.Submit(t.Context(), original); err != nil {
				t.Fatal(err)
			}
			n.Ledger().Pool().SetMinFee(1)
			s, id := n.sender(client.SenderConfig{Dir: t.TempDir()}), original.ID()
			switch how {
			case "with an outside key":
				s = n.outside(outsideKey{}, t.TempDir())
			case "in a later call":
				id = resumeOnce(t, s, id).ID()
			}
			opts := client.SendOptions{Receipt: how == "with a receipt", Progress: func(client.SendProgress) { miner.mine(4, n) }}
			sent, err := s.Resume(t.Context(), opts, id)
			if err != nil || sent[0].State != client.SendRecorded || sent[0].Transaction.ID() != original.ID() {
				t.Errorf("want the original recorded, got %+v, %v", sent, err)
			}
		})
	}
}

func TestResumeOfAnIDFollowsItsReplacement(t *testing.T) {
	for name, sharesOutbox := range map[string]bool{"from the outbox": true, "from the node": false} {
		n := newTestNode(t)
		s := n.sender(client.SenderConfig{Dir: t.TempDir()})
		original := pay(t, s, 5, "rent").ID()
		replacer := n.sender(client.SenderConfig{})
		if sharesOutbox {
			replacer = s
			n.expirePool()
		}
		last := replace(t, replacer, replace(t, replacer, original, 2), 9)
		if got := resumeOnce(t, s, original); got.ID() != last {
			t.Errorf("%s: got %+v", name, got)
		}
		n.want("rent")
	}
}

func TestResumeDoesNotFollowTheEqualPaymentOfAnotherProgram(t *testing.T) {
	n := newTestNode(t)
	s := n.sender(client.SenderConfig{Dir: t.TempDir()})
	id := pay(t, s, 5, "rent").ID()
	other := newTestNode(t)
	pay(t, other.sender(client.SenderConfig{}), 5, "rent")
	other.mine(7, n)
	if sent, err := s.Resume(t.Context(), noWait, id); err == nil || !strings.Contains(err.Error(), "if one was to replace the other") {
		t.Errorf("want the caution about an equal payment, got %+v, %v", sent, err)
	}
}

func TestResumedReplacementKeepsItsFeeBesideAnEarlierOne(t *testing.T) {
	cfg := client.SenderConfig{Dir: t.TempDir()}
	n := newTestNode(t)
	original := pay(t, n.sender(cfg), 5, "rent").ID()
	replace(t, n.sender(cfg), original, 2)
	last := replace(t, newTestNode(t).sender(cfg), original, 9)
	if got := resumeOnce(t, n.sender(cfg), last); got.ID() != last || !n.Ledger().Pool().Has(last) {
		t.Errorf("got %+v", got)
	}
}

func TestResumeSaysThatAPaymentIsLost(t *testing.T) {
	cfg := client.SenderConfig{Dir: t.TempDir()}
	lost := pay(t, newTestNode(t).sender(cfg), 5, "rent").ID()
	n := newTestNode(t)
	winner := send(t, n.sender(client.SenderConfig{}), noWait, "other")[0].Transaction.ID()
	n.mine(7)
	want := fmt.Sprintf("payment %s is lost, because transaction %s has used nonce 0: send yours again", lost, winner)
	if _, err := n.sender(cfg).Resume(t.Context(), noWait, lost); err == nil || err.Error() != want {
		t.Errorf("got %v", err)
	}
}

func TestResumeSaysThatNobodyHasKeptATransaction(t *testing.T) {
	n, miner := newTestNode(t), newTestNode(t)
	s := n.sender(client.SenderConfig{})
	wantError := func(id chain.Hash, want, unwanted string) {
		t.Helper()
		_, err := s.Resume(t.Context(), noWait, id)
		text := fmt.Sprint(err)
		if !strings.HasPrefix(text, "neither the outbox nor the node has kept transaction "+id.String()) || !strings.Contains(text, want) || strings.Contains(text, unwanted) {
			t.Errorf("want %q without %q, got %v", want, unwanted, err)
		}
	}
	wantError(chain.Hash{1}, "/history", "lost")

	lost := send(t, s, noWait, "mine")[0].Transaction.ID()
	winner := pay(t, miner.sender(client.SenderConfig{}), 5, "rent").ID()
	miner.mine(client.SettledConfirmations-1, n)
	wantError(lost, fmt.Sprintf(`%s, which pays 5 to %s with the text "rent": repeat the command`, winner, shop), "again")
	miner.mine(1, n)
	wantError(lost, "you are done; otherwise yours is lost, so send yours again", "/history")

	stranger := client.NewSender(n.api, ed25519.NewKeyFromSeed([]byte(strings.Repeat("k", ed25519.SeedSize))), client.SenderConfig{})
	if _, err := stranger.Resume(t.Context(), noWait, lost); err == nil || !strings.Contains(err.Error(), "sign with that key") {
		t.Errorf("with another key, got %v", err)
	}
}

func TestReplaceOfADroppedTransactionNamesTheResume(t *testing.T) {
	n := newTestNode(t)
	included := send(t, n.sender(client.SenderConfig{}), noWait, "a")[0].Transaction.ID()
	n.mine(1)
	expired := send(t, n.sender(client.SenderConfig{}), noWait, "b")[0].Transaction.ID()
	n.expirePool()
	for id, want := range map[chain.Hash]bool{included: false, expired: true, {1}: true} {
		_, err := n.sender(client.SenderConfig{}).Replace(t.Context(), noWait, id, 1)
		if err == nil || strings.Contains(err.Error(), fmt.Sprintf("record --resume %s --wait --key %s", id, owner)) != want {
			t.Errorf("got %v", err)
		}
	}
}

func TestReplacementOfAWaitingPaymentWarnsOnlyIfTheOutboxFillsItsGap(t *testing.T) {
	for _, isRecent := range []bool{false, true} {
		cfg := client.SenderConfig{Dir: t.TempDir()}
		first := newTestNode(t).sender(cfg)
		pay(t, first, 5, "missing")
		waiting := pay(t, first, 7, "waiting")
		if !isRecent {
			ageOutbox(t, cfg.Dir)
		}
		n := newTestNode(t)
		if _, err := n.api.Submit(t.Context(), waiting); err != nil {
			t.Fatal(err)
		}
		warnings := n.warnings(client.CodeReleasesPayments)
		replace(t, n.sender(cfg), waiting.ID(), 2)
		text := strings.Join(*warnings, "\n")
		if strings.Contains(text, "takes that nonce") || strings.Contains(text, "can release") != isRecent {
			t.Errorf("with a recent payment in the gap: %v, got %q", isRecent, text)
		}
	}
}

func TestNewTransactionWarnsThatItTakesTheNonceBeforeAWaitingPayment(t *testing.T) {
	first := newTestNode(t).sender(client.SenderConfig{})
	pay(t, first, 5, "missing")
	n := newTestNode(t)
	if _, err := n.api.Submit(t.Context(), pay(t, first, 7, "waiting")); err != nil {
		t.Fatal(err)
	}
	warnings := n.warnings(client.CodeReleasesPayments)
	send(t, n.sender(client.SenderConfig{}), noWait, "new")
	if len(*warnings) != 1 || !strings.Contains((*warnings)[0], "takes that nonce") || !strings.Contains((*warnings)[0], "forfeits") {
		t.Errorf("want one warning, got %q", *warnings)
	}
}

func TestWarningAboutAForwardedPaymentNamesTheResumeAndNoPaymentThatTheNodeHas(t *testing.T) {
	cfg := client.SenderConfig{Dir: t.TempDir()}
	first := newTestNode(t).sender(cfg)
	missing := pay(t, first, 5, "missing").ID()
	waiting := pay(t, first, 7, "waiting")
	n := newTestNode(t)
	if _, err := n.api.Submit(t.Context(), waiting); err != nil {
		t.Fatal(err)
	}
	warnings := n.warnings(client.CodeReleasesPayments)
	send(t, n.sender(cfg), noWait, "other")
	text := strings.Join(*warnings, "\n")
	if !strings.Contains(text, "send --resume "+missing.String()) || strings.Contains(text, waiting.ID().String()) {
		t.Errorf("got %q", text)
	}
	n.want("missing", "waiting", "other")
}

func TestNothingIsContinuedWithoutTheCallersConfirmation(t *testing.T) {
	cfg := client.SenderConfig{Dir: t.TempDir()}
	id := pay(t, newTestNode(t).sender(cfg), 5, "rent").ID()
	n := newTestNode(t)
	declined := errors.New("declined")
	ctx := sendhook.WithConfirmation(t.Context(), func([]*chain.Transaction) error { return declined })
	_, errResume := n.sender(cfg).Resume(ctx, noWait, id)
	_, errReplace := n.sender(cfg).Replace(ctx, noWait, id, 1)
	if !errors.Is(errResume, declined) || !errors.Is(errReplace, declined) {
		t.Errorf("got %v and %v", errResume, errReplace)
	}
	n.want()
}
