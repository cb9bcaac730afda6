package main

import (
	"context"
	"io"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/libp2p/go-libp2p/core/peer"
	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/lp2pnode/lp2pnode/internal/group/invite"
	"github.com/lp2pnode/lp2pnode/internal/testenv"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// logHook calls a function before it takes the line of a log that has a text.
type logHook struct {
	text string
	call func()
}

func (h logHook) Write(line []byte) (int, error) {
	if strings.Contains(string(line), h.text) {
		h.call()
	}
	return len(line), nil
}

// TestNodeAnswersProbesWhileItOpensItsStore holds a node up in node.Open, where a migration would.
func TestNodeAnswersProbesWhileItOpensItsStore(t *testing.T) {
	tier.Need(t, tier.Slow)
	api := testenv.FreeAddress()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	hasProbed := false
	probe := func() {
		defer cancel()
		hasProbed = true
		for path, want := range map[string]string{"/livez": `{"ok":true`, "/readyz": openingChain} {
			response, err := http.Get("http://" + api + path)
			if err != nil {
				t.Error(err)
				return
			}
			body, _ := io.ReadAll(response.Body)
			_ = response.Body.Close()
			if !strings.Contains(string(body), want) {
				t.Errorf("%s: want %q, got %s", path, want, body)
			}
		}
	}
	args := []string{"--data-dir", t.TempDir(), "--api", api, "--listen", "/ip4/127.0.0.1/tcp/0", "--mdns=false", "--reach=false", "--mine=false"}
	if status := run(ctx, args, nil, strings.NewReader(""), io.Discard, logHook{"data directory created", probe}); !hasProbed {
		t.Errorf("the node has ended with status %d before it opened its store", status)
	}
}

// TestOldInvitationIsTriedOnlyOnceAtAStart starts a member of an earlier release, which has not noted its invitation.
func TestOldInvitationIsTriedOnlyOnceAtAStart(t *testing.T) {
	cfg := nodetest.Config()
	cfg.MembersOnly = true
	owner := nodetest.Start(t, cfg)
	dir := t.TempDir()
	if err := node.Join(vfs.Default, dir, cfg.Params, owner.Admission().Members().Document()); err != nil {
		t.Fatal(err)
	}
	inviter, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer inviter.Close()
	var attempts atomic.Int32
	go func() { // A network refuses an invitation that has ended by closing the connection.
		for conn, err := inviter.Accept(); err == nil; conn, err = inviter.Accept() {
			attempts.Add(1)
			_ = conn.Close()
		}
	}()
	token := invite.Token{Genesis: owner.Rules().Genesis().Hash}
	token.Inviter, _ = peer.Decode(owner.ID())
	addr, _ := manet.FromNetAddr(inviter.Addr())
	token.Addrs = append(token.Addrs, addr)
	var out strings.Builder
	// The address of the API is taken, so the command ends where it would start the node.
	run(t.Context(), []string{"join", token.String(), "--data-dir", dir, "--api", inviter.Addr().String()}, nil, strings.NewReader(""), &out, &out)
	if attempts.Load() != 1 || !strings.Contains(out.String(), "keeps its member list") {
		t.Errorf("got %d attempts and %s", attempts.Load(), &out)
	}
}
