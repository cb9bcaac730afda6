package finalizer

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/canonical"
	"github.com/lp2pnode/lp2pnode/chain/finality"
	"github.com/lp2pnode/lp2pnode/chain/ledger"
	"github.com/lp2pnode/lp2pnode/chain/store"
)

type seedSigner []byte

func (s seedSigner) Address() chain.Address {
	return chain.AddressOf(ed25519.NewKeyFromSeed(s).Public().(ed25519.PublicKey))
}

func (s seedSigner) SignVote(v *chain.Vote, genesis, validators chain.Hash) {
	v.Sign(genesis, validators, s)
}

func (s seedSigner) Sign(_ context.Context, message []byte) (chain.Signature, error) {
	return chain.Signature(ed25519.Sign(ed25519.NewKeyFromSeed(s), message)), nil
}

// offline is a network without peers. It keeps what is published.
type offline struct {
	Network
	published []chain.Vote
}

func (o *offline) PublishVote(_ context.Context, v *chain.Vote) error {
	o.published = append(o.published, *v)
	return nil
}

func (*offline) AskFinality(context.Context, peer.ID, finality.Request, func([]byte) error) error {
	return errors.New("not connected")
}

func (*offline) Outdated() error { return nil }

func (*offline) Nodes() []peer.ID { return nil }

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// openValidator opens a node that is the only validator of its chain, and has one block that is
// not final yet.
func openValidator(t *testing.T, disk vfs.FS) *validatorNode {
	t.Helper()
	n := &validatorNode{t: t, disk: disk, seed: bytes.Repeat([]byte{1}, 32), carol: make([]byte, 32)}
	n.address = n.addressOf(n.seed)
	rules := must(chain.NewRules(chain.Params{
		Allocations: map[chain.Address]uint64{}, BlockIntervalMS: 1000, ChainID: "test", Consensus: "pow", InitialDifficulty: 1,
		MaxBlockBytes: 20_000, MaxDataBytes: 4096, Timestamp: 1, Validators: chain.Validators{n.address: 1},
	}))
	lock := must(store.LockDir("/data", disk))
	st := must(store.Open(lock, rules, store.Options{Observe: func(stage string, _ time.Duration) {
		if stage == store.StageBlock {
			n.blocksRead.Add(1)
		}
	}}))
	t.Cleanup(func() { _ = errors.Join(st.Close(), lock.Close()) })
	n.ledger = must(ledger.Open(st, rules, ledger.Config{Now: stoppedClock}))
	n.restart()
	n.mine()
	return n
}

func stoppedClock() time.Time { return time.UnixMilli(1_000_000) }

// restart replaces the finalizer by one that knows only what is on disk.
func (n *validatorNode) restart() {
	n.finalizer = must(New(n.ledger, Config{
		Signer: seedSigner(n.seed), Votes: &VoteFile{FS: n.disk, Dir: "/data"}, Store: n.ledger.Store().Finality(),
		Logger: slog.New(slog.DiscardHandler), Now: stoppedClock,
	}))
	n.net = &offline{}
	n.finalizer.SetNetwork(n.net)
}

// requireVoted checks whether the node has published a vote since its start.
func requireVoted(t *testing.T, n *validatorNode, want bool) {
	t.Helper()
	if len(n.net.published) > 0 != want {
		t.Errorf("want votes: %t, got %+v, %q", want, n.net.published, n.finalizer.State().Silent)
	}
}

func TestNoVotesWhileWritesArePaused(t *testing.T) {
	n := openValidator(t, vfs.NewMem())
	const full = "the disk is full"
	n.ledger.PauseWrites(full)
	if _, err := n.finalizer.step(t.Context()); err != nil {
		t.Fatal(err)
	}
	requireVoted(t, n, false)
	if state := n.finalizer.State(); !strings.Contains(state.Silent, full) {
		t.Errorf("want the reason, got %q", state.Silent)
	}
	n.ledger.PauseWrites("")
	if _, err := n.finalizer.step(t.Context()); err != nil {
		t.Fatal(err)
	}
	requireVoted(t, n, true)
}

