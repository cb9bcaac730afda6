package members

import (
	"context"
	"crypto/ed25519"
	"errors"
	"testing"

	"github.com/lp2pnode/lp2pnode/chain"
)

func TestListIsReadableWhileItIsSignedAndUnchangedIfThatFails(t *testing.T) {
	l, member := newList(t, "o"), newList(t, "m").cfg.Self
	if err := l.Create(); err != nil {
		t.Fatal(err)
	}
	first, absent := l.Document(), errors.New("the signer is absent")
	failure := absent
	l.cfg.Sign = func(_ context.Context, message []byte) (chain.Signature, error) {
		if l.Document() != first {
			t.Error("readers see a list that is not signed yet")
		}
		return chain.Signature(ed25519.Sign(ed25519.NewKeyFromSeed(l.cfg.Seed), message)), failure
	}
	if err := l.Add(member); !errors.Is(err, absent) || !errors.Is(err, ErrChange) {
		t.Errorf("want the signer's error, got %v", err)
	}
	failure = nil
	if err := l.Add(member); err != nil {
		t.Fatal(err)
	}
	if doc, err := Parse(l.Document().Line(), genesis); err != nil || doc.Version != first.Version+1 {
		t.Errorf("want the next version, got %+v, %v", doc, err)
	}
}
