package job

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
)

// refusingSender has a signer that refuses each transaction.
type refusingSender struct {
	Sender
	asked atomic.Int64
}

func (*refusingSender) Address() chain.Address { return chain.AddressOf(make([]byte, 32)) }

func (s *refusingSender) Send(context.Context, client.SendOptions, ...chain.Transaction) ([]client.Sent, error) {
	s.asked.Add(1)
	return nil, errors.New("the agent has refused")
}

// emptyNode answers each request with an empty object.
type emptyNode struct{}

func (emptyNode) RoundTrip(*http.Request) (*http.Response, error) {
	answer := httptest.NewRecorder()
	answer.Header().Set("Content-Type", "application/json")
	answer.Body.WriteString("{}")
	return answer.Result(), nil
}

func TestNameOfAnIdleLogIsAskedForWithGrowingPauses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		signer, node := &refusingSender{}, client.New("http://127.0.0.1:1")
		node.HTTP = &http.Client{Transport: emptyNode{}}
		s := &batchSender{Sender: signer, node: node, subject: "app", owed: record.Batch{Lines: 1}, checked: make(chan struct{}, 1)}
		s.checked <- struct{}{}
		defer s.nameWhileIdle(t.Context())()
		time.Sleep(10 * time.Minute)
		if asked := signer.asked.Load(); asked != 6 {
			t.Errorf("want 6 questions, with pauses of 10 s to 160 s, got %d", asked)
		}
	})
}
