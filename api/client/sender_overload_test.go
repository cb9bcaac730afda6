package client_test

import (
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/api"
	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

func TestSenderObeysRetryAfter(t *testing.T) {
	tier.Need(t, tier.Faults) // it waits for a real second
	t.Parallel()
	n := newTestNode(t)
	node := api.New(n.Node, api.Config{})
	var mu sync.Mutex
	var posts []time.Time
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		mu.Lock()
		if r.Method == http.MethodPost {
			posts = append(posts, time.Now())
		}
		overloaded := r.Method == http.MethodPost && len(posts) == 1
		mu.Unlock()
		if !overloaded {
			node.ServeHTTP(w, r)
			return
		}
		w.Header().Set("Content-Type", "application/problem+json")
		w.Header().Set("Retry-After", "1")
		w.WriteHeader(http.StatusTooManyRequests)
		_, _ = w.Write([]byte(`{"status":429}`))
	}))
	defer server.Close()
	send(t, client.NewSender(client.New(server.URL), senderKey, client.SenderConfig{}), noWait, "x")
	n.want("x")
	mu.Lock()
	defer mu.Unlock()
	if len(posts) != 2 || posts[1].Sub(posts[0]) < time.Second {
		t.Errorf("want two submissions at least a second apart, got %v", posts)
	}
}
