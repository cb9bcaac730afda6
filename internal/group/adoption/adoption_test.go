package adoption

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/network"
	mocknet "github.com/libp2p/go-libp2p/p2p/net/mock"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/canonical"
	"github.com/lp2pnode/lp2pnode/internal/peerstream"
	"github.com/lp2pnode/lp2pnode/internal/safefile/datadir"
)

// ledger is the chain of all nodes of a test. It keeps the orders that the real rules accept.
type ledger struct {
	rules               *chain.Rules
	validators          chain.Validators
	version, tip, final uint64
	orders              []*chain.Transaction
}

func (l *ledger) RulesVersion() uint64                  { return l.version }
func (l *ledger) Validators() (chain.Validators, error) { return maps.Clone(l.validators), nil }
func (l *ledger) Heights() (tip, final uint64)          { return l.tip, l.final }

func (l *ledger) HasPending() (bool, error) { return len(l.orders) > 0, nil }
func (l *ledger) HasOrder() (bool, error)   { return len(l.orders) > 0, nil }

func (l *ledger) SubmitOrder(_ context.Context, order string) error {
	t := &chain.Transaction{From: slices.Min(slices.Collect(maps.Keys(l.validators))), To: chain.SystemAddress, Data: order}
	err := errors.Join(l.rules.VerifyOrder(t), l.rules.CheckOrder(t, &chain.SystemAccount{Validators: l.validators}))
	if err == nil {
		l.orders = append(l.orders, t)
	}
	return err
}

type key struct {
	ed25519.PrivateKey
	signatures int
}

func (k *key) Address() chain.Address { return chain.AddressOf(k.PrivateKey[ed25519.SeedSize:]) }

func (k *key) Sign(_ context.Context, message []byte) (chain.Signature, error) {
	k.signatures++
	return chain.Signature(ed25519.Sign(k.PrivateKey, message)), nil
}

type node struct {
	*Collector
	t   *testing.T
	key *key
	log bytes.Buffer
}

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// newNetwork returns connected validators, and one more node that is none.
func newNetwork(t *testing.T, validators int, change func(*chain.Params)) (l *ledger, nodes []*node) {
	l = &ledger{validators: chain.Validators{}, version: chain.SlotRules}
	for i := range validators + 1 {
		nodes = append(nodes, &node{t: t, key: &key{PrivateKey: ed25519.NewKeyFromSeed(bytes.Repeat([]byte{byte(i)}, ed25519.SeedSize))}})
		if i < validators {
			l.validators[nodes[i].key.Address()] = 1
		}
	}
	params := chain.Params{
		ChainID: "test", Consensus: "authority", InitialDifficulty: 1, Timestamp: 1_700_000_000_000, BlockIntervalMS: 200,
		MaxBlockBytes: 1 << 20, MaxDataBytes: 1 << 16, Validators: maps.Clone(l.validators),
	}
	if change != nil {
		change(&params)
	}
	var err error
	l.rules, err = chain.NewRules(params)
	must(t, err)
	links := mocknet.New()
	t.Cleanup(func() { _ = links.Close() })
	for i, n := range nodes {
		private, err := crypto.UnmarshalEd25519PrivateKey(n.key.PrivateKey)
		must(t, err)
		h, err := links.AddPeer(private, ma.StringCast(fmt.Sprintf("/ip4/192.0.2.%d/tcp/1", i+1)))
		must(t, err)
		n.start(Config{
			FS: vfs.NewMem(), Dir: "/", Rules: l.rules, Key: n.key, Chain: l, Host: h, Peers: h.Network().Peers,
			Name: func(chain.Address) string { return "east" }, Logger: slog.New(slog.NewTextHandler(&n.log, nil)),
		})
	}
	must(t, links.LinkAll(), links.ConnectAllButSelf())
	return l, nodes
}

func (n *node) start(cfg Config) {
	n.Collector = New(cfg)
	cfg.Host.SetStreamHandler(Protocol, n.Serve)
}

// breakDown lets each request to the node fail. A closed host of mocknet would still answer until its peers have noticed.
func (n *node) breakDown() {
	n.cfg.Host.SetStreamHandler(Protocol, func(s network.Stream) { _ = s.Reset() })
}

func (n *node) consents(quorum bool) {
	n.t.Helper()
	must(n.t, n.Consent(n.t.Context(), chain.PairRules, quorum))
}

// round does what Run does every second, and reports whether the node still has a consent.
func (n *node) round() bool {
	n.t.Helper()
	if own := n.own.Load(); own != nil {
		must(n.t, n.step(n.t.Context(), own))
	}
	saved, err := load(n.cfg.FS, n.cfg.Dir)
	must(n.t, err)
	return saved != nil
}

