package api

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/p2p"
	"github.com/lp2pnode/lp2pnode/p2p/reputation"
)

func TestBansAreListedUntilTheyEnd(t *testing.T) {
	n := newNode(t)
	_, c := serve(t, n)
	if bans, err := c.Bans(t.Context()); err != nil || bans == nil || len(bans) != 0 {
		t.Fatalf("a new node has bans %v, %v", bans, err)
	}
	day, err := c.Ban(t.Context(), string(testAddress), 0, "")
	if err != nil || day.Until.Sub(day.Since) != 24*time.Hour {
		t.Fatalf("without a time: %+v, %v", day, err)
	}
	if _, err := c.Ban(t.Context(), string(testAddress), 90*time.Minute, "it is noisy"); err != nil {
		t.Fatal(err)
	}
	bans, err := c.Bans(t.Context())
	if err != nil || len(bans) != 1 {
		t.Fatalf("got %+v, %v", bans, err)
	}
	if b := bans[0]; b.ID != string(testAddress) || b.Reason != string(reputation.ReasonManual) || b.Detail != "it is noisy" || b.Until.Sub(b.Since) != 90*time.Minute {
		t.Errorf("got %+v", b)
	}
	for _, want := range []bool{true, false} {
		if unbanned, err := c.Unban(t.Context(), string(testAddress)); err != nil || unbanned != want {
			t.Errorf("want unbanned %t, got %t, %v", want, unbanned, err)
		}
	}
	if bans, err := c.Bans(t.Context()); err != nil || len(bans) != 0 {
		t.Errorf("after that there are %v, %v", bans, err)
	}
}

func TestImpossibleBansAreProblems(t *testing.T) {
	n := newNode(t)
	url, c := serve(t, n)
	var p *client.Problem
	if _, err := c.Ban(t.Context(), n.ID(), time.Hour, ""); !errors.As(err, &p) || p.Status != 422 || !strings.Contains(p.Detail, "own peer id") {
		t.Errorf("a ban of the node itself: got %v", err)
	}
	if _, err := c.Ban(t.Context(), string(testAddress), 1<<62, ""); !errors.As(err, &p) || p.Status != 422 {
		t.Errorf("a ban that is too long: got %v", err)
	}
	for name, row := range map[string]struct{ body, words string }{
		"no peer id":    {`{"id":"somebody"}`, "want a peer id"},
		"negative time": {`{"id":"` + string(testAddress) + `","seconds":-1}`, "seconds"},
		"long detail":   {`{"id":"` + string(testAddress) + `","detail":"` + strings.Repeat("x", 301) + `"}`, "detail"},
		"no body":       {``, "body"},
	} {
		resp, body := postJSON(t, url+"/v1/admin/bans", []byte(row.body), "Authorization: Bearer "+adminToken)
		t.Run(name, func(t *testing.T) { wantProblem(t, resp, body, resp.StatusCode, row.words) })
		if resp.StatusCode != 422 && resp.StatusCode != 400 {
			t.Errorf("%s: %s", name, resp.Status)
		}
	}
	c.Token = ""
	if _, err := c.Bans(t.Context()); !errors.As(err, &p) || p.Status != 401 {
		t.Errorf("without a token: %v", err)
	}
}

// FuzzBanBody checks that every accepted ban is of a valid peer id and ends after it begins.
func FuzzBanBody(f *testing.F) {
	n := newNode(f)
	seeds := [][]byte{
		[]byte(`{"id":"` + string(testAddress) + `"}`),
		[]byte(`{"id":"` + string(testAddress) + `","seconds":60,"detail":"noisy"}`),
		[]byte(`{"id":"` + string(testAddress) + `","seconds":9223372036854775807}`),
	}
	fuzzBody(f, "/v1/admin/bans", seeds, n, func(t *testing.T, body []byte) {
		for _, b := range n.Network().Bans() {
			if b.ID.Validate() != nil || !b.Until.After(b.Since) {
				t.Errorf("%q made the ban %+v", body, b)
			}
		}
	})
}

func TestPeersHaveAStateAndAReason(t *testing.T) {
	connected, disconnected := time.UnixMilli(1000), time.UnixMilli(5000)
	for _, row := range []struct {
		name  string
		peer  p2p.Peer
		state client.PeerState
		since time.Time
	}{
		{"without status", p2p.Peer{Connected: connected}, client.PeerHandshaking, connected},
		{"with status", p2p.Peer{Connected: connected, Kind: p2p.KindNode}, client.PeerConnected, connected},
		{"disconnected", p2p.Peer{Connected: connected, Kind: p2p.KindNode, DisconnectedAt: disconnected, Reason: reputation.ReasonClosed}, client.PeerDisconnected, disconnected},
		{"banned", p2p.Peer{Connected: connected, DisconnectedAt: disconnected, BannedUntil: disconnected, Reason: reputation.ReasonBanned, Detail: "bad block: …"}, client.PeerBanned, disconnected},
		{"of another chain", p2p.Peer{Connected: connected, DisconnectedAt: disconnected, Reason: reputation.ReasonOtherGenesis, Detail: "its genesis is …"}, client.PeerRefused, disconnected},
	} {
		t.Run(row.name, func(t *testing.T) {
			got := peerInfo(row.peer)
			if got.State != row.state || !got.Since.Equal(row.since) {
				t.Errorf("want %s since %s, got %s since %s", row.state, row.since, got.State, got.Since)
			}
			if got.Reason != string(row.peer.Reason) || got.Detail != row.peer.Detail {
				t.Errorf("want reason %q, %q, got %q, %q", row.peer.Reason, row.peer.Detail, got.Reason, got.Detail)
			}
		})
	}
	event := reputation.PeerEvent{Event: reputation.EventPaused, Reason: reputation.ReasonStalled, Detail: "silent", At: disconnected, Times: 2}
	want := client.PeerEvent{Event: "paused", Reason: "stalled", Detail: "silent", At: disconnected, Times: 2}
	if got := peerInfo(p2p.Peer{Events: []reputation.PeerEvent{event}}).Events; len(got) != 1 || got[0] != want {
		t.Errorf("want the event %+v, got %+v", want, got)
	}
	if got := peerInfo(p2p.Peer{Latency: 1500 * time.Microsecond}); got.Latency != 1.5 {
		t.Errorf("want a latency of 1.5 ms, got %v", got.Latency)
	}
}

func TestStatusListsLoopbackAddressesLast(t *testing.T) {
	cfg := toyConfig()
	cfg.Announce = []string{"/ip4/127.0.0.1/tcp/9470", "/ip4/203.0.113.5/tcp/9470"}
	_, c := serve(t, openNode(t, cfg))
	s, err := c.Status(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	want := []string{cfg.Announce[1] + "/p2p/" + s.PeerID, cfg.Announce[0] + "/p2p/" + s.PeerID}
	if !slices.Equal(s.Addresses, want) {
		t.Errorf("want %v, got %v", want, s.Addresses)
	}
}