func TestVoteThatCannotBeSavedIsNotPublished(t *testing.T) {
	var fails atomic.Bool
	n := openValidator(t, errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
		if fails.Load() && op.Kind.ReadOrWrite() == errorfs.OpIsWrite {
			return syscall.EIO
		}
		return nil
	})))
	if err := n.finalizer.updateOwnVotes(); err != nil {
		t.Fatal(err)
	}
	fails.Store(true)
	if _, err := n.finalizer.step(t.Context()); !errors.Is(err, store.ErrFailed) {
		t.Errorf("want an error that ends the node, got %v", err)
	}
	requireVoted(t, n, false)
}

// validatorNode is a node that is the only validator, and the key of carol, who is to become one.
type validatorNode struct {
	finalizer *Finalizer
	ledger    *ledger.Ledger
	net       *offline
	disk      vfs.FS
	seed      []byte
	address   chain.Address
	t         *testing.T
	carol     []byte

	blocksRead atomic.Int64
}

// mine adds a block with the transactions of the pool.
func (n *validatorNode) mine() chain.Cursor {
	n.t.Helper()
	b, _, err := n.ledger.Template(n.address, "")
	if err != nil {
		n.t.Fatal(err)
	}
	for b.Hash = b.ComputeHash(); n.ledger.Rules().Engine.VerifySeal(&b.Header) != nil; b.Hash = b.ComputeHash() {
		b.Nonce++
	}
	if _, err := n.ledger.AddBlocks(chain.Source{Origin: chain.FromMiner}, chain.NewBlock(b.Header, b.Transactions)); err != nil {
		n.t.Fatal(err)
	}
	return b.Header.Cursor()
}

// decide lets the node vote until nothing is left to decide.
func (n *validatorNode) decide() {
	n.t.Helper()
	if _, err := n.finalizer.step(n.t.Context()); err != nil {
		n.t.Fatal(err)
	}
}

// propose orders to make carol a validator with the same power.
func (n *validatorNode) propose() { n.proposePower(1) }

func (n *validatorNode) proposePower(power uint64) {
	n.t.Helper()
	rules := n.ledger.Rules()
	account, err := n.ledger.Account(n.address)
	if err != nil {
		n.t.Fatal(err)
	}
	order := chain.Transaction{To: chain.SystemAddress, Data: chain.ProposeOrder(n.addressOf(n.carol), power), Nonce: account.NextNonce}
	if _, err := n.ledger.Transactions().AddTransaction(chain.Source{}, rules.Sign(order, n.seed)); err != nil {
		n.t.Fatal(err)
	}
}

func (n *validatorNode) addressOf(seed []byte) chain.Address {
	return seedSigner(seed).Address()
}

// certificate makes a block final by decision seq, in the name of one validator.
func (n *validatorNode) certificate(b chain.Cursor, seq uint64, now, next chain.Validators, seed []byte) chain.Handover {
	v := chain.NewVote(n.addressOf(seed), seq, 0, chain.Finalize, chain.Candidate{Block: b.Hash, Height: b.Height, Next: next.Hash()})
	v.Sign(n.ledger.Rules().Genesis().Hash, now.Hash(), seed)
	return chain.Handover{Certificate: &chain.Certificate{
		Block: v.Block, Height: v.Height, Next: v.Next, Seq: seq, Signatures: map[chain.Address]chain.Signature{v.From: v.Signature},
	}}
}

func (n *validatorNode) encode(line chain.Handover) []byte {
	n.t.Helper()
	raw, err := canonical.Marshal(line)
	if err != nil {
		n.t.Fatal(err)
	}
	return raw
}

// answer gives the node one line that answers its request, and returns whether it is refused.
func (n *validatorNode) answer(line chain.Handover) error {
	n.t.Helper()
	a := n.finalizer.newAnswer("a follower")
	if err := a.add(n.encode(line)); err != nil {
		return err
	}
	if err := n.finalizer.applyAnswer(a); err != nil {
		n.t.Fatal(err)
	}
	return nil
}

