package reputation

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"time"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/chain"
)

// Reason is why a peer was disconnected, refused, paused, penalized or banned.
type Reason string

// The reasons for which a connection ends or is refused.
const (
	ReasonClosed       Reason = "closed"            // the peer or the network ended the connection
	ReasonOtherGenesis Reason = "other genesis"     // it is on another chain
	ReasonNoAnswer     Reason = "no answer"         // two status exchanges in a row failed
	ReasonBadStatus    Reason = "bad status"        // its status was malformed, twice in a row
	ReasonPruned       Reason = "pruned"            // the node had too many connections
	ReasonFlooding     Reason = "flooding"          // hundreds of requests beyond the limits
	ReasonTooMany      Reason = "too many requests" // one request beyond the limits
	ReasonBanned       Reason = "banned"            // the detail says what for
	ReasonManual       Reason = "manual"            // the operator banned or unbanned it
)

// The reasons for which sync does not ask a peer for a while.
const (
	ReasonStalled    Reason = "stalled"     // it was silent, or far too slow
	ReasonBroken     Reason = "broken off"  // a stream failed, or its chain changed during a download
	ReasonBusy       Reason = "busy"        // it answers too many requests already
	ReasonRefused    Reason = "refused"     // it answered with an error line
	ReasonAhead      Reason = "ahead"       // its next block is ahead of this node's clock
	ReasonNoBlocks   Reason = "no blocks"   // it does not have the blocks of its own headers
	ReasonBadAnswer  Reason = "bad answer"  // an answer was malformed, too long, or not what was asked for
	ReasonBadHeaders Reason = "bad headers" // a header broke a rule
	ReasonFalseWork  Reason = "false work"  // its headers carry less work than it claimed
	ReasonBadBlocks  Reason = "bad blocks"  // a block broke a rule or could not be executed

	ReasonUnknownRecovery Reason = "unknown recovery" // its decisions have a recovery that this node has not adopted
)

// The reasons for which a peer gets penalty points without a pause.
const (
	ReasonBadBlock       Reason = "bad block"       // by gossip
	ReasonBadTransaction Reason = "bad transaction" // by gossip or from its pool
	ReasonBadVote        Reason = "bad vote"        // of a validator, by gossip
	ReasonBadRequest     Reason = "bad request"     // longer than any request can be
)

// penalty is what follows from one failure of a peer.
type penalty struct {
	pause   time.Duration // without sync, after the first failure
	longest time.Duration // pause, after many failures in a row
	points  float64
}

const (
	minor = 30 // points; the fourth bans
	major = 60 // points; the second bans, and only for a broken rule of the chain
)

// penalties is the whole policy. An honest peer gets no points:
//
//   - Nodes relay and serve only what they have accepted by the same rules. So a peer
//     that sends a block or transaction which breaks a rule has not checked it. What
//     depends on the state, the clock or the order of arrival is no broken rule.
//   - False work is found by headers that the peer was asked for after a second status,
//     over the connection of that status. So a chain that has changed, or another node
//     with the same key, is not mistaken for a lie.
//   - This node asks below the limits of its peers and waits after a refusal, so an
//     honest peer does not flood.
//
// One penalty never bans, because a bit in memory may flip.
var penalties = map[Reason]penalty{
	ReasonBusy:       {pause: 2 * time.Second, longest: 2 * time.Second},
	ReasonAhead:      {pause: 5 * time.Second, longest: 5 * time.Second},
	ReasonStalled:    {pause: 30 * time.Second, longest: 30 * time.Second},
	ReasonBroken:     {pause: 2 * time.Second, longest: 30 * time.Second},
	ReasonRefused:    {pause: 2 * time.Second, longest: 30 * time.Second},
	ReasonNoBlocks:   {pause: 30 * time.Second, longest: 10 * time.Minute},
	ReasonBadAnswer:  {pause: 30 * time.Second, longest: 10 * time.Minute, points: minor},
	ReasonFalseWork:  {pause: 30 * time.Second, longest: 10 * time.Minute, points: minor},
	ReasonBadHeaders: {pause: 30 * time.Second, longest: 10 * time.Minute, points: major},
	ReasonBadBlocks:  {pause: 30 * time.Second, longest: 10 * time.Minute, points: major},

	ReasonUnknownRecovery: {pause: 30 * time.Second, longest: 10 * time.Minute, points: minor},

	ReasonBadBlock:       {points: major},
	ReasonBadTransaction: {points: minor},
	ReasonBadVote:        {points: minor},
	ReasonBadStatus:      {points: minor},
	ReasonBadRequest:     {points: minor},
	ReasonFlooding:       {points: minor},
}

// pointsFor returns the penalty for an error. Blocks and headers of a later version are
// free, because their sender may be newer than this node.
func (p penalty) pointsFor(err error) float64 {
	if IsNewerVersion(err) || p.points == major && !errors.Is(err, chain.ErrInvalid) {
		return 0
	}
	return p.points
}

// IsNewerVersion reports whether err is about a block or header of a later version.
func IsNewerVersion(err error) bool {
	var rule *chain.RuleError
	return errors.As(err, &rule) && rule.Rule == chain.RuleVersion
}

