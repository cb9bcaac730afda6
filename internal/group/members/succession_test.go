package members

import (
	"bytes"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/chain"
)

// group is nodes that are named by letters, and share a chain. At first, o owns it.
type group struct {
	t     *testing.T
	nodes map[rune]*List
	final chain.ProofStart
	now   time.Time
}

func newGroup(t *testing.T, listed, validators string) *group {
	g := &group{t: t, nodes: map[rune]*List{}, now: time.Unix(1e9, 0)}
	g.setValidators(validators)
	g.must(g.node('o').Create())
	for _, name := range listed {
		g.must(g.node('o').Add(g.id(name)))
	}
	g.connect("o" + listed + validators)
	return g
}

func (g *group) must(err error) {
	g.t.Helper()
	if err != nil {
		g.t.Fatal(err)
	}
}

func (g *group) node(name rune) *List {
	if g.nodes[name] == nil {
		cfg := newList(g.t, string(name)).cfg
		cfg.Closed, cfg.Trusts = true, func(id peer.ID) bool { return id == "bootstrap" }
		cfg.Validators = func() (chain.ProofStart, <-chan struct{}) { return g.final, nil }
		g.nodes[name] = New(cfg)
	}
	return g.nodes[name]
}

func (g *group) id(name rune) chain.Address { return g.node(name).cfg.Self }

func (g *group) setValidators(names string) {
	g.final = chain.ProofStart{Seq: g.final.Seq + 1, Validators: chain.Validators{}}
	for _, name := range names {
		g.final.Validators[g.id(name)] = 1
	}
}

// connect lets the first node exchange messages with each of the others, three times.
func (g *group) connect(names string) {
	g.t.Helper()
	hub := g.node(rune(names[0]))
	for _, name := range strings.Repeat(names[1:], 3) {
		l := g.node(name)
		g.must(errors.Join(hub.refresh(), l.refresh(), l.receive("bootstrap", hub.message()), hub.receive("bootstrap", l.message())))
	}
}

func (g *group) nominate(validators string, owner rune) {
	g.t.Helper()
	g.now = g.now.Add(time.Minute)
	for _, name := range validators {
		g.must(g.node(name).Nominate(g.id(owner), g.now))
	}
}

// requireOwner connects the nodes, and checks whom they follow.
func (g *group) requireOwner(names string, owner rune) {
	g.t.Helper()
	g.connect(names)
	for _, name := range names {
		if got := g.node(name).Document().Owner; got != g.id(owner) {
			g.t.Fatalf("%c follows %s, want %c", name, got, owner)
		}
	}
}

func (g *group) admits(at, name rune) bool {
	id, err := peer.Decode(string(g.id(name)))
	g.must(err)
	return g.node(at).Admits(id)
}

func TestValidatorsAreAdmittedWhileTheyAreValidators(t *testing.T) {
	g := newGroup(t, "m", "am")
	if !g.admits('o', 'a') || g.admits('o', 'b') || g.node('a').Waiting() {
		t.Error("want a with the list, and b refused")
	}
	g.setValidators("b")
	if g.admits('o', 'a') || !g.admits('o', 'b') || !g.admits('o', 'm') {
		t.Error("want a refused, and b and the member admitted")
	}
}

func TestMoreThanTwoThirdsNameAnOwner(t *testing.T) {
	g := newGroup(t, "m", "abc")
	for by, owner := range map[rune]rune{'m': 'a', 'a': 's'} {
		if err := g.node(by).Nominate(g.id(owner), g.now); !errors.Is(err, ErrChange) {
			t.Errorf("%c names %c: got %v", by, owner, err)
		}
	}
	g.nominate("ab", 'a')
	g.nominate("c", 'm')
	g.requireOwner("abcm", 'o')
	g.nominate("c", 'a')
	g.requireOwner("abcm", 'a')

	// The old owner returns with a higher version.
	g.must(errors.Join(g.node('o').Add(g.id('s')), g.node('o').Add(g.id('t'))))
	g.requireOwner("om", 'a')
	if err := g.node('o').Add(g.id('s')); !errors.Is(err, ErrNotOwner) || g.admits('m', 's') || g.admits('o', 's') || !g.admits('a', 'm') {
		t.Errorf("want the members from before the succession, got %+v, %v", g.node('m').Document(), err)
	}
}