func newValidatorNode(t *testing.T) *validatorNode {
	return openValidator(t, vfs.NewMem())
}

// TestFormerValidatorsDecideNothing claims another block for an old decision, so that the node
// asks from there on, and answers with a decision of those who were validators then.
func TestFormerValidatorsDecideNothing(t *testing.T) {
	n := newValidatorNode(t)
	former := n.finalizer.final.Validators
	n.decide()
	n.propose()
	n.mine()
	n.decide()
	b := n.mine()
	_ = n.finalizer.findConflict(n.encode(n.certificate(b, 3, former, n.finalizer.final.Validators, n.seed)))
	if final := n.ledger.Final(); final.Seq != 2 || n.ledger.Finality().Conflict() != nil {
		t.Errorf("want decision 2 as the last one, got %d, %v", final.Seq, n.ledger.Finality().Conflict())
	}
}

// TestHandoverWithoutItsValidatorsIsRefused checks that the node then still accepts the whole one.
func TestHandoverWithoutItsValidatorsIsRefused(t *testing.T) {
	n := newValidatorNode(t)
	next := chain.Validators{n.addressOf(n.carol): 1}
	handover := n.certificate(chain.Cursor{Height: 50, Hash: chain.Hash{50}}, 1, n.finalizer.final.Validators, next, n.seed)
	if err := n.answer(handover); !errors.Is(err, chain.ErrInvalid) {
		t.Errorf("want a handover without its validators refused, got %v", err)
	}
	handover.Validators = next
	if err := n.answer(handover); err != nil {
		t.Error(err)
	}
	if err := n.answer(n.certificate(chain.Cursor{Height: 60, Hash: chain.Hash{60}}, 2, next, next, n.carol)); err != nil {
		t.Error(err)
	}
}

// TestLateVotesBlameNobody gives the node two decisions at once, and then a vote of the last one.
func TestLateVotesBlameNobody(t *testing.T) {
	n := newValidatorNode(t)
	former := n.finalizer.final.Validators
	n.decide()
	n.propose()
	b2, b3 := n.mine(), n.mine()
	_, now, err := n.ledger.Finality().Validators()
	if err != nil {
		t.Fatal(err)
	}
	if err := n.finalizer.finalize(n.certificate(b2, 2, former, now, n.seed), n.certificate(b3, 3, now, now, n.seed)); err != nil {
		t.Fatal(err)
	}
	n.finalizer.nextDecision()
	v := chain.NewVote(n.address, 3, 0, chain.Finalize, chain.Candidate{Block: b3.Hash, Height: b3.Height, Next: now.Hash()})
	v.Sign(n.ledger.Rules().Genesis().Hash, now.Hash(), n.seed)
	if err := n.finalizer.AddVote("x", v.Canonical()); errors.Is(err, chain.ErrInvalid) {
		t.Errorf("want a valid vote ignored, got %v", err)
	}
}

// newValidatorPair returns a node that needs carol's vote for the decision under way, the third.
func newValidatorPair(t *testing.T) *validatorNode {
	n := newValidatorNode(t)
	n.decide()
	n.propose()
	n.mine()
	n.decide()
	return n
}

func (n *validatorNode) skipVote(seed []byte, seq, round uint64) *chain.Vote {
	v := chain.NewVote(n.addressOf(seed), seq, round, chain.Skip, chain.Candidate{})
	v.Sign(n.finalizer.genesis, n.finalizer.final.Validators.Hash(), seed)
	return &v
}

