package job

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/internal/nodeerr"
)

var (
	payer = chain.AddressOf(bytes.Repeat([]byte{1}, 32))
	payee = chain.AddressOf(bytes.Repeat([]byte{2}, 32))

	minedChain = chain.Params{Consensus: "pow"}
	stakeChain = chain.Params{Consensus: "stake", Validators: chain.Validators{payee: 1}}
)

// payerOn is a Sender of payer, whose transactions are recorded at once.
type payerOn struct {
	params chain.Params
	sent   int
}

func (*payerOn) Address() chain.Address { return payer }

func (p *payerOn) Rules(context.Context) (*chain.Rules, error) {
	return &chain.Rules{Params: p.params}, nil
}

func (p *payerOn) Send(_ context.Context, _ client.SendOptions, txs ...chain.Transaction) ([]client.Sent, error) {
	p.sent += len(txs)
	return []client.Sent{{State: client.SendRecorded, Transaction: chain.NewTransaction(txs[0])}}, nil
}

// nodeWith returns the client of a node with the key self, whose only transaction is tx.
func nodeWith(t *testing.T, params chain.Params, self chain.Address, tx *chain.Transaction) *client.Client {
	answers := map[string]any{
		"/v1/genesis":                          params,
		"/v1/status":                           map[string]any{"peer_id": self},
		"/v1/records":                          client.RecordPage{Records: []client.RecordEntry{{ID: tx.ID(), From: tx.From, Subject: record.SubjectOf(tx)}}},
		"/v1/transactions/" + tx.ID().String(): client.TxStatus{ID: tx.ID(), State: client.StatePending, Transaction: client.Transaction{Transaction: tx}},
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		if err := json.NewEncoder(w).Encode(answers[r.URL.Path]); err != nil {
			t.Error(err)
		}
	}))
	t.Cleanup(server.Close)
	return client.New(server.URL)
}

func TestWithdrawRefusesAnOrderAndNamesWhatUndoesIt(t *testing.T) {
	request := chain.WriterRequest{Organisation: "north", Key: payee}
	for data, command := range map[string]string{
		"":                                     "lp2pnode validator unbond 7",
		chain.UnbondOrder(3):                   "lp2pnode validator bond 3",
		chain.ProposeOrder(payee, 0):           "lp2pnode validator withdraw",
		chain.RemoveOrganisationOrder("north"): "lp2pnode validator withdraw",
		`{"administrator":"` + string(payee) + `"}`: "lp2pnode validator withdraw",
		chain.AddWriterOrder(request):               "lp2pnode writer revoke " + string(payee),
		`{"revoke":"` + string(payee) + `"}`:        "",
	} {
		order := chain.Transaction{From: payer, To: chain.SystemAddress, Data: data}
		if data == "" {
			order.Amount = 7
		}
		tx := chain.NewTransaction(order)
		for _, self := range []chain.Address{payer, payee} {
			s := &payerOn{params: stakeChain}
			_, err := Withdraw(t.Context(), nodeWith(t, stakeChain, self, tx), s, tx.ID().String(), "")
			undo := new(nodeerr.UndoError)
			errors.As(err, &undo)
			namesKey := undo.Key == string(payer)
			if codeOf(err) != CodeNotUndone || undo.Command != command || namesKey != (self != payer && command != "") || s.sent > 0 {
				t.Errorf("%s: want a refusal with the command %q, got %v with %+v after %d transactions", data, command, err, *undo, s.sent)
			}
		}
	}
}

func TestWithdrawTakesOnlyTheTextOfAPayment(t *testing.T) {
	const invoice = `{"subject":"invoice","text":"paid","type":"lp2p.subject"}`
	for name, c := range map[string]struct {
		tx               chain.Transaction
		subject          string // "" stands for the id
		refusal, warning Code
	}{
		"a payment":                        {tx: chain.Transaction{To: payee, Amount: 9}, refusal: CodeNotUndone},
		"a payment with a text":            {tx: chain.Transaction{To: payee, Amount: 9, Data: "tea"}, warning: CodeNotUndone},
		"a payment by its subject":         {tx: chain.Transaction{To: payee, Amount: 9, Data: invoice}, subject: "invoice", warning: CodeNotUndone},
		"a payment to the system account":  {tx: chain.Transaction{To: chain.SystemAddress, Amount: 9}, refusal: CodeNotUndone},
		"a text for the system account":    {tx: chain.Transaction{To: chain.SystemAddress, Amount: 9, Data: "tea"}, warning: CodeNotUndone},
		"a record":                         {tx: chain.Transaction{Data: "tea"}},
		"a record by its subject":          {tx: chain.Transaction{Data: invoice}, subject: "invoice"},
		"a transaction without a receiver": {},
	} {
		c.tx.From = payer
		tx := chain.NewTransaction(c.tx)
		if c.subject == "" {
			c.subject = tx.ID().String()
		}
		s := &payerOn{params: minedChain}
		result, err := Withdraw(t.Context(), nodeWith(t, minedChain, payee, tx), s, c.subject, "")
		var warning Code
		if result != nil && result.Warning != nil {
			warning = result.Warning.Code
		}
		if codeOf(err) != c.refusal || warning != c.warning || (s.sent == 0) != (c.refusal != "") {
			t.Errorf("%s: got %v and the warning %q after %d transactions", name, err, warning, s.sent)
		}
	}
}

func TestRecordWarnsThatItReplacesNoPayment(t *testing.T) {
	for to, want := range map[chain.Address]Code{payee: CodeNotUndone, chain.SystemAddress: CodeNotUndone, "": ""} {
		tx := chain.NewTransaction(chain.Transaction{From: payer, To: to, Data: "tea"})
		var warning Code
		o := RecordOptions{
			Text: "coffee", Subject: tx.ID().String(),
			Warn: func(why error) { warning = codeOf(why) },
		}
		s := &payerOn{params: chain.Params{Consensus: "pow", MaxDataBytes: 200}}
		if _, err := Record(t.Context(), nodeWith(t, s.params, payer, tx), s, o); err != nil || warning != want || s.sent != 1 {
			t.Errorf("to %q: got %v and the warning %q after %d transactions", to, err, warning, s.sent)
		}
	}
}

func TestOrderClaimsNoEffectOnAMinedChain(t *testing.T) {
	s := &payerOn{params: minedChain}
	for _, order := range []chain.Transaction{{Amount: 1}, {Data: chain.UnbondOrder(1)}} {
		if _, err := Order(t.Context(), nil, s, order, nil); codeOf(err) != CodeNoStake || s.sent > 0 {
			t.Errorf("%+v: got %v after %d transactions", order, err, s.sent)
		}
	}
	if result, err := Order(t.Context(), nil, s, chain.Transaction{Data: chain.ProposeOrder(payee, 1)}, nil); err != nil || result.Done {
		t.Errorf("want a vote that is sent but not done, got %+v, %v", result, err)
	}
}

func TestAnotherKeyLearnsBothReasonsAgainstWithdrawingABond(t *testing.T) {
	tx := chain.NewTransaction(chain.Transaction{From: payee, To: chain.SystemAddress, Amount: 9})
	for want, params := range map[string]chain.Params{"unbond them": stakeChain, "the coins are lost": minedChain} {
		_, err := Withdraw(t.Context(), nodeWith(t, params, payee, tx), &payerOn{params: params}, tx.ID().String(), "")
		if codeOf(err) != CodeNotIssuer || !strings.Contains(err.Error(), want) {
			t.Errorf("want the code %s and %q, got %v", CodeNotIssuer, want, err)
		}
	}
}
