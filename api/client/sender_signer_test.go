package client_test

import (
	"context"
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha512"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
)

// outsideKey is senderKey in an HSM. It may call a function before each signature.
type outsideKey struct{ before func(message []byte) error }

func (outsideKey) Public() crypto.PublicKey { return senderKey.Public() }

func (k outsideKey) Sign(_ io.Reader, message []byte, _ crypto.SignerOpts) ([]byte, error) {
	if k.before != nil {
		if err := k.before(message); err != nil {
			return nil, err
		}
	}
	return ed25519.Sign(senderKey, message), nil
}

func (n *testNode) outside(key outsideKey, dir string) *client.Sender {
	s, err := client.NewSenderWithSigner(n.api, key, client.SenderConfig{Dir: dir})
	if err != nil {
		n.t.Fatal(err)
	}
	return s
}

func TestEqualJobsOfAnOutsideKeyOnOneNodeStaySeparate(t *testing.T) {
	for _, texts := range [][]string{{"x"}, {"x", "y"}} {
		n := newTestNode(t)
		rival := sync.OnceFunc(func() { send(t, n.outside(outsideKey{}, t.TempDir()), noWait, texts...) })
		overtaken := outsideKey{func([]byte) error { rival(); return nil }} // after it has read the nonce
		if sent := send(t, n.outside(overtaken, t.TempDir()), noWait, texts...); sent[0].Transaction.Nonce != uint64(len(texts)) {
			t.Errorf("the job has taken the rival's transaction with nonce %d", sent[0].Transaction.Nonce)
		}
		n.want(append(texts, texts...)...)
	}
}

func TestEqualJobsOfAnOutsideKeyWithOneOutboxStaySeparate(t *testing.T) {
	a, b, dir := newTestNode(t), newTestNode(t), t.TempDir()
	send(t, a.outside(outsideKey{}, dir), noWait, "x")
	send(t, b.outside(outsideKey{}, dir), noWait, "x")
	b.want("x", "x")
}

func TestOutsideKeyDoesNotSignAStaleRecordOfTheOutboxAgain(t *testing.T) {
	a, b, dir := newTestNode(t), newTestNode(t), t.TempDir()
	send(t, a.outside(outsideKey{}, dir), noWait, "x")
	batches, _ := filepath.Glob(filepath.Join(dir, "*", "*.jsonl"))
	if old := time.Now().Add(-time.Hour); len(batches) != 1 || os.Chtimes(batches[0], old, old) != nil {
		t.Fatal(batches)
	}
	if sent, err := b.outside(outsideKey{}, dir).Send(t.Context(), noWait, records("x")...); sent[0].State != client.SendRefused || !strings.Contains(err.Error(), "resume it") {
		t.Errorf("want a refusal, got %s, %v", sent[0].State, err)
	}
}

func TestOutsideKeyDoesNotClaimAnEqualRecordWithAHigherFee(t *testing.T) {
	a, b := newTestNode(t), newTestNode(t)
	rival, _ := client.NewSenderWithSigner(b.api, outsideKey{}, client.SenderConfig{Dir: t.TempDir(), Fee: new(uint64(5))})
	send(t, rival, noWait, "x")
	sent, err := a.outside(outsideKey{}, t.TempDir()).Send(t.Context(), a.mining(func(chain.Hash) { b.mine(1, a) }), records("x")...)
	if sent[0].State != client.SendRefused || !strings.Contains(err.Error(), "higher fee") {
		t.Errorf("want a refusal, got %s, %v", sent[0].State, err)
	}
	a.want("x")
}

func TestSignerThatFailsRefusesOnlyItsRecord(t *testing.T) {
	n := newTestNode(t)
	key := outsideKey{func(message []byte) error {
		if strings.Contains(string(message), "locked") {
			return context.DeadlineExceeded
		}
		return nil
	}}
	sent, err := n.outside(key, t.TempDir()).Send(t.Context(), noWait, records("a", "locked", "b")...)
	if sent[1].State != client.SendRefused || !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("want the signer's error, got %s, %v", sent[1].State, err)
	}
	n.want("a", "b")
}

// prehashing signs like a service that is set to Ed25519ph.
type prehashing struct{ outsideKey }

func (prehashing) Sign(_ io.Reader, message []byte, _ crypto.SignerOpts) ([]byte, error) {
	sum := sha512.Sum512(message)
	return senderKey.Sign(nil, sum[:], crypto.SHA512)
}

func TestUnfitSignersAreRefused(t *testing.T) {
	n, cfg := newTestNode(t), client.SenderConfig{Dir: t.TempDir()}
	p256, _ := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	for _, key := range []crypto.Signer{nil, p256, ed25519.PrivateKey{1}} {
		if _, err := client.NewSenderWithSigner(n.api, key, cfg); err == nil {
			t.Errorf("%T was accepted", key)
		}
	}
	if _, err := client.NewSenderWithSigner(n.api, outsideKey{}, client.SenderConfig{}); err == nil {
		t.Error("an outside key without an outbox was accepted")
	}
	if _, err := client.SignWriterRequest(n.Rules(), "north", prehashing{}); err == nil {
		t.Error("a wrong signature was accepted")
	}
	if q, err := client.SignWriterRequest(n.Rules(), "north", outsideKey{}); err != nil || q != n.Rules().SignWriterRequest("north", senderKey.Seed()) {
		t.Errorf("got %v, %v", q, err)
	}
}

func TestSignerThatKeepsRefusingIsNotAskedForEachRecord(t *testing.T) {
	n, denied, asked := newTestNode(t), errors.New("denied"), 0
	s := n.outside(outsideKey{func(message []byte) error {
		if strings.Contains(string(message), "later") {
			return nil
		}
		asked++
		return denied
	}}, t.TempDir())
	sent, _ := s.Send(t.Context(), noWait, records("a", "b", "c", "d", "e")...)
	if last := sent[4]; asked != 2 || last.State != client.SendRefused || !errors.Is(last.Err, denied) {
		t.Errorf("want 2 questions and the signer's error, got %d, %s and %v", asked, last.State, last.Err)
	}
	if _, err := s.Send(t.Context(), noWait, records("later")...); err != nil {
		t.Fatal(err)
	}
	n.want("later")
}
