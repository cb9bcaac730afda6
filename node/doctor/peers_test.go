package doctor

import (
	"errors"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/problems"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
)

func TestUnreachableHostGetsTheAdviceOfItsSystem(t *testing.T) {
	for _, row := range []struct {
		system string
		err    syscall.Errno
		want   string
	}{
		{"linux", syscall.EHOSTUNREACH, "this machine's network"},
		{"windows", 10065, "this machine's network"},
		{"darwin", syscall.EHOSTUNREACH, "Local Network"},
	} {
		if got := dialFixOn(row.system, row.err); !strings.Contains(got, row.want) {
			t.Errorf("%s: want %q, got %q", row.system, row.want, got)
		}
	}
}

func TestAnswerInAnotherProtocolGetsAdviceAboutThePort(t *testing.T) {
	err := errors.New("failed to negotiate security protocol: message did not have trailing newline")
	if got := dialFix(err); got != problems.WrongPort {
		t.Errorf("got %q", got)
	}
}

func TestAnnouncedProgramsAreNeitherBrokenNodesNorHideOne(t *testing.T) {
	cfg := nodetest.Config()
	rules, err := chain.NewRules(cfg.Params)
	if err != nil {
		t.Fatal(err)
	}
	listen := func() (host.Host, peer.AddrInfo) {
		h, err := libp2p.New(libp2p.DisableMetrics(), libp2p.ListenAddrStrings("/ip4/127.0.0.1/tcp/0"))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = h.Close() })
		return h, *host.InfoFromHost(h)
	}
	_, program := listen()
	_, guest := listen()
	_, absent := listen()
	guest.Addrs = program.Addrs // Neither can be dialled there.
	absent.Addrs = program.Addrs
	broken, brokenInfo := listen()
	broken.SetStreamHandler("/lp2p/status/1", func(st network.Stream) { _ = st.Reset() })

	c := checker{cfg: Config{Node: cfg}, fs: vfs.Default, rules: rules, peers: []client.Peer{{ID: guest.ID.String(), State: client.PeerGuest}}}
	found := append(slices.Repeat([]peer.AddrInfo{program}, maxNeighbours), guest, absent, brokenInfo)
	if got := c.checkNeighbours(t.Context(), found); len(got) != 2 || got[0].OK || got[1].OK {
		t.Errorf("want the problems of the two peers that may be nodes, got %+v", got)
	}
	if got := c.checkNeighbours(t.Context(), slices.Repeat([]peer.AddrInfo{absent}, 2*maxNeighbours)); len(got) != maxNeighbours {
		t.Errorf("want %d results, got %d", maxNeighbours, len(got))
	}
}