// MayHaveMore reports whether a peer that was paused for this reason may still have the
// work that it claims: it did not answer, or one of the two clocks is wrong.
func (r Reason) MayHaveMore() bool {
	return r == ReasonBusy || r == ReasonStalled || r == ReasonBroken || r == ReasonRefused || r == ReasonAhead
}

// failure is an error that a peer is responsible for.
type failure struct {
	reason Reason
	err    error
}

func (f *failure) Error() string { return fmt.Sprintf("%s: %v", f.reason, f.err) }
func (f *failure) Unwrap() error { return f.err }

// Errorf returns an error that a peer is responsible for, with the reason to report.
func Errorf(reason Reason, format string, args ...any) error {
	return &failure{reason, fmt.Errorf(format, args...)}
}

// detailOf returns the text of an error without its reason, which bans and events have in a field of its own.
func detailOf(reason Reason, err error) string {
	if f, ok := err.(*failure); ok && f.reason == reason { // A wrapper's words would be lost with errors.As.
		return f.err.Error()
	}
	return err.Error()
}

// ReasonOf returns the reason to report for an error of a request: that of Errorf, or
// that the stream failed.
func ReasonOf(err error) Reason {
	var f *failure
	var timeout net.Error
	switch {
	case errors.As(err, &f):
		return f.reason
	case errors.Is(err, context.DeadlineExceeded), errors.As(err, &timeout) && timeout.Timeout():
		return ReasonStalled
	}
	return ReasonBroken
}

// DecodeError returns the error of raw bytes that are not a valid block or header. If they
// say that they are of a later version, whose form may differ, the error is about the
// version. DecodeError only searches for the field, because invalid bytes must be cheap
// (protocol §1). No string can contain the field, because quotes are escaped.
func DecodeError(raw []byte, err error) error {
	const maxDigits = 17 // of a number of the protocol, with the byte after it
	_, digits, found := bytes.CutLast(raw, []byte(`,"version":`))
	if !found {
		return err
	}
	digits = digits[:min(len(digits), maxDigits)]
	if end := bytes.IndexAny(digits, ",}"); end >= 0 {
		version, bad := strconv.ParseUint(string(digits[:end]), 10, 53)
		if bad == nil && version > chain.Version {
			return chain.Invalid(chain.RuleVersion, chain.Version, version)
		}
	}
	return err
}

// Score returns the peer's application-specific score in GossipSub: minus its penalty
// points.
func (t *Tracker) Score(id peer.ID) float64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	if r, ok := t.records.Peek(id); ok {
		return -r.pointsAt(t.cfg.Now())
	}
	return 0
}

// GossipScore returns the parameters of GossipSub's peer score for these topics.
//
// The score is Score plus what GossipSub counts itself. It costs an honest peer nothing to be
// slow, or to share its address with others. Such a peer can still fall below 0 for some
// seconds, because GossipSub blames it if an overloaded node drops a message that the node has
// requested. A peer below 0 gets no blocks at once (it is not in the mesh), below -50 no
// announcements, and below -200 nothing that it sends is read.
func (t *Tracker) GossipScore(topics ...string) (*pubsub.PeerScoreParams, *pubsub.PeerScoreThresholds) {
	const maxScore = 20 // so that no peer saves up for a bad message
	params := &pubsub.PeerScoreParams{
		Topics:                   map[string]*pubsub.TopicScoreParams{},
		TopicScoreCap:            maxScore,
		AppSpecificScore:         t.Score,
		AppSpecificWeight:        1,
		IPColocationFactorWeight: 0,
		// For joining the mesh too soon after being removed, and for messages that were
		// announced and not sent. Six times are free.
		BehaviourPenaltyWeight:    -10,
		BehaviourPenaltyThreshold: 6,
		BehaviourPenaltyDecay:     pubsub.ScoreParameterDecay(10 * time.Minute),
		DecayInterval:             time.Second,
		DecayToZero:               0.01,
		RetainScore:               time.Hour, // after the peer has disconnected
	}
	for _, topic := range topics {
		params.Topics[topic] = topicScore()
	}
	thresholds := &pubsub.PeerScoreThresholds{
		GossipThreshold:             -50,
		PublishThreshold:            -100,
		GraylistThreshold:           -200,
		AcceptPXThreshold:           2 * maxScore, // never: peers do not say whom to dial
		OpportunisticGraftThreshold: 1,
	}
	return params, thresholds
}

// topicScore returns the parameters of one topic. Five minutes in the mesh give 1 point,
// each message that the peer delivers first gives 0.5, up to 10. Rejected messages cost
// 10 times the square of their number: that also covers messages which GossipSub rejects
// before the node sees them, like signed ones.
func topicScore() *pubsub.TopicScoreParams {
	return &pubsub.TopicScoreParams{
		TopicWeight:                    1,
		TimeInMeshWeight:               1.0 / 300,
		TimeInMeshQuantum:              time.Second,
		TimeInMeshCap:                  300,
		FirstMessageDeliveriesWeight:   0.5,
		FirstMessageDeliveriesDecay:    pubsub.ScoreParameterDecay(20 * time.Minute),
		FirstMessageDeliveriesCap:      20,
		InvalidMessageDeliveriesWeight: -10,
		InvalidMessageDeliveriesDecay:  pubsub.ScoreParameterDecay(time.Hour),
		// There are no penalties for few deliveries, because they would punish slow links.
	}
}
