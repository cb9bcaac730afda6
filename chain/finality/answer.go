package finality

import (
	"bytes"
	"fmt"
	"maps"
	"slices"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/canonical"
)

// The limits of an answer, and of one of its lines (protocol §12.7).
const (
	MaxLines       = 5000
	maxAnswerBytes = 16 << 20
	MaxLineBytes   = 64 << 10 // a certificate and a set of 100 validators take 20 KB
)

// Request is the request line of /lp2p/finality/1: the decision and the round that are under way
// at the asker.
type Request struct {
	Round uint64 `json:"round"`
	Seq   uint64 `json:"seq"`
}

// ParseRequest reads a canonical request line. The caller limits its length.
func ParseRequest(raw []byte) (r Request, err error) {
	if err := canonical.Unmarshal(raw, &r); err != nil {
		return r, chain.Invalid(chain.RuleForm, `a request {"round":…,"seq":…}`, err)
	}
	return r, nil
}

// RangeRequest is the other request line of /lp2p/finality/1. It asks for the kept certificates
// between two decisions (protocol §12.8).
type RangeRequest struct {
	After  uint64 `json:"after"`
	Before uint64 `json:"before"`
}

// MaxRangeLines limits the answer to a RangeRequest.
const MaxRangeLines = 500

// Line is one line of an answer. Exactly one field is set, or Quorum with its Step. Only the
// form of the line was checked, no signature.
type Line struct {
	Handover    *chain.Handover    // after it the validators differ
	Certificate *chain.Certificate // of the newest decision
	Quorum      *chain.Certificate // of votes to notarize a block or to skip a round
	Step        chain.VoteStep
	Vote        *chain.Vote
}

// quorumLine is a quorum of votes in an answer.
type quorumLine struct {
	chain.Certificate
	Step chain.VoteStep `json:"step"`
}

// ParseLine reads one canonical line of an answer. Its errors match chain.ErrInvalid.
func ParseLine(raw []byte) (Line, error) {
	switch {
	case len(raw) > MaxLineBytes:
		return Line{}, chain.Invalid(chain.RuleSize, fmt.Sprintf("a line of at most %d bytes", MaxLineBytes), len(raw))
	case bytes.Contains(raw, []byte(`"certificate":`)), bytes.Contains(raw, []byte(`"recovery":`)):
		return parseHandover(raw)
	case bytes.Contains(raw, []byte(`"signatures":`)):
		return parseQuorum(raw)
	}
	v, err := chain.DecodeVote(raw)
	if err != nil {
		return Line{}, err
	}
	return Line{Vote: &v}, nil
}

func parseHandover(raw []byte) (Line, error) {
	var h chain.Handover
	if err := canonical.Unmarshal(raw, &h); err != nil {
		return Line{}, chain.Invalid(chain.RuleForm, "a canonical certificate, handover or recovery", err)
	}
	switch {
	case h.Recovery != nil && (h.Certificate != nil || h.Validators != nil):
		return Line{}, chain.Invalid(chain.RuleForm, "either a certificate or a recovery", "both")
	case h.Recovery == nil && h.Certificate == nil:
		return Line{}, chain.Invalid(chain.RuleForm, "a certificate or a recovery", "neither")
	case h.Recovery == nil && h.Validators == nil:
		return Line{Certificate: h.Certificate}, nil
	}
	return Line{Handover: &h}, nil
}

func parseQuorum(raw []byte) (Line, error) {
	var q quorumLine
	if err := canonical.Unmarshal(raw, &q); err != nil {
		return Line{}, chain.Invalid(chain.RuleForm, "a canonical quorum of votes", err)
	}
	isSkip := q.Step == chain.Skip && q.Candidate() == chain.Candidate{}
	if q.Seq == 0 || q.Step != chain.Notarize && !isSkip {
		return Line{}, chain.Invalid(chain.RuleForm, "a quorum to notarize a block or to skip a round", fmt.Sprintf("decision %d, step %q", q.Seq, q.Step))
	}
	return Line{Quorum: &q.Certificate, Step: q.Step}, nil
}

// answer collects lines up to the limits. Lines that come later are left out: the asker asks
// again when it has counted the others.
type answer struct {
	lines [][]byte
	bytes int
	full  bool
}

func (a *answer) add(raw []byte) {
	a.full = a.full || len(a.lines) == MaxLines || a.bytes+len(raw)+1 > maxAnswerBytes
	if !a.full {
		a.lines, a.bytes = append(a.lines, raw), a.bytes+len(raw)+1
	}
}

func (a *answer) addJSON(v any) {
	if a.full {
		return
	}
	raw, err := canonical.Marshal(v)
	if err != nil {
		panic(fmt.Sprintf("finality: %T with text that is not UTF-8: %v", v, err))
	}
	a.add(raw)
}

// addVotes adds single votes in ascending order of their canonical bytes.
func (a *answer) addVotes(voteSets []*voteSet) {
	if a.full {
		return
	}
	var votes [][]byte
	for _, s := range voteSets {
		for from := range s.signatures {
			v := s.voteOf(from)
			votes = append(votes, v.Canonical())
		}
	}
	slices.SortFunc(votes, bytes.Compare)
	for _, raw := range votes {
		a.add(raw)
	}
}

// Decisions returns the first lines that answer a request (protocol §12.7): handovers, which are
// in ascending order, and the newest certificate or nil. The asker gets only what it asks for.
func Decisions(r Request, handovers []chain.Handover, newest *chain.Certificate) [][]byte {
	var a answer
	for _, h := range handovers {
		if h.After().Seq >= r.Seq {
			a.addJSON(h)
		}
	}
	if newest != nil && newest.Seq >= r.Seq {
		a.addJSON(chain.Handover{Certificate: newest})
	}
	return a.lines
}

// Answer returns all lines that answer a request: those of Decisions, and the votes of this
// decision.
func (d *Decision) Answer(r Request, decisions [][]byte) [][]byte {
	var a answer
	for _, raw := range decisions {
		a.add(raw)
	}
	if d.seq < r.Seq {
		return a.lines
	}
	rounds := slices.Sorted(maps.Keys(d.rounds))
	if d.seq == r.Seq {
		// Of the rounds that the asker has left, only this matters.
		if s := d.notarizedBefore(r.Round); s != nil {
			a.addJSON(quorumLine{*s.certificate(), chain.Notarize})
		}
		start, _ := slices.BinarySearch(rounds, r.Round)
		a.addVotes(d.voteSets(rounds[:start], func(s *voteSet) bool { return s.vote.Step == chain.Finalize }))
		rounds = rounds[start:]
	}
	for _, n := range rounds {
		for _, step := range []chain.VoteStep{chain.Notarize, chain.Skip} {
			for _, s := range d.voteSets([]uint64{n}, func(s *voteSet) bool { return s.quorum && s.vote.Step == step }) {
				a.addJSON(quorumLine{*s.certificate(), step})
			}
		}
		a.addVotes(d.voteSets([]uint64{n}, func(s *voteSet) bool { return !s.quorum || s.vote.Step == chain.Finalize }))
	}
	return a.lines
}

func (d *Decision) voteSets(rounds []uint64, match func(*voteSet) bool) (found []*voteSet) {
	for _, n := range rounds {
		for _, s := range d.rounds[n].voteSets {
			if match(s) {
				found = append(found, s)
			}
		}
	}
	return found
}
