package finality

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
)

func equalValidators(n int) chain.Validators {
	v := chain.Validators{}
	for i := range n {
		v[modelAddress(i)] = 1
	}
	return v
}

func always(chain.Candidate) bool { return true }

func blockNumber(i int) chain.Candidate {
	return chain.Candidate{Block: chain.Hash{byte(i), byte(i >> 8), 1}, Height: 1}
}

func TestLaterRoundsLastLonger(t *testing.T) {
	t.Parallel()
	me, now := modelAddress(0), time.Unix(1e9, 0)
	d := NewDecision("", equalValidators(1), 1, always)
	for n := range uint64(30) {
		_ = d.AddVote(chain.NewVote(me, 1, n, chain.Notarize, blockNumber(int(n))))
		d.Next(now)
		want := 500 * time.Millisecond * time.Duration(min(n, 20)+1)
		if got := d.Deadline().Sub(now); got != want || d.Round() != n {
			t.Errorf("round %d lasts %v, want round %d and %v", d.Round(), got, n, want)
		}
		now = d.Deadline()
		d.Next(now)
	}
}

// TestVotesOfLiarsTakeLimitedMemory has a third of 100 validators vote for thousands of blocks.
func TestVotesOfLiarsTakeLimitedMemory(t *testing.T) {
	t.Parallel()
	const liars, perRound = 33, 2 + 2 + 1 // notarize, finalize, skip
	d := NewDecision("", equalValidators(100), 1, always)
	for i := range liars {
		for n := range 1000 {
			for _, step := range []chain.VoteStep{chain.Notarize, chain.Finalize, chain.Skip} {
				c := blockNumber(i*1000 + n)
				if step == chain.Skip {
					c = chain.Candidate{}
				}
				_ = d.AddVote(chain.NewVote(modelAddress(i), 1, uint64(n%4), step, c))
			}
		}
	}
	kept := 0
	for _, r := range d.rounds {
		for _, b := range r.voteSets {
			kept += len(b.signatures)
		}
	}
	if want := liars * perRound * 2; kept != want || len(d.rounds) != 2 {
		t.Errorf("%d votes in %d rounds are kept, want %d in rounds 0 and 1", kept, len(d.rounds), want)
	}
	if got := len(d.Evidence()); got != liars {
		t.Errorf("evidence against %d validators, want %d", got, liars)
	}
}

// TestAskerContinuesAfterAFullAnswer has a node ask until it has caught up with more rounds than one answer
// can hold.
func TestAskerContinuesAfterAFullAnswer(t *testing.T) {
	t.Parallel()
	const rounds = MaxLines + 500
	validators := equalValidators(1)
	ahead, behind := NewDecision("", validators, 1, always), NewDecision("", validators, 1, always)
	for n := range uint64(rounds) {
		ahead.Restore(chain.NewVote(modelAddress(0), 1, n, chain.Skip, chain.Candidate{}))
	}
	for _, lines := range []int{MaxLines, rounds - MaxLines, 0} {
		answer := ahead.Answer(Request{Round: behind.Round(), Seq: 1}, nil)
		if len(answer) != lines {
			t.Errorf("in round %d: the answer has %d lines, want %d", behind.Round(), len(answer), lines)
		}
		for _, raw := range answer {
			line, err := ParseLine(raw)
			if err != nil {
				t.Fatal(err)
			}
			behind.AddQuorum(line.Step, line.Quorum)
		}
		behind.Next(time.Unix(1e9, 0))
	}
	if behind.Round() != rounds {
		t.Errorf("the node is in round %d, want %d", behind.Round(), rounds)
	}
}

func TestAnswersHaveAtMost16MiB(t *testing.T) {
	t.Parallel()
	validators := equalValidators(100)
	large := chain.Handover{Certificate: &chain.Certificate{Seq: 1, Signatures: map[chain.Address]chain.Signature{}}, Validators: validators}
	for a := range validators {
		large.Certificate.Signatures[a] = chain.Signature{}
	}
	answer := Decisions(Request{Seq: 1}, slices.Repeat([]chain.Handover{large}, 1000), nil)
	line := len(answer[0]) + 1
	if size := len(answer) * line; size > 16<<20 || size+line <= 16<<20 || line > MaxLineBytes {
		t.Errorf("%d lines of %d bytes, want as many as 16 MiB hold", len(answer), line)
	}
}

func TestOtherLinesAreRefused(t *testing.T) {
	t.Parallel()
	hash, none := strings.Repeat("1", 64), strings.Repeat("0", 64)
	certificate := `{"block":"` + hash + `","height":1,"next":"` + hash + `","round":0,"seq":1,"signatures":{}}`
	quorum := func(block, seq, step string) string {
		return `{"block":"` + block + `","height":0,"next":"` + none + `","round":0,"seq":` + seq + `,"signatures":{},"step":"` + step + `"}`
	}
	for _, good := range []string{
		`{"certificate":` + certificate + `}`, `{"certificate":` + certificate + `,"validators":{}}`,
		quorum(hash, "1", "notarize"), quorum(none, "1", "skip"),
	} {
		if _, err := ParseLine([]byte(good)); err != nil {
			t.Errorf("%s: %v", good, err)
		}
	}
	recovery := `"recovery":{"block":"` + hash + `","height":1,"seq":1,"validators":{}}`
	for _, bad := range []string{
		"", "{}", "null", certificate,
		`{"certificate":null}`, `{"certificate": ` + certificate + `}`, `{"certificate":` + certificate + `,` + recovery + `}`,
		`{` + recovery + `,"validators":{}}`, `{"validators":{}}`,
		quorum(hash, "1", "skip"), quorum(hash, "1", "finalize"), quorum(hash, "0", "notarize"),
		`{"certificate":` + strings.Repeat(" ", MaxLineBytes) + certificate + `}`,
	} {
		if line, err := ParseLine([]byte(bad)); !errors.Is(err, chain.ErrInvalid) {
			t.Errorf("%.300s: got %+v and %v, want an error that matches ErrInvalid", bad, line, err)
		}
	}
	for _, bad := range []string{`{"seq":1}`, `{"round":0,"seq":-1}`, `{"seq":1,"round":0}`, `{"round":0,"seq":1} `} {
		if _, err := ParseRequest([]byte(bad)); !errors.Is(err, chain.ErrInvalid) {
			t.Errorf("request %s: got %v, want an error that matches ErrInvalid", bad, err)
		}
	}
}

func BenchmarkDecision(b *testing.B) {
	for _, n := range []int{4, 100} {
		b.Run(fmt.Sprintf("%d validators", n), func(b *testing.B) {
			validators, now, tip := equalValidators(n), time.Unix(1e9, 0), blockNumber(1)
			for b.Loop() {
				d := NewDecision(modelAddress(0), validators, 1, always)
				d.SetTip(tip)
				for _, step := range []chain.VoteStep{chain.Notarize, chain.Finalize} {
					for i := range n {
						for v, ok := d.Next(now); ok; v, ok = d.Next(now) {
							_ = d.AddVote(v)
						}
						_ = d.AddVote(chain.NewVote(modelAddress(i), 1, 0, step, tip))
					}
				}
				if d.Certificate() == nil {
					b.Fatal("no decision")
				}
			}
		})
	}
}
