package node

import (
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/canonical"
	"github.com/lp2pnode/lp2pnode/chain/store"
)

// openValidator opens a node that is the only validator of its chain, and has one block that is
// not final yet.
func openValidator(t *testing.T, fs vfs.FS) *Node {
	t.Helper()
	cfg := DefaultConfig()
	cfg.FS, cfg.DataDir, cfg.MDNS, cfg.Mine = fs, "/data", false, false
	address, err := Address(cfg)
	if err != nil {
		t.Fatal(err)
	}
	cfg.Params = LANParams()
	cfg.Params.InitialDifficulty, cfg.Params.Validators = 1, chain.Validators{address: 1}
	n, err := Open(cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = n.Close() })
	b, _, err := n.ledger.Template(address, "")
	if err != nil {
		t.Fatal(err)
	}
	b.Hash = b.ComputeHash() // at difficulty 1 every hash is valid
	if _, err := n.ledger.AddBlocks(chain.Source{Origin: chain.FromMiner}, chain.NewBlock(b.Header, b.Transactions)); err != nil {
		t.Fatal(err)
	}
	return n
}

// requireVoted checks whether the node has counted, and so published, a vote of its own.
func requireVoted(t *testing.T, n *Node, want bool) {
	t.Helper()
	if state, _ := n.Finality(); state.Validators[0].LastVote.IsZero() == want || (state.Final.Height == 1) != want {
		t.Errorf("want votes: %t, got %+v", want, state)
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
	if state, _ := n.Finality(); !strings.Contains(state.Silent, full) {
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
	fails.Store(true)
	if _, err := n.finalizer.step(t.Context()); !errors.Is(err, store.ErrFailed) {
		t.Errorf("want an error that ends the node, got %v", err)
	}
	requireVoted(t, n, false)
}

// validatorNode is a node that is the only validator, and the key of carol, who is to become one.
type validatorNode struct {
	*Node
	t     *testing.T
	carol []byte
}

// mine adds a block with the transactions of the pool.
func (n *validatorNode) mine() chain.Cursor {
	n.t.Helper()
	b, _, err := n.ledger.Template(n.key.address, "")
	if err != nil {
		n.t.Fatal(err)
	}
	for b.Hash = b.ComputeHash(); n.Rules().Engine.VerifySeal(&b.Header) != nil; b.Hash = b.ComputeHash() {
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
func (n *validatorNode) propose() {
	n.t.Helper()
	rules := n.Rules()
	account, err := n.ledger.Account(n.key.address)
	if err != nil {
		n.t.Fatal(err)
	}
	order := chain.Transaction{To: chain.RegisterAddress, Data: chain.ProposeOrder(n.addressOf(n.carol), 1), Nonce: account.NextNonce}
	if _, err := n.ledger.Transactions().AddTransaction(chain.Source{}, rules.Sign(order, n.key.seed)); err != nil {
		n.t.Fatal(err)
	}
}

func (n *validatorNode) addressOf(seed []byte) chain.Address {
	return n.Rules().Sign(chain.Transaction{}, seed).From
}

// certificate makes a block final by decision seq, in the name of one validator.
func (n *validatorNode) certificate(b chain.Cursor, seq uint64, now, next chain.Validators, seed []byte) chain.Handover {
	v := chain.NewVote(n.addressOf(seed), seq, 0, chain.Finalize, chain.Candidate{Block: b.Hash, Height: b.Height, Next: next.Hash()})
	v.Sign(n.Rules().Genesis().Hash, now.Hash(), seed)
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
	a := n.finalizer.newAnswer()
	if err := a.add(n.encode(line)); err != nil {
		return err
	}
	if err := n.finalizer.applyAnswer(a); err != nil {
		n.t.Fatal(err)
	}
	return nil
}

func newValidatorNode(t *testing.T) *validatorNode {
	return &validatorNode{openValidator(t, vfs.NewMem()), t, make([]byte, 32)}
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
	_ = n.finalizer.findConflict(n.encode(n.certificate(b, 3, former, n.finalizer.final.Validators, n.key.seed)))
	if final := n.ledger.Final(); final.Seq != 2 || n.ledger.Finality().Conflict() != nil {
		t.Errorf("want decision 2 as the last one, got %d, %v", final.Seq, n.ledger.Finality().Conflict())
	}
}

// TestHandoverWithoutItsValidatorsIsRefused checks that the node then still accepts the whole one.
func TestHandoverWithoutItsValidatorsIsRefused(t *testing.T) {
	n := newValidatorNode(t)
	next := chain.Validators{n.addressOf(n.carol): 1}
	handover := n.certificate(chain.Cursor{Height: 50, Hash: chain.Hash{50}}, 1, n.finalizer.final.Validators, next, n.key.seed)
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
	if err := n.finalizer.finalize(n.certificate(b2, 2, former, now, n.key.seed), n.certificate(b3, 3, now, now, n.key.seed)); err != nil {
		t.Fatal(err)
	}
	if err := n.finalizer.nextDecision(); err != nil {
		t.Fatal(err)
	}
	v := chain.NewVote(n.key.address, 3, 0, chain.Finalize, chain.Candidate{Block: b3.Hash, Height: b3.Height, Next: now.Hash()})
	v.Sign(n.Rules().Genesis().Hash, now.Hash(), n.key.seed)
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
	a, own := n.finalizer.newAnswer(), n.skipVote(n.key.seed, 3, 5).Canonical()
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
	honest := n.skipVote(n.key.seed, 4, 0)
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
	if state, _ := n.Finality(); err == nil || state.Conflict != nil {
		t.Errorf("want the certificate of a stranger refused, got %v, %v", err, state.Conflict)
	}
	err = n.finalizer.findConflict(n.encode(n.certificate(other, 1, validators, validators, n.key.seed)))
	if state, _ := n.Finality(); err != nil || state.Conflict == nil {
		t.Errorf("want a conflict, got %v, %v", err, state.Conflict)
	}
}

// TestOwnVotesFromAPeerAreSaved matters because a validator that has votes on its disk asks no
// peer after a restart. It could contradict the votes that it did not save.
func TestOwnVotesFromAPeerAreSaved(t *testing.T) {
	n := newValidatorPair(t)
	a, own := n.finalizer.newAnswer(), n.skipVote(n.key.seed, 3, 0)
	if err := errors.Join(a.add(own.Canonical()), n.finalizer.applyAnswer(a)); err != nil {
		t.Fatal(err)
	}
	n.mine()
	n.decide()
	if saved, err := n.store.Finality().Votes(); err != nil || len(saved) != 2 || !slices.Contains(saved, *own) {
		t.Errorf("want the earlier vote saved with the new one, got %v, %v", saved, err)
	}
}
