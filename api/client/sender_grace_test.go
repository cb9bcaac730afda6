package client_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/chainview"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// catchingUp is the transport to a node that says that it lacks the blocks up to target.
type catchingUp struct {
	target   uint64
	statuses atomic.Int32
	onStatus func(count int32) // runs before the node is asked for its status, or nil
}

func (c *catchingUp) RoundTrip(r *http.Request) (*http.Response, error) {
	isStatus := r.URL.Path == "/v1/status"
	if isStatus {
		count := c.statuses.Add(1)
		if c.onStatus != nil {
			c.onStatus(count)
		}
	}
	resp, err := http.DefaultTransport.RoundTrip(r)
	if err != nil {
		return nil, err
	}
	if height, err := strconv.ParseUint(resp.Header.Get(chainview.HeightHeader), 10, 64); err == nil && height < c.target {
		resp.Header.Set(chainview.KnownBehindHeader, fmt.Sprintf("it has block %d of %d", height, c.target))
	} else {
		resp.Header.Del(chainview.KnownBehindHeader)
		if err == nil {
			resp.Header.Set(chainview.KnownBehindHeader, "no")
		}
	}
	if !isStatus {
		return resp, nil
	}
	defer resp.Body.Close()
	var status client.Status
	if err := json.NewDecoder(resp.Body).Decode(&status); err != nil {
		return nil, err
	}
	if status.Height < c.target {
		status.Synced = false
		status.SyncTarget = c.target
	}
	raw, err := json.Marshal(status)
	changed := *resp
	changed.Body = io.NopCloser(bytes.NewReader(raw))
	return &changed, err
}

func TestSenderThatDoesNotStayLetsTheNodeCatchUpBeforeItSigns(t *testing.T) {
	tier.Need(t, tier.Slow)
	t.Parallel()
	first, second := newTestNode(t), newTestNode(t)
	noWait := client.SendOptions{NoWait: true}
	send(t, first.sender(client.SenderConfig{}), noWait, "earlier")
	second.api.HTTP.Transport = &catchingUp{target: 1, onStatus: func(count int32) {
		if count == 2 {
			first.mine(1, second)
		}
	}}
	sent := send(t, second.sender(client.SenderConfig{}), noWait, "later")
	// The sender asks several questions at once, so the last answer that it got may be from before the block.
	if _, err := second.api.Status(t.Context()); err != nil {
		t.Fatal(err)
	}
	if nonce, why := sent[0].Transaction.Nonce, second.api.KnownBehind(); nonce != 1 || why != "" {
		t.Errorf("want nonce 1 from a node that is no longer behind, got nonce %d and %q", nonce, why)
	}
}

func TestSenderThatDoesNotStayWarnsOfANodeThatStaysBehindAndWaitsOnlyOnce(t *testing.T) {
	tier.Need(t, tier.Slow)
	t.Parallel()
	n := newTestNode(t)
	n.api.HTTP.Transport = &catchingUp{target: 100}
	var warnings []client.Diagnosis
	n.api.OnWarning(func(d client.Diagnosis) { warnings = append(warnings, d) })
	s := n.sender(client.SenderConfig{})
	for i, text := range []string{"one", "two"} {
		hasWaited := false
		opts := client.SendOptions{NoWait: true, Progress: func(p client.SendProgress) { hasWaited = hasWaited || client.CodeOf(p.Delay) == client.CodeBehind }}
		sent, err := s.Send(t.Context(), opts, chain.Transaction{Data: text})
		if err != nil || sent[0].State != client.SendPending || hasWaited != (i == 0) {
			t.Fatalf("%s: got the state %s and %v, and a wait: %t", text, sent[0].State, err, hasWaited)
		}
	}
	if len(warnings) != 1 || warnings[0].Code != client.CodeNodeBehind || !strings.Contains(warnings[0].Detail, "block 0 of 100") {
		t.Errorf("want one warning with the node's reason, got %+v", warnings)
	}
}
