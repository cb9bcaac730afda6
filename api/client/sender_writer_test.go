package client_test

import (
	"bytes"
	"crypto/ed25519"
	"errors"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"testing"

	"github.com/lp2pnode/lp2pnode/api"
	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/keys"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// startWithWriter runs a validator of a chain on which senderKey writes for north.
func startWithWriter(t *testing.T) (c *client.Client, rules *chain.Rules, admin, validator *client.Sender) {
	t.Helper()
	cfg, adminKey := nodetest.Config(), ed25519.NewKeyFromSeed(bytes.Repeat([]byte{1}, ed25519.SeedSize))
	cfg.DataDir, cfg.Mine, cfg.MineAlone = t.TempDir(), true, true
	address, err := node.Address(cfg)
	raw, readErr := os.ReadFile(filepath.Join(cfg.DataDir, "node.key"))
	nodeKey, decodeErr := keys.Decode(raw, keys.Passphrase{})
	if err := errors.Join(err, readErr, decodeErr); err != nil {
		t.Fatal(err)
	}
	p := &cfg.Params
	p.Consensus, p.InitialDifficulty, p.BlockIntervalMS, p.Validators = "authority", 1, 100, chain.Validators{address: 1}
	p.Organisations = map[string]chain.Address{"north": chain.AddressOf(adminKey[ed25519.SeedSize:])}
	n := nodetest.Start(t, cfg)
	server := httptest.NewServer(api.New(n.Node, api.Config{}))
	t.Cleanup(server.Close)
	c, rules = client.New(server.URL), n.Rules()
	admin, validator = client.NewSender(c, adminKey, client.SenderConfig{}), client.NewSender(c, nodeKey.Private(), client.SenderConfig{})
	if rule, ok := errors.AsType[*chain.RuleError](c.CheckWriter(t.Context(), owner)); !ok || rule.Rule != chain.RuleWriter {
		t.Errorf("want a stranger to break the rule writer, got %v", rule)
	}
	sendOrder(t, admin, chain.AddWriterOrder(rules.SignWriterRequest("north", senderKey.Seed())))
	if err := c.CheckWriter(t.Context(), owner); err != nil {
		t.Fatal(err)
	}
	return c, rules, admin, validator
}

func sendOrder(t *testing.T, s *client.Sender, data string) {
	t.Helper()
	if _, err := s.Send(t.Context(), client.SendOptions{}, chain.Transaction{To: chain.SystemAddress, Data: data}); err != nil {
		t.Fatal(err)
	}
}

// TestWaitingRecordOfARevokedKeyIsRefused keeps the record in the pool by a gap in the nonces.
func TestWaitingRecordOfARevokedKeyIsRefused(t *testing.T) {
	tier.Need(t, tier.Processes)
	for _, how := range []string{"revoked", "removed"} {
		t.Run(how, func(t *testing.T) {
			c, rules, admin, validator := startWithWriter(t)
			tx := rules.Sign(chain.Transaction{Data: "x", Nonce: 1}, senderKey.Seed())
			if _, err := c.Submit(t.Context(), tx); err != nil {
				t.Fatal(err)
			}
			revoke := sync.OnceFunc(func() {
				if how == "revoked" {
					sendOrder(t, admin, chain.RevokeWriterOrder(owner, 0))
				} else {
					sendOrder(t, validator, chain.RemoveOrganisationOrder("north"))
				}
			})
			s := client.NewSender(c, senderKey, client.SenderConfig{})
			sent, err := s.Resume(t.Context(), client.SendOptions{Progress: func(client.SendProgress) { revoke() }}, tx.ID())
			if !errors.Is(err, client.ErrRevoked) || errors.Is(err, client.ErrUndecided) || sent[0].State != client.SendRefused {
				t.Errorf("want the waiting record refused, got %+v, %v", sent, err)
			}
			if _, err := s.Record(t.Context(), "y"); !errors.Is(err, client.ErrRevoked) {
				t.Errorf("want a new record refused, got %v", err)
			}
		})
	}
}

func TestRecordOfAThiefDoesNotMakeOnceRecordAgain(t *testing.T) {
	tier.Need(t, tier.Processes)
	c, rules, admin, _ := startWithWriter(t)
	thiefKey := ed25519.NewKeyFromSeed(bytes.Repeat([]byte{2}, ed25519.SeedSize))
	request := rules.SignWriterRequest("north", thiefKey.Seed())
	sendOrder(t, admin, chain.AddWriterOrder(request))
	send := func(key ed25519.PrivateKey, text string) client.Sent {
		t.Helper()
		data, err := record.Record{Subject: "plan", Text: text}.Encode()
		if err != nil {
			t.Fatal(err)
		}
		sent, err := client.NewSender(c, key, client.SenderConfig{}).Send(t.Context(), client.SendOptions{Once: true}, chain.Transaction{Data: data})
		if err != nil {
			t.Fatal(err)
		}
		return sent[0]
	}
	first := send(senderKey, "right")
	send(thiefKey, "wrong")
	sendOrder(t, admin, chain.RevokeWriterOrder(request.Key, 1))
	if again := send(senderKey, "right"); !again.Reused || again.Transaction.ID() != first.Transaction.ID() {
		t.Errorf("want the record that holds again, got another with nonce %d", again.Transaction.Nonce)
	}
}

// TestRevocationRefusesTheUnsignedRecordsAtOnce has more records than fit into one request.
func TestRevocationRefusesTheUnsignedRecordsAtOnce(t *testing.T) {
	tier.Need(t, tier.Processes)
	c, _, admin, _ := startWithWriter(t)
	s := client.NewSender(c, senderKey, client.SenderConfig{})
	txs := make([]chain.Transaction, 1200)
	for i := range txs {
		txs[i].Data = strconv.Itoa(i)
	}
	last := len(txs) - 1
	if _, err := s.Send(t.Context(), client.SendOptions{}, txs[last]); err != nil {
		t.Fatal(err)
	}
	sendOrder(t, admin, chain.RevokeWriterOrder(owner, 0))
	sent, _ := s.Send(t.Context(), client.SendOptions{Once: true}, txs...)
	for i, r := range sent[:last] {
		if r.State != client.SendRefused || !errors.Is(r.Err, client.ErrRevoked) {
			t.Fatalf("record %d: want it refused, got %+v", i, r)
		}
	}
	if first, unsigned := sent[0].Err, sent[last-1].Err; !errors.Is(unsigned, first) {
		t.Errorf("want the node's first refusal for all, got a later one: %v", unsigned)
	}
	if sent[last].State != client.SendRecorded {
		t.Errorf("want the earlier record found, got %+v", sent[last])
	}
}