func TestValidatorLearnsItsOwnVotesOnlyFromACompleteAnswer(t *testing.T) {
	n := newValidatorPair(t)
	n.finalizer.fetchDecisions(t.Context(), "a peer that is not connected")
	if !n.finalizer.mustAsk() {
		t.Error("want no vote after a request that failed")
	}
	a, own := n.finalizer.newAnswer("a follower"), n.skipVote(n.seed, 3, 5).Canonical()
	if err := errors.Join(a.add(own), n.finalizer.applyAnswer(a)); err != nil {
		t.Fatal(err)
	}
	lines, err := n.finalizer.Answer([]byte(`{"round":0,"seq":3}`))
	if err != nil || len(lines) != 1 || string(lines[0]) != string(own) || n.finalizer.mustAsk() {
		t.Errorf("want the node to know its vote of a later round, got %q, %v", lines, err)
	}
}

func TestFloodOfEarlyVotesDisplacesNoOthers(t *testing.T) {
	n := newValidatorPair(t)
	honest := n.skipVote(n.seed, 4, 0)
	for round := range uint64(1000) {
		forged := *honest
		forged.Round = round + 1
		_ = n.finalizer.AddVote("x", forged.Canonical())
		_ = n.finalizer.AddVote("x", n.skipVote(n.carol, 4, round).Canonical())
	}
	_ = n.finalizer.AddVote("x", honest.Canonical())
	if !slices.Contains(n.finalizer.early, *honest) {
		t.Errorf("want the honest vote kept, got %d others", len(n.finalizer.early))
	}
}

func TestOnlyAValidCertificateRaisesAConflict(t *testing.T) {
	n := newValidatorNode(t)
	n.decide()
	validators, other := n.ledger.Final().Validators, chain.Cursor{Height: 1, Hash: chain.Hash{1}}
	err := n.finalizer.findConflict(n.encode(n.certificate(other, 1, validators, validators, n.carol)))
	if conflict := n.ledger.Finality().Conflict(); err == nil || conflict != nil {
		t.Errorf("want the certificate of a stranger refused, got %v, %v", err, conflict)
	}
	err = n.finalizer.findConflict(n.encode(n.certificate(other, 1, validators, validators, n.seed)))
	if conflict := n.ledger.Finality().Conflict(); err != nil || conflict == nil {
		t.Errorf("want a conflict, got %v, %v", err, conflict)
	}
}

// TestOwnVotesFromAPeerAreSaved matters because a validator that has votes on its disk asks no
// peer after a restart. It could contradict the votes that it did not save.
func TestOwnVotesFromAPeerAreSaved(t *testing.T) {
	n := newValidatorPair(t)
	a, own := n.finalizer.newAnswer("a follower"), n.skipVote(n.seed, 3, 0)
	if err := errors.Join(a.add(own.Canonical()), n.finalizer.applyAnswer(a)); err != nil {
		t.Fatal(err)
	}
	n.mine()
	n.decide()
	if saved, err := n.finalizer.cfg.Votes.Load(); err != nil || len(saved.Votes) != 2 || !slices.Contains(saved.Votes, *own) {
		t.Errorf("want the earlier vote saved with the new one, got %v, %v", saved, err)
	}
}

// TestAnswersOfTwoChainsAreNotMixed verifies two answers from the same start, as a new node does that
// meets a present validator and a former one at once.
func TestAnswersOfTwoChainsAreNotMixed(t *testing.T) {
	n := newValidatorNode(t)
	founder, next := n.finalizer.final.Validators, chain.Validators{n.addressOf(n.carol): 1}
	handover := n.certificate(chain.Cursor{Height: 5, Hash: chain.Hash{5}}, 2, founder, next, n.seed)
	handover.Validators = next
	late := n.finalizer.newAnswer("the retired founder")
	err := late.add(n.encode(n.certificate(chain.Cursor{Height: 9, Hash: chain.Hash{9}}, 9, founder, founder, n.seed)))
	if err := errors.Join(err, n.answer(handover), n.finalizer.applyAnswer(late)); err != nil {
		t.Fatal(err)
	}
	if got := n.ledger.Certified(); got != handover.Block() {
		t.Errorf("want the block of the handover as the newest certified one, got %v", got)
	}
	n.decide()
	requireVoted(t, n, false) // in a decision that was made long ago
}
