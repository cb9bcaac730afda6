package node_test

import (
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/protocol"

	"github.com/lp2pnode/lp2pnode/bootstrap"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/group/invite"
	"github.com/lp2pnode/lp2pnode/internal/group/members"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
)

// TestNamedPeerIsServedNothingAndCannotRollTheListBack names a removed member, which has a list that admits it.
func TestNamedPeerIsServedNothingAndCannotRollTheListBack(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	removed, err := libp2p.New(libp2p.DisableMetrics(), libp2p.ListenAddrStrings("/ip4/127.0.0.1/tcp/0"))
	must(err)
	defer removed.Close()
	cfg := nodetest.Config()
	cfg.MembersOnly = true
	owner := nodetest.Start(t, cfg)
	list := owner.Admission().Members()
	cfg = newMember(t, owner)
	must(list.Add(chain.Address(removed.ID().String())))
	old := list.Document()
	_, err = list.Remove(chain.Address(removed.ID().String()))
	must(err)
	must(node.Join(cfg.FS, cfg.DataDir, cfg.Params, list.Document()))

	protocols := []protocol.ID{members.Protocol, members.StateProtocol, invite.Protocol, "/lp2p/status/1", "/ipfs/id/1.0.0", "/ipfs/ping/1.0.0"}
	removed.SetStreamHandler(members.Protocol, func(st network.Stream) {
		defer st.Close()
		if request, _ := io.ReadAll(st); len(request) > 1 {
			t.Errorf("the node has sent %s", request)
		}
		if served, err := removed.NewStream(network.WithNoDial(t.Context(), "test"), st.Conn().RemotePeer(), protocols...); err == nil {
			t.Errorf("the node serves %s", served.Protocol())
		}
		_, _ = st.Write(old.Line()) // Without it, the node gives another reason.
	})
	cfg.Bootstrap = []string{removed.Addrs()[0].String() + "/p2p/" + removed.ID().String()}
	member := nodetest.Start(t, cfg)
	own := member.Admission().Members()
	nodetest.Await(t, "the verdict about the peer's list", func() bool {
		return own.Admits(removed.ID()) || slices.ContainsFunc(member.MissingPeers(), func(m bootstrap.MissingPeer) bool {
			return strings.Contains(m.Error, "at least as new as its own")
		})
	})
	if own.Admits(removed.ID()) {
		t.Errorf("the node has gone back to version %d", own.Document().Version)
	}
}
