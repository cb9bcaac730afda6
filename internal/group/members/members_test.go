package members

import (
	"crypto/ed25519"
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/chain"
)

var genesis = chain.Hash{7}

// newList returns the list of a node with this seed.
func newList(t *testing.T, seed string) *List {
	t.Helper()
	key := ed25519.NewKeyFromSeed([]byte(strings.Repeat(seed, ed25519.SeedSize)))
	return New(Config{
		Genesis: genesis, Self: chain.AddressOf(key.Public().(ed25519.PublicKey)), Seed: key.Seed(),
		Save: func([]byte) error { return nil },
	})
}

func TestOnlyNewerListsOfTheOwnerAreAdopted(t *testing.T) {
	owner, other, stranger := newList(t, "o"), newList(t, "x"), newList(t, "s")
	if err := errors.Join(owner.Create(), other.Create()); err != nil {
		t.Fatal(err)
	}
	first := owner.Document()
	member := newList(t, "m")
	member.doc = first
	if err := owner.Add(member.cfg.Self); err != nil {
		t.Fatal(err)
	}
	second := owner.Document()
	forged := *second
	forged.Version++
	for _, row := range []struct {
		name string
		line []byte
		want *Document
		ok   bool
	}{
		{"another owner", other.Document().Line(), first, false},
		{"a wrong signature", forged.Line(), first, false},
		{"a newer version", second.Line(), second, true},
		{"an older version", first.Line(), second, true},
		{"no list", (*Document)(nil).Line(), second, true},
	} {
		err := member.adopt("", row.line, State{})
		if got := member.Document(); (err == nil) != row.ok || got.Version != row.want.Version || got.Owner != row.want.Owner {
			t.Errorf("%s: got version %d of %s, %v", row.name, got.Version, got.Owner, err)
		}
	}
	if _, err := Parse(second.Line(), chain.Hash{8}); err == nil {
		t.Error("the list of another chain is valid")
	}
	if err := member.Add(stranger.cfg.Self); !errors.Is(err, ErrNotOwner) {
		t.Errorf("a member changes the list: got %v", err)
	}
	if err := stranger.Add(member.cfg.Self); !errors.Is(err, ErrOpen) {
		t.Errorf("an open node has a member: got %v", err)
	}
}

// TestNewMemberGetsTheList checks that only a new member takes the list, and only of a peer that it
// trusts. Otherwise anybody could cut off a node that admits everybody.
func TestNewMemberGetsTheList(t *testing.T) {
	owner, member, stranger := newList(t, "o"), newList(t, "m"), newList(t, "s")
	if err := errors.Join(owner.Create(), owner.Add(member.cfg.Self)); err != nil {
		t.Fatal(err)
	}
	trusted := func(id peer.ID) bool { return id == "trusted" }
	member.cfg.Trusts, stranger.cfg.Trusts = trusted, trusted
	for _, row := range []struct {
		name string
		node *List
		from peer.ID
		ok   bool
	}{{"a stranger", stranger, "trusted", false}, {"a list from anybody", member, "other", false}, {"a new member", member, "trusted", true}} {
		if err := row.node.adopt(row.from, owner.Document().Line(), State{}); err != nil || (row.node.Document() != nil) != row.ok {
			t.Errorf("%s: want the list: %t, got %+v, %v", row.name, row.ok, row.node.Document(), err)
		}
	}
}

func TestListAdmitsMembersAndInvitations(t *testing.T) {
	owner, member, invited := newList(t, "o"), newList(t, "m").cfg.Self, newList(t, "i").cfg.Self
	admits := func(a chain.Address) bool {
		id, err := peer.Decode(string(a))
		return err == nil && owner.Admits(id)
	}
	if !admits(member) {
		t.Error("without a list, everybody is admitted")
	}
	if err := errors.Join(owner.Create(), owner.Add(member), owner.SetInvited([]chain.Address{invited})); err != nil {
		t.Fatal(err)
	}
	if !admits(owner.cfg.Self) || !admits(member) || !admits(invited) || admits(newList(t, "s").cfg.Self) {
		t.Errorf("want the owner, a member and an invitation, got %+v", owner.Document())
	}
	removed, err := owner.Remove(member)
	if again, _ := owner.Remove(member); !removed || again || err != nil || admits(member) {
		t.Errorf("the member is still there: %t, %t, %v", removed, again, err)
	}
	if _, err := owner.Remove(owner.cfg.Self); !errors.Is(err, ErrChange) {
		t.Errorf("the owner was removed: %v", err)
	}
}

func FuzzParse(f *testing.F) {
	f.Add([]byte("\n"))
	f.Add([]byte(`{"invited":[],"members":[],"owner":"","signature":"","version":1}` + "\n"))
	f.Fuzz(func(t *testing.T, line []byte) {
		if d, err := Parse(line, genesis); err == nil && string(d.Line()) != string(line) {
			t.Fatalf("%q is not canonical: %q", line, d.Line())
		}
	})
}

func TestFailedRemovalIsNotReportedAsDone(t *testing.T) {
	owner, member := newList(t, "o"), newList(t, "m").cfg.Self
	if err := errors.Join(owner.Create(), owner.Add(member)); err != nil {
		t.Fatal(err)
	}
	owner.cfg.Save = func([]byte) error { return errors.New("the disk is full") }
	if removed, err := owner.Remove(member); removed || err == nil {
		t.Errorf("want only an error, got %t, %v", removed, err)
	}
}

// TestFailedExchangeLeavesNoStreamOpen asks a peer that closes the stream without an answer.
func TestFailedExchangeLeavesNoStreamOpen(t *testing.T) {
	asker, silent := newHost(t), newHost(t)
	silent.SetStreamHandler(Protocol, func(st network.Stream) {
		_, _ = io.ReadAll(st)
		_ = st.Close()
	})
	if err := asker.Connect(t.Context(), *host.InfoFromHost(silent)); err != nil {
		t.Fatal(err)
	}
	if _, err := Ask(t.Context(), asker, silent.ID(), genesis); err == nil {
		t.Fatal("want an error without an answer")
	}
	for _, st := range asker.Network().Conns()[0].GetStreams() {
		if st.Protocol() == Protocol {
			t.Error("the stream is still open")
		}
	}
}

func newHost(t *testing.T) host.Host {
	t.Helper()
	h, err := libp2p.New(libp2p.DisableMetrics(), libp2p.DisableRelay(), libp2p.ListenAddrStrings("/ip4/127.0.0.1/tcp/0"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = h.Close() })
	return h
}
