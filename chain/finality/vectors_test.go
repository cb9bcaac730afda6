package finality_test

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"errors"
	"math/rand/v2"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/canonical"
	"github.com/lp2pnode/lp2pnode/chain/finality"
)

// vectors is a part of ../testdata/finality.json, made by an independent implementation.
type vectors struct {
	Keys []struct {
		Seed    string
		Address chain.Address
	}
	Rounds  []transcript
	Answers []struct {
		Handovers []chain.Handover
		Newest    *chain.Certificate
		Present   struct {
			Seq        uint64
			Validators chain.Validators
		}
		Votes    []string
		Requests []struct {
			Why, Request string
			Lines        []string
		}
	}
}

// transcript is what one validator hears and says during a decision. Times are milliseconds.
type transcript struct {
	Name        string
	GenesisHash chain.Hash `json:"genesis_hash"`
	Validators  chain.Validators
	Me          chain.Address
	Seq         uint64
	Head        chain.Candidate
	Events      []struct {
		At   int
		Head chain.Candidate
		Hear string
	}
	Says    []statement
	Decided *statement
}

type statement struct {
	At    int
	Step  chain.VoteStep
	Round uint64
	Block chain.Hash
}

func readVectors(t testing.TB) (v vectors) {
	t.Helper()
	raw, err := os.ReadFile("../testdata/finality.json")
	if err != nil {
		t.Fatal(err)
	}
	if err := json.Unmarshal(raw, &v); err != nil {
		t.Fatal(err)
	}
	return v
}

func TestVotesMatchTheVectors(t *testing.T) {
	t.Parallel()
	v := readVectors(t)
	seeds := map[chain.Address][]byte{}
	for _, k := range v.Keys {
		seeds[k.Address], _ = hex.DecodeString(k.Seed)
	}
	if len(v.Rounds) < 34 {
		t.Fatalf("want at least 34 transcripts, got %d", len(v.Rounds))
	}
	for _, script := range v.Rounds {
		t.Run(script.Name, func(t *testing.T) {
			t.Parallel()
			says, decided := script.play(t, seeds[script.Me])
			if !slices.Equal(says, script.Says) {
				t.Errorf("got  %v\nwant %v", says, script.Says)
			}
			if got, want := decided, script.Decided; (got == nil) != (want == nil) || got != nil && *got != *want {
				t.Errorf("decided %v, want %v", got, want)
			}
		})
	}
}

// play returns what the validator says, and when it sees the decision.
func (s *transcript) play(t *testing.T, seed []byte) (says []statement, decided *statement) {
	executed := map[chain.Candidate]bool{s.Head: true}
	d := finality.NewDecision(s.Me, s.Validators, s.Seq, func(c chain.Candidate) bool { return executed[c] })
	d.SetTip(s.Head)
	start := time.Unix(1e9, 0)
	for _, e := range s.Events {
		if e.Head != (chain.Candidate{}) {
			executed[e.Head] = true
			d.SetTip(e.Head)
		}
		if e.Hear != "" {
			s.hear(t, d, []byte(e.Hear))
		}
		for {
			vote, ok := d.Next(start.Add(time.Duration(e.At) * time.Millisecond))
			if !ok {
				break
			}
			vote.Sign(s.GenesisHash, s.Validators.Hash(), seed)
			if err := d.AddVote(vote); err != nil {
				t.Fatalf("at %d: the own vote was not counted: %v", e.At, err)
			}
			says = append(says, statement{e.At, vote.Step, vote.Round, vote.Block})
		}
		if c := d.Certificate(); c != nil && decided == nil {
			if err := c.Verify(s.GenesisHash, s.Validators); err != nil {
				t.Errorf("the certificate: %v", err)
			}
			decided = &statement{At: e.At, Round: c.Round, Block: c.Block}
		}
	}
	return says, decided
}

// hear counts a line as a node does, which checks signatures first.
func (s *transcript) hear(t *testing.T, d *finality.Decision, raw []byte) {
	line, err := finality.ParseLine(raw)
	switch {
	case err != nil:
		t.Fatal(err)
	case line.Quorum != nil:
		if line.Quorum.VerifyStep(line.Step, s.GenesisHash, s.Validators) == nil {
			d.AddQuorum(line.Step, line.Quorum)
		}
	case line.Vote.Verify(s.GenesisHash, s.Validators.Hash()) != nil:
		t.Fatalf("invalid signature of %s", raw)
	default:
		if err := d.AddVote(*line.Vote); err != nil && !errors.Is(err, chain.ErrKnown) && !errors.Is(err, chain.ErrPolicy) {
			t.Fatal(err)
		}
	}
}

func TestAnswersMatchTheVectors(t *testing.T) {
	t.Parallel()
	for _, a := range readVectors(t).Answers {
		var votes []chain.Vote
		for _, raw := range a.Votes {
			v, err := chain.DecodeVote([]byte(raw))
			if err != nil {
				t.Fatal(err)
			}
			votes = append(votes, v)
		}
		for _, r := range a.Requests {
			rand.Shuffle(len(votes), func(i, j int) { votes[i], votes[j] = votes[j], votes[i] })
			d := finality.NewDecision("", a.Present.Validators, a.Present.Seq, nil)
			d.Restore(votes...)
			request, err := finality.ParseRequest([]byte(r.Request))
			if err != nil {
				t.Fatal(err)
			}
			var lines []string
			for _, raw := range d.Answer(request, finality.Decisions(request, a.Handovers, a.Newest)) {
				lines = append(lines, string(raw))
			}
			if !slices.Equal(lines, r.Lines) {
				t.Errorf("%s\n got %q\nwant %q", r.Why, lines, r.Lines)
			}
		}
	}
}

func FuzzParseLine(f *testing.F) {
	for _, a := range readVectors(f).Answers {
		for _, r := range a.Requests {
			for _, line := range r.Lines {
				f.Add([]byte(line))
			}
		}
	}
	f.Fuzz(func(t *testing.T, raw []byte) {
		line, err := finality.ParseLine(raw)
		if err != nil {
			if !errors.Is(err, chain.ErrInvalid) {
				t.Fatalf("want an error that matches ErrInvalid, got %v", err)
			}
			return
		}
		var again any = line.Vote
		switch {
		case line.Handover != nil:
			again = line.Handover
		case line.Certificate != nil:
			again = chain.Handover{Certificate: line.Certificate}
		case line.Quorum != nil:
			again = struct {
				chain.Certificate
				Step chain.VoteStep `json:"step"`
			}{*line.Quorum, line.Step}
		}
		if want, err := canonical.Marshal(again); err != nil || !bytes.Equal(raw, want) {
			t.Fatalf("%s was accepted, but its canonical form is %s (%v)", raw, want, err)
		}
	})
}

func FuzzParseRequest(f *testing.F) {
	f.Add([]byte(`{"round":2,"seq":7}`))
	f.Fuzz(func(t *testing.T, raw []byte) {
		r, err := finality.ParseRequest(raw)
		if again, _ := canonical.Marshal(r); !errors.Is(err, chain.ErrInvalid) && string(again) != string(raw) {
			t.Errorf("%q was read as %s, %v", raw, again, err)
		}
	})
}