func TestOfflineMemberFollowsAfterAllValidatorsWereReplaced(t *testing.T) {
	g := newGroup(t, "mn", "oabc")
	g.nominate("abc", 'a')
	g.requireOwner("abcn", 'a')
	g.nominate("abc", 'b')
	g.requireOwner("abc", 'b')
	for _, validators := range []string{"bcd", "cde", "def"} {
		g.setValidators(validators)
		g.connect(validators)
	}
	g.requireOwner("fmno", 'b')
}

func TestFormerValidatorsCannotNameAnOwner(t *testing.T) {
	g := newGroup(t, "m", "a")
	early := g.final
	g.nominate("a", 'a')
	g.setValidators("b")
	g.connect("om")
	// With the early validators, m has lost its chain and b is a new node.
	for _, g.final = range []chain.ProofStart{early, g.final} {
		for _, name := range "mb" {
			g.connect("o" + string(name))
			g.must(g.node(name).receive("", g.node('a').message()))
			if g.node(name).Document().Owner != g.id('o') || g.admits(name, 'a') {
				t.Errorf("at decision %d, %c follows or admits a former validator", g.final.Seq, name)
			}
		}
	}
}

func TestRestoredOwnerTakesTheListOfItsGroup(t *testing.T) {
	for _, knowsIt := range []bool{true, false} {
		g := newGroup(t, "mx", "o")
		backup := g.node('o').cfg
		backup.Document, backup.Restored = g.node('o').Document(), knowsIt
		_, err := g.node('o').Remove(g.id('x'))
		g.must(err)
		g.connect("om")
		g.nodes['o'] = New(backup)
		if err := g.node('o').Add(g.id('n')); errors.Is(err, ErrWaiting) != knowsIt {
			t.Errorf("a change of the old list: got %v", err)
		}
		g.connect("om")
		g.must(g.node('o').Add(g.id('p')))
		g.connect("om")
		if g.admits('m', 'x') || !g.admits('m', 'p') {
			t.Errorf("want p and not the removed member, got %+v", g.node('m').Document())
		}
	}
}

func TestNominationNeedsItsSignature(t *testing.T) {
	g := newGroup(t, "mn", "a")
	g.nominate("a", 'm')
	line := g.node('a').State().Line()
	if _, err := ParseState(line, chain.Hash{8}); err == nil {
		t.Error("the nomination of another chain is valid")
	}
	if _, err := ParseState(bytes.ReplaceAll(line, []byte(g.id('m')), []byte(g.id('n'))), genesis); err == nil {
		t.Error("a changed nomination is valid")
	}
}

func FuzzParseState(f *testing.F) {
	f.Add(State{}.Line())
	f.Add([]byte(`{"nominations":{},"seq":18446744073709551615,"validators":{}}`))
	f.Fuzz(func(t *testing.T, text []byte) {
		if s, err := ParseState(text, genesis); err == nil {
			if _, err := ParseState(s.Line(), genesis); err != nil {
				t.Fatalf("%q cannot be read again: %v", s.Line(), err)
			}
		}
	})
}

// TestPeerThatIsNotAdmittedCannotRollTheListBack offers lists that the present owner has signed, and that have a removed member.
func TestPeerThatIsNotAdmittedCannotRollTheListBack(t *testing.T) {
	g := newGroup(t, "amx", "a")
	old := g.node('o').Document()
	backup := g.node('o').cfg
	backup.Document = old
	restored := New(backup)
	g.must(restored.Add(g.id('n')))
	_, err := g.node('o').Remove(g.id('x'))
	g.must(err)
	g.must(g.node('o').Offer(restored.Document()))
	if g.admits('o', 'x') {
		t.Fatal("the owner has taken another list of the same version")
	}

	g.connect("oam")
	g.nominate("a", 'a')
	g.requireOwner("aom", 'a')
	g.nominate("a", 'o') // who has not signed a new list yet
	g.connect("am")
	g.must(g.node('m').Offer(old))
	if g.admits('m', 'x') {
		t.Error("a member has taken a list from the first term of its next owner")
	}
}