func (l *ledger) wantOrders(t *testing.T, want int, when string, nodes []*node) {
	t.Helper()
	for _, n := range nodes {
		n.round()
	}
	if len(l.orders) != want {
		t.Fatalf("%s: got %d orders, want %d", when, len(l.orders), want)
	}
}

func TestOrderNeedsThePresentConsentOfEveryValidator(t *testing.T) {
	l, nodes := newNetwork(t, 4, nil)
	for _, n := range nodes[:3] {
		n.consents(false)
	}
	l.wantOrders(t, 0, "with three of four", nodes)
	must(t, nodes[1].Withdraw(chain.PairRules))
	nodes[1].start(nodes[1].cfg)
	if nodes[3].key.signatures > 0 {
		t.Error("a node has signed without its operator")
	}
	nodes[3].consents(false)
	l.wantOrders(t, 0, "after a withdrawal", nodes)
	nodes[1].consents(false)
	for _, n := range nodes {
		n.start(n.cfg)
	}
	l.wantOrders(t, 1, "with all signatures, after a restart", nodes)
	for i, n := range nodes[:2] { // only the first has sent it
		if err := n.Withdraw(chain.PairRules); !errors.Is(err, ErrTooLate) {
			t.Errorf("a withdrawal of node %d after the order: got %v", i, err)
		}
	}

	l.version, l.tip, l.final = chain.PairRules, 5, 4
	nodes[0].round()
	l.version, l.orders = chain.SlotRules, nil
	l.wantOrders(t, 1, "after a reorg", nodes)
	l.version, l.final = chain.PairRules, 5
	if nodes[0].round() {
		t.Error("the consent stays although the order is final")
	}
}

func TestQuorumSufficesOnlyIfEachOfItsOperatorsSaysSo(t *testing.T) {
	l, nodes := newNetwork(t, 4, nil)
	for i, n := range nodes[:3] {
		n.consents(i > 0)
	}
	l.wantOrders(t, 0, "while one signer wants all", nodes)
	nodes[0].consents(true)
	l.wantOrders(t, 1, "with three overrides", nodes)
}

func TestConsentEndsWhenTheValidatorsChange(t *testing.T) {
	l, nodes := newNetwork(t, 2, nil)
	nodes[0].consents(true)
	delete(l.validators, nodes[1].key.Address())
	if nodes[0].round() || len(l.orders) > 0 || !strings.Contains(nodes[0].log.String(), "validators have changed") {
		t.Errorf("got %d orders and the log %s", len(l.orders), &nodes[0].log)
	}
}

// knowOnlySlotRules makes a node answer like a program that lacks the newest rules.
func (n *node) knowOnlySlotRules() {
	n.cfg.Host.SetStreamHandler(Protocol, func(st network.Stream) { peerstream.Reply(st, []byte(`{"in_force":1,"known":1}`+"\n")) })
}

func TestSurveyNamesOldNodesAndGivesOnlyValidatorsTheSignature(t *testing.T) {
	_, nodes := newNetwork(t, 4, nil)
	nodes[1].consents(false)
	nodes[2].knowOnlySlotRules()
	nodes[3].breakDown()
	for asker, want := range map[int][]State{0: {Able, Signed, TooOld, Unreachable, Able}, 4: {Able, Able, TooOld, Unreachable, Able}} {
		s, err := nodes[asker].Survey(t.Context(), chain.PairRules)
		must(t, err)
		got := map[chain.Address]State{}
		for _, n := range s.Nodes {
			got[n.Address] = n.State
		}
		for i, n := range nodes {
			if state := got[n.key.Address()]; state != want[i] {
				t.Errorf("node %d sees node %d as %q, want %q", asker, i, state, want[i])
			}
		}
	}
}

func TestFoundersConsentWaitsOnlyForFoundersThatMayStillSign(t *testing.T) {
	for reason, east := range map[string]func(*node){
		"":                    (*node).breakDown,
		"east has not signed": func(*node) {},
		"east runs a release": (*node).knowOnlySlotRules,
	} {
		l, nodes := newNetwork(t, 2, nil)
		north := nodes[0]
		must(t, SaveFounding(t.Context(), north.cfg.FS, north.cfg.Dir, l.rules, north.key))
		north.start(north.cfg)
		east(nodes[1])
		if north.round() != (reason == "") || !strings.Contains(north.log.String(), reason) {
			t.Errorf("%q: the log is %s", reason, &north.log)
		}
	}
}

