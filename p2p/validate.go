package p2p

import (
	"context"
	"errors"
	"time"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/p2p/reputation"
)

// validate is the topic validator. GossipSub relays and delivers only the messages that it accepts. For a block, it checks
// the rules that need no accounts. A block that overspends is therefore relayed, and the ledger keeps it out of the best chain.
func (g *gossip) validate(ctx context.Context, from peer.ID, m *pubsub.Message) pubsub.ValidationResult {
	if from == g.n.host.ID() {
		return g.acceptOwn(m)
	}
	release := g.occupyPlace(m.GetTopic(), from)
	defer release()

	err := g.n.safely(func() error {
		switch m.GetTopic() {
		case topicBlocks:
			return g.checkBlock(ctx, from, m)
		case topicFinality:
			return g.addVote(from, m)
		default:
			return g.addTransaction(from, m)
		}
	})
	if ctx.Err() != nil { // The node has stopped while the message waited, and its store may be closed.
		return pubsub.ValidationIgnore
	}
	result := g.recordResult(m.GetTopic(), from, err)
	if b, ok := m.ValidatorData.(*checkedBlock); ok && result == pubsub.ValidationAccept {
		return g.relayBlock(ctx, m.GetData(), b)
	}
	return result
}

// checkBlock decodes a block, checks its header against its parent, and has the ledger check the rest. It attaches a
// valid block to the message, from which addLoop takes it to the ledger.
func (g *gossip) checkBlock(ctx context.Context, from peer.ID, m *pubsub.Message) error {
	began := time.Now()
	decoded, err := g.decodeBlock(m.GetData())
	if err != nil {
		return err
	}
	g.checks.begin(decoded.header.Hash) // A child that arrives meanwhile waits for the result.
	defer g.checks.end(decoded.header.Hash)

	if err := g.checkHeader(ctx, from, decoded.header); err != nil {
		return err
	}
	b := decoded.whole
	if b == nil { // A large block travels with only the IDs of its transactions.
		if b, err = g.rebuildBlock(ctx, from, decoded.compact); err != nil {
			return err
		}
	}
	took := time.Since(began)
	g.observeReceived(b, from, took)

	if err := g.n.ledger.CheckBlock(gossipSource(from), b); err != nil {
		g.keepIfOvertaken(b, err, took)
		return err
	}
	m.ValidatorData = &checkedBlock{b, from}
	g.observeAccepted(b)
	return nil
}

// acceptOwn accepts a message that this node publishes, because its ledger has checked the content.
func (g *gossip) acceptOwn(m *pubsub.Message) pubsub.ValidationResult {
	if m.ValidatorData == nil { // Otherwise, it was counted when it arrived.
		g.count(m.GetTopic(), "own", "", 1)
	}
	return pubsub.ValidationAccept
}

// recordResult counts a message whose check has returned err. If the message breaks a rule, its
// sender is penalized.
func (g *gossip) recordResult(name string, from peer.ID, err error) pubsub.ValidationResult {
	n, rule := g.n, ruleOf(err)
	if rule == ruleInternal && !errors.Is(err, errPanic) { // which safely has logged
		n.log.Error("cannot check gossip", "topic", name, "peer", from, "error", err)
	}
	switch {
	case err == nil:
		g.count(name, "accept", "", 1)
		return pubsub.ValidationAccept
	case breaksRule(err):
		g.countRejection(name, rule, from)
		n.reputation.ReportFailure(from, failureReasons[name], err)
		return pubsub.ValidationReject
	}
	g.count(name, "ignore", rule, 1)
	if name == topicBlocks {
		g.countDroppedBlock(rule, false)
	}
	return pubsub.ValidationIgnore
}

// failureReasons says for each topic why the sender of a message that breaks a rule is penalized.
var failureReasons = map[string]reputation.Reason{
	topicBlocks:       reputation.ReasonBadBlock,
	topicFinality:     reputation.ReasonBadVote,
	topicTransactions: reputation.ReasonBadTransaction,
}

// breaksRule reports whether the sender of a message is to blame for an error (protocol
// §8): the message breaks a rule that the sender could check, whatever its state and clock.
// The sender of a block of a later version may be newer than this node.
func breaksRule(err error) bool {
	return errors.Is(err, chain.ErrInvalid) && !reputation.IsNewerVersion(err)
}

// The labels of counters for messages that are not relayed and break no rule of the chain.
const (
	ruleNoStatus = "no status" // the sender has not sent its status yet
	ruleRate     = "rate"      // the sender exceeds its limit
	ruleKnown    = "known"
	ruleInternal = "internal error"
)

var (
	// errNonceGap is why a transaction that is in the pool is not relayed yet.
	errNonceGap = errors.New("an earlier transaction of the sender is missing")
	// errNotRebuilt is why a block is not relayed whose transactions no peer sends.
	errNotRebuilt = errors.New("transactions of the block are missing")
)

// ruleOf returns the label of counters for why a message is not relayed: the rule that it
// breaks, or one of a few other names. It is ruleInternal if the fault is this node's.
func ruleOf(err error) string {
	if err == nil {
		return ""
	}
	if broken, ok := errors.AsType[*chain.RuleError](err); ok {
		return string(broken.Rule)
	}
	for _, row := range []struct {
		err  error
		name string
	}{
		{chain.ErrUnknownParent, "unknown parent"},
		{chain.ErrFuture, "future"},
		{errNonceGap, "nonce gap"},
		{errNotRebuilt, "missing transactions"},
		{chain.ErrKnown, ruleKnown},
		{chain.ErrPolicy, "policy"},
		{chain.ErrWritesPaused, "writes paused"},
		{chain.ErrInvalidState, "invalid state"},
		{chain.ErrInvalid, string(chain.RuleForm)},
	} {
		if errors.Is(err, row.err) {
			return row.name
		}
	}
	return ruleInternal
}
