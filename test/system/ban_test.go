package system_test

import (
	"bufio"
	"bytes"
	"context"
	"crypto/rand"
	"encoding/hex"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"math/big"
	"net"
	"os"
	"os/exec"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/test/tier"
)

// connects reports whether the node at an address accepts a connection and a handshake.
func (s *protocolPeer) connects(addr string) bool {
	s.t.Helper()
	info, err := peer.AddrInfoFromString(addr)
	if err != nil {
		s.t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	if s.host.Connect(ctx, *info) != nil {
		return false
	}
	st, err := s.host.NewStream(ctx, info.ID, "/lp2p/status/1")
	if err != nil {
		return false
	}
	defer st.Close()
	_ = st.SetDeadline(time.Now().Add(5 * time.Second))
	_, _ = st.Write(s.statusLine())
	_ = st.CloseWrite()
	line, err := bufio.NewReader(st).ReadBytes('\n')
	return err == nil && bytes.Contains(line, []byte(s.r.genesis))
}

// command runs lp2pnode with the node's API and data directory, where the token is.
func (p *process) command(args ...string) string {
	p.t.Helper()
	cmd := exec.Command("lp2pnode", append(args, "--api", p.API.URL())...)
	cmd.Env = append(os.Environ(), "LP2P_DATA_DIR="+p.Dir)
	out, err := cmd.CombinedOutput()
	if err != nil {
		p.t.Fatalf("lp2pnode %s: %v\n%s", strings.Join(args, " "), err, out)
	}
	return string(out)
}

// listedPeer is the part of /v1/peers that this test reads.
type listedPeer struct {
	ID, State, Reason, Detail string
	Events                    []struct {
		Event, Reason string
		At            time.Time
		Times         int
	}
}

// listedPeer returns a peer from /v1/peers, or the zero value.
func (p *process) listedPeer(id string) (found listedPeer) {
	p.t.Helper()
	var peers []listedPeer
	if err := p.get("/v1/peers", &peers); err != nil {
		p.t.Fatal(err)
	}
	for _, peer := range peers {
		if peer.ID == id {
			found = peer
		}
	}
	return found
}

func (k listedPeer) requireBannedForBadBlocks(t *testing.T, since time.Time) {
	t.Helper()
	if k.Reason != "banned" || !strings.HasPrefix(k.Detail, "bad block: ") {
		t.Errorf("got the banned peer %+v", k)
	}
	acts := ""
	for _, d := range k.Events {
		acts += d.Event + " "
		if d.At.Before(since.Truncate(time.Second)) || d.At.After(time.Now()) {
			t.Errorf("want events between %s and now, got %+v", since, d)
		}
	}
	if !strings.Contains(acts, "penalized banned disconnected ") {
		t.Errorf("want the events penalized, banned and disconnected, got %+v", k.Events)
	}
}

// bans returns the bans of the node.
func (p *process) bans() (bans []struct{ ID, Reason, Detail string }) {
	p.t.Helper()
	if err := json.Unmarshal([]byte(p.command("ban", "list", "--json")), &bans); err != nil {
		p.t.Fatal(err)
	}
	return bans
}

// awaitMetrics waits until these metrics are above 0.
func (p *process) awaitMetrics(metrics ...string) {
	p.t.Helper()
	for _, name := range metrics {
		p.await("a count in "+name, func() bool {
			v, _ := p.metricIfAny(name)
			return v > 0
		})
	}
}

// TestBansSurviveARestart bans a peer for two bad blocks. The node refuses it, also after a
// kill and a restart, until the ban is removed. A manual ban disconnects it again.
func TestBansSurviveARestart(t *testing.T) {
	tier.Need(t, tier.Processes)
	began := time.Now()
	genesis := fastGenesis(t, map[string]any{"initial_difficulty": 1})
	node := start(t, "node", "--genesis", genesis, "--mine=false")
	params := paramsOf(t, genesis)
	bad, good := newProtocolPeer(t, newReplica(t, params), node.Addr()), newProtocolPeer(t, newReplica(t, params), node.Addr())
	id := bad.host.ID().String()
	block := canon(mine(bad.r.child(address(bytes.Repeat([]byte{7}, 32)))))
	for _, text := range []string{" " + string(block), string(block) + " "} {
		bad.publish([]byte(text))
	}

	find := func() listedPeer { return node.listedPeer(id) }
	node.await("the ban", func() bool { return find().State == "banned" })
	find().requireBannedForBadBlocks(t, began)
	if out := node.command("peers"); !strings.Contains(out, "banned: bad block: ") || !strings.Contains(out, "; the ban ends in ") {
		t.Errorf("peers shows\n%s", out)
	}
	if bans := node.bans(); len(bans) != 1 || bans[0].ID != id || bans[0].Reason != "bad block" {
		t.Fatalf("the bans are %+v", bans)
	}
	node.awaitMetrics("lp2pnode_bans", `lp2pnode_peer_events_total{event="penalized",reason="bad block"}`,
		`lp2pnode_peer_events_total{event="banned",reason="bad block"}`)
	if bad.connects(node.Addr()) {
		t.Error("the banned peer connected again")
	}
	node.awaitMetrics(`lp2pnode_peer_events_total{event="refused",reason="banned"}`)
	if !good.connects(node.Addr()) {
		t.Error("another peer was refused too")
	}

	node.Kill()
	node.run()
	if bans := node.bans(); len(bans) != 1 || bans[0].ID != id {
		t.Fatalf("after a restart the bans are %+v", bans)
	}
	node.await("the ban in the list of peers", func() bool { // the first attempt may fail
		if bad.connects(node.Addr()) {
			t.Error("after a restart the banned peer connected")
		}
		return find().State == "banned"
	})
	if out := node.command("ban", "remove", id); !strings.Contains(out, "no longer banned") {
		t.Errorf("ban remove prints %q", out)
	}
	node.await("a new connection", func() bool { return bad.connects(node.Addr()) })
	node.await("the peer in the list", func() bool { return find().State == "connected" })

	if out := node.command("ban", "add", id, "--for", "2h", "--reason", "we know you"); !strings.Contains(out, id+" is banned until ") {
		t.Errorf("ban add prints %q", out)
	}
	node.await("the manual ban", func() bool { return find().State == "banned" })
	if bad.connects(node.Addr()) {
		t.Error("after a manual ban the peer connected")
	}
	if out := node.command("ban", "list"); !strings.Contains(out, "manual: we know you") || !strings.Contains(out, "  in ") {
		t.Errorf("ban list shows\n%s", out)
	}
	node.Stop()
}

// badPeer is a program that runs a peer with valid headers. When the peer is asked for blocks,
// it hangs, or it answers every request with garbage. The program prints its address.
func badPeer() {
	manner := flag.String("manner", "", "hang or garbage")
	listen := flag.String("listen", "", "`multiaddr`")
	headers := flag.String("headers", "", "`file` of header lines from genesis on")
	flag.Parse()
	raw, err := os.ReadFile(*headers)
	if err != nil {
		exit(err)
	}
	b := &bad{manner: *manner, headers: bytes.Split(bytes.TrimSpace(raw), []byte("\n")), work: new(big.Int)}
	if err := b.index(); err != nil {
		exit(err)
	}
	h, err := libp2p.New(libp2p.ListenAddrStrings(*listen), libp2p.DisableMetrics(), libp2p.DisableRelay())
	if err != nil {
		exit(err)
	}
	h.SetStreamHandler("/lp2p/status/1", b.status)
	h.SetStreamHandler("/lp2p/sync/1", b.sync)
	fmt.Printf("%s/p2p/%s\n", h.Addrs()[0], h.ID())
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	<-ctx.Done()
	_ = h.Close()
}

func exit(err error) {
	fmt.Fprintln(os.Stderr, err)
	os.Exit(1)
}

// bad is the state of a bad peer. It does not change after index.
type bad struct {
	manner  string
	headers [][]byte
	hashes  []string
	work    *big.Int
}

func (b *bad) index() error {
	for _, raw := range b.headers {
		var h struct {
			Hash       string `json:"hash"`
			Difficulty uint64 `json:"difficulty"`
		}
		if err := json.Unmarshal(raw, &h); err != nil {
			return err
		}
		b.hashes = append(b.hashes, h.Hash)
		b.work.Add(b.work, new(big.Int).SetUint64(h.Difficulty))
	}
	if b.manner == "garbage" {
		b.work.Add(b.work, big.NewInt(1)) // with the most work it is asked first
	}
	return nil
}

func (b *bad) status(st network.Stream) {
	defer st.Close()
	_, _ = st.Write(append(canon(object{
		"agent": b.manner, "genesis": b.hashes[0], "height": len(b.hashes) - 1, "time": time.Now().UnixMilli(),
		"tip": b.hashes[len(b.hashes)-1], "work": b.work.String(),
	}), '\n'))
	_ = st.CloseWrite()
	_, _ = bufio.NewReader(st).ReadBytes('\n')
}

func (b *bad) sync(st network.Stream) {
	defer st.Close()
	line, err := bufio.NewReader(st).ReadBytes('\n')
	var request struct {
		Type    string   `json:"type"`
		Limit   int      `json:"limit"`
		Locator []string `json:"locator"`
	}
	switch {
	case err != nil || json.Unmarshal(line, &request) != nil:
	case b.manner == "garbage":
		b.spew(st)
	case request.Type == "headers":
		from := 0
		for _, hash := range request.Locator {
			if from = slices.Index(b.hashes, hash); from >= 0 {
				break
			}
		}
		rest := b.headers[max(from, 0)+1:]
		_, _ = st.Write(append(bytes.Join(rest[:min(request.Limit, len(rest))], []byte("\n")), '\n'))
	default:
		select {} // never answers
	}
}

// spew writes garbage without end.
func (b *bad) spew(st network.Stream) {
	for size := 1; ; size = size*2%100_000 + 1 {
		junk := make([]byte, size)
		_, _ = rand.Read(junk)
		if _, err := fmt.Fprintf(st, "{\"data\":%q,\"hash\":\"%s\"}\n", hex.EncodeToString(junk), b.hashes[0]); err != nil {
			return
		}
	}
}

// slowWire is a program that relays connections slowly.
func slowWire() {
	listen := flag.String("listen", "", "`host:port`")
	target := flag.String("target", "", "`host:port`")
	delay := flag.Duration("delay", 0, "each way")
	flag.Parse()
	ln, err := net.Listen("tcp", *listen)
	if err != nil {
		exit(err)
	}
	fmt.Println(strings.Replace("/ip4/"+ln.Addr().String(), ":", "/tcp/", 1))
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	context.AfterFunc(ctx, func() { _ = ln.Close() })
	slowness{delay: *delay}.relay(ln, *target)
	if ctx.Err() == nil {
		exit(errors.New("the listener failed"))
	}
	os.Exit(0)
}
