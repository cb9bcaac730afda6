package singleblock

import (
	"context"
	"encoding/json/v2"
	"errors"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/miner"
)

// script is a node that gives its answers in order. A *client.Problem is sent with its status.
type script struct{ answers []any }

func (s *script) RoundTrip(*http.Request) (*http.Response, error) {
	if len(s.answers) == 0 {
		return nil, errors.New("a request too many")
	}
	answer := s.answers[0]
	s.answers = s.answers[1:]
	w := httptest.NewRecorder()
	w.Header().Set("Content-Type", "application/json")
	if p, ok := answer.(*client.Problem); ok {
		w.Header().Set("Content-Type", "application/problem+json")
		w.WriteHeader(p.Status)
	}
	err := json.MarshalWrite(w, answer)
	return w.Result(), err
}

func (s *script) client() *client.Client {
	node := client.New("http://127.0.0.1:1")
	node.HTTP.Transport = s
	return node
}

func TestOnlyAnOvertakenBlockIsMinedAgain(t *testing.T) {
	next := func(context.Context) (*chain.Block, error) {
		return chain.NewBlock(chain.Header{Height: 1, Difficulty: 1}, nil), nil
	}
	best := client.SubmittedBlock{Outcome: client.BlockStored, Best: true}
	for name, answers := range map[string][]any{
		"on the best chain":      {best},
		"on a side branch":       {client.SubmittedBlock{Outcome: client.BlockStored}, best},
		"known on a side branch": {client.SubmittedBlock{Outcome: client.BlockKnown}, best},
		"far behind the tip":     {client.SubmittedBlock{Outcome: client.BlockRefused, Rule: "policy"}, best},
		"against a rule":         {client.SubmittedBlock{Outcome: client.BlockRefused, Rule: "data"}},
	} {
		node := &script{answers}
		_, got, err := Add(t.Context(), node.client(), next, miner.NewCPU(1, 0), func(chain.Header) {})
		if want := answers[len(answers)-1]; err != nil || *got != want {
			t.Errorf("%s: want %+v, got %+v, %v", name, want, got, err)
		}
	}
}

func TestTemplatesWaitOnlyWhileTheNodeIsUnavailable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		behind := &client.Problem{Status: http.StatusServiceUnavailable, Detail: "catching up"}
		node := &script{[]any{behind, behind, &client.Problem{Status: http.StatusConflict, Detail: "the ledger has ended"}}}
		pauses := 0
		_, err := FromTemplates(node.client(), "", "", func(error) { pauses++ })(t.Context())
		if p, ok := errors.AsType[*client.Problem](err); !ok || p.Status != http.StatusConflict || pauses != 1 {
			t.Errorf("want one pause and then the lasting refusal, got %d and %v", pauses, err)
		}

		node.answers = []any{behind}
		ctx, interrupt := context.WithCancel(t.Context())
		if _, err := FromTemplates(node.client(), "", "", func(error) { interrupt() })(ctx); !errors.Is(err, context.Canceled) {
			t.Errorf("want an interrupt to end the pause, got %v", err)
		}
	})
}
