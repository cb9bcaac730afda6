package client_test

import (
	"bytes"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
)

// cutOff is the transport to a node that says that it is behind while the value is true.
type cutOff struct{ atomic.Bool }

func (c *cutOff) RoundTrip(r *http.Request) (*http.Response, error) {
	behind := c.Load()
	resp, err := http.DefaultTransport.RoundTrip(r)
	if err != nil || r.URL.Path != "/v1/records" || !behind {
		return resp, err
	}
	defer resp.Body.Close()
	page, err := io.ReadAll(resp.Body)
	changed := *resp
	changed.Body = io.NopCloser(io.MultiReader(strings.NewReader(`{"behind":"it is cut off",`), bytes.NewReader(page[1:])))
	return &changed, err
}

func (n *testNode) cutOff() *cutOff {
	c := &cutOff{}
	c.Store(true)
	n.api.HTTP.Transport = c
	return c
}

func TestSenderReusesNoVersionOnTheWordOfANodeThatIsBehind(t *testing.T) {
	v1, v2 := encode(t, record.Record{Subject: "s", Text: "1"}), encode(t, record.Record{Subject: "s", Text: "2"})
	for name, replaced := range map[string]bool{"replaced meanwhile": true, "still the last": false} {
		t.Run(name, func(t *testing.T) {
			site, others := newTestNode(t), newTestNode(t)
			send(t, others.sender(client.SenderConfig{}), once, v1)
			others.mine(6, site)
			want, link := []string{v1}, site.cutOff()
			if replaced {
				send(t, others.sender(client.SenderConfig{}), once, v2)
				want = []string{v1, v2, v1}
			}
			sent := send(t, site.sender(client.SenderConfig{}), client.SendOptions{Once: true, Progress: func(p client.SendProgress) {
				if !link.Load() {
					site.mine(2)
					return
				}
				if client.CodeOf(p.Delay) != client.CodeBehind || site.Ledger().Pool().Len() > 0 {
					t.Errorf("want it to wait and send nothing, got %+v", p)
				}
				others.mine(1, site)
				link.Store(false)
			}}, v1)
			if site.want(want...); link.Load() || sent[0].Reused == replaced {
				t.Errorf("got %+v", sent[0])
			}
		})
	}
}

func TestNodeThatIsBehindStillGetsNewRecords(t *testing.T) {
	v1, v2 := encode(t, record.Record{Subject: "s", Text: "1"}), encode(t, record.Record{Subject: "s", Text: "2"})
	other, n := encode(t, record.Record{Subject: "t", Text: "1"}), newTestNode(t)
	send(t, n.sender(client.SenderConfig{}), once, v1)
	n.mine(6)
	n.cutOff()
	sent, err := n.sender(client.SenderConfig{RetryFor: time.Nanosecond}).Send(t.Context(), once, records(v1, v2, other, "text")...)
	if client.CodeOf(err) != client.CodeBehind || sent[0].State != client.SendUnknown || sent[1].Transaction != nil {
		t.Errorf("want both versions held, got %+v, %v", sent, err)
	}
	n.want(v1, other, "text")
}

// TestFinalRecordIsNotReusedOnTheWordOfANodeThatIsBehind tells the Sender that the chain has validators.
func TestFinalRecordIsNotReusedOnTheWordOfANodeThatIsBehind(t *testing.T) {
	n := newTestNode(t)
	send(t, n.sender(client.SenderConfig{}), once, "file")
	n.mine(6)
	rules := *n.Rules()
	rules.Params.Validators = chain.Validators{owner: 1}
	link, s := n.cutOff(), n.sender(client.SenderConfig{Rules: &rules, RetryFor: time.Nanosecond})
	if sent, err := s.Send(t.Context(), once, records("file")...); client.CodeOf(err) != client.CodeBehind || sent[0].Reused {
		t.Errorf("got %+v, %v", sent, err)
	}
	link.Store(false)
	if sent := send(t, s, once, "file"); !sent[0].Reused {
		t.Errorf("got %+v", sent)
	}
	n.want("file")
}