func TestFoundingDoesNotBlameAFounderThatHasDroppedItsSignature(t *testing.T) {
	for reason, west := range map[string]func(*node){
		"west runs a release without rules 2": (*node).knowOnlySlotRules,
		"a founder has declined rules 2":      func(*node) {},
		"there is no signature from south":    (*node).breakDown,
	} {
		for _, at := range []int{1, 2} { // in both orders of the addresses
			l, nodes := newNetwork(t, 3, nil)
			north := nodes[0]
			names := map[chain.Address]string{nodes[at].key.Address(): "west", nodes[3-at].key.Address(): "south"}
			north.cfg.Name = func(a chain.Address) string { return names[a] }
			must(t, SaveFounding(t.Context(), north.cfg.FS, north.cfg.Dir, l.rules, north.key))
			north.start(north.cfg)
			west(nodes[at])
			if north.round() || !strings.Contains(north.log.String(), reason) {
				t.Errorf("%q: the log is %s", reason, &north.log)
			}
		}
	}
}

func TestFounderCanDeclineLaterWithoutEndingAnOperatorsConsent(t *testing.T) {
	l, nodes := newNetwork(t, 2, nil)
	must(t, SaveFounding(t.Context(), nodes[0].cfg.FS, "/", l.rules, nodes[0].key))
	nodes[1].consents(false)
	for i, n := range nodes[:2] {
		must(t, ForgetFounding(n.cfg.FS, "/"))
		if left, err := load(n.cfg.FS, "/"); err != nil || (left != nil) != (i == 1) {
			t.Errorf("node %d has %+v, %v", i, left, err)
		}
	}
}

func TestRefusalHasItsReason(t *testing.T) {
	small := func(p *chain.Params) { p.MaxDataBytes = 2048 }
	for _, c := range []struct {
		validators, signer int
		change             func(*chain.Params)
		reason             string
	}{
		{1, 1, nil, "only validators sign"},
		{1, 0, func(p *chain.Params) { p.Reward = 50 }, "block reward of 0"},
		{1, 0, small, "do not fit"},
	} {
		l, nodes := newNetwork(t, c.validators, c.change)
		for i := 0; c.reason == "do not fit" && i < 20; i++ {
			l.validators[chain.AddressOf(bytes.Repeat([]byte{byte(i)}, 32))] = 1
		}
		n := nodes[c.signer]
		err := n.Consent(t.Context(), chain.PairRules, false)
		if !errors.Is(err, ErrRefused) || !strings.Contains(err.Error(), c.reason) || n.key.signatures > 0 {
			t.Errorf("want %q and no signature, got %v", c.reason, err)
		}
	}
}

func TestOrderLeavesOutSignaturesThatDoNotFit(t *testing.T) {
	s := &Survey{Version: chain.PairRules, validators: chain.Validators{}, maxDataBytes: 2048}
	for i := range 13 {
		n := Node{Address: chain.AddressOf(bytes.Repeat([]byte{byte(i)}, 32)), Power: 1, State: Signed}
		s.Nodes, s.validators[n.Address] = append(s.Nodes, n), 1
	}
	if order := s.Order(); order == "" || len(order) > 2048 {
		t.Errorf("got an order of %d bytes", len(order))
	}
}

func TestDamagedConsentIsSetAside(t *testing.T) {
	_, nodes := newNetwork(t, 2, nil)
	n := nodes[0]
	must(t, datadir.Replace(n.cfg.FS, "/"+FileName, []byte(`{"rules":2`)))
	n.start(n.cfg)
	if _, err := n.cfg.FS.Stat("/" + FileName + ".damaged"); err != nil || n.round() || !strings.Contains(n.log.String(), "validator adopt again") {
		t.Errorf("got %v and the log %s", err, &n.log)
	}
}

func FuzzReadAnswer(f *testing.F) {
	f.Add([]byte(`{"consent":{"quorum":true,"rules":2,"signature":"` + strings.Repeat("ab", 64) + `"},"in_force":1,"known":2}` + "\n"))
	f.Fuzz(func(t *testing.T, line []byte) {
		if a, err := readAnswer(bytes.NewReader(line)); err == nil {
			if again, err := canonical.Marshal(a); err != nil || !bytes.HasPrefix(line, again) {
				t.Errorf("%q was read as %s, %v", line, again, err)
			}
		}
	})
}

func FuzzLoad(f *testing.F) {
	f.Add([]byte(`{"founding":true,"rules":2,"signature":"` + strings.Repeat("ab", 64) + `"}`))
	f.Fuzz(func(t *testing.T, text []byte) {
		disk := vfs.NewMem()
		must(t, datadir.Replace(disk, "/"+FileName, text))
		c, err := load(disk, "/")
		if err != nil {
			return
		}
		must(t, save(disk, "/", c))
		if again, err := load(disk, "/"); err != nil || *again != *c {
			t.Errorf("%+v was saved as %+v, %v", c, again, err)
		}
	})
}
