package system_test

import (
	"bufio"
	"bytes"
	"context"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p"
	pubsub "github.com/libp2p/go-libp2p-pubsub"
	pubsubpb "github.com/libp2p/go-libp2p-pubsub/pb"
	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
)

// protocolPeer is a libp2p host with the second implementation of the protocol.
type protocolPeer struct {
	t     testing.TB
	host  host.Host
	node  peer.ID
	ps    *pubsub.PubSub
	tops  *pubsub.Topic
	sub   *pubsub.Subscription
	joins *pubsub.TopicEventHandler
	r     *replica
	parts sync.Map       // transactions of the blocks that were published, by the block's hash
	txs   network.Stream // to the node, for transactions
}

func newProtocolPeer(t testing.TB, r *replica, addr string) *protocolPeer {
	t.Helper()
	key, _, err := crypto.GenerateEd25519Key(nil)
	if err != nil {
		t.Fatal(err)
	}
	h, err := libp2p.New(libp2p.Identity(key), libp2p.NoListenAddrs, libp2p.DisableMetrics())
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	t.Cleanup(func() { cancel(); _ = h.Close() })
	s := &protocolPeer{t: t, host: h, r: r}
	h.SetStreamHandler("/lp2p/status/1", func(st network.Stream) {
		defer st.Close()
		_, _ = st.Write(s.statusLine())
		_ = st.CloseWrite()
		_, _ = bufio.NewReader(st).ReadBytes('\n')
	})
	h.SetStreamHandler("/lp2p/sync/1", s.sendParts)
	s.ps, err = pubsub.NewGossipSub(ctx, h,
		pubsub.WithMessageSignaturePolicy(pubsub.StrictNoSign), pubsub.WithNoAuthor(),
		pubsub.WithFloodPublish(true), // the mesh forms only after a second
		pubsub.WithMaxMessageSize(int(number(r.params, "max_block_bytes"))+65536),
		pubsub.WithMessageIdFn(func(m *pubsubpb.Message) string { return string(sum([]byte(m.GetTopic()), m.Data)) }))
	if err != nil {
		t.Fatal(err)
	}
	if s.tops, err = s.ps.Join("blocks"); err != nil {
		t.Fatal(err)
	}
	if s.joins, err = s.tops.EventHandler(); err != nil {
		t.Fatal(err)
	}
	if s.sub, err = s.tops.Subscribe(pubsub.WithBufferSize(4096)); err != nil {
		t.Fatal(err)
	}
	info, err := peer.AddrInfoFromString(addr)
	if err != nil {
		t.Fatal(err)
	}
	s.node = info.ID
	if err := h.Connect(ctx, *info); err != nil {
		t.Fatal(err)
	}
	s.handshake()
	return s
}

func (s *protocolPeer) statusLine() []byte {
	tip := s.r.blocks[0] // a new peer has only genesis
	line := object{
		"agent": "protocol-peer", "genesis": s.r.genesis, "height": 0, "time": time.Now().UnixMilli(),
		"tip": tip["hash"], "work": fmt.Sprint(tip["difficulty"]),
	}
	if _, ok := s.r.params["validators"]; ok {
		line["final"] = object{"hash": s.r.genesis, "height": 0, "seq": 0}
	}
	return append(canon(line), '\n')
}

// ask opens a stream, writes a line and returns the lines of the response.
func (s *protocolPeer) ask(protocol string, line []byte) [][]byte {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	st, err := s.host.NewStream(ctx, s.node, protocolID(protocol))
	if err != nil {
		s.t.Fatalf("open %s: %v", protocol, err)
	}
	defer st.Close()
	_ = st.SetDeadline(time.Now().Add(10 * time.Second))
	if _, err := st.Write(line); err != nil {
		s.t.Fatalf("write %s: %v", protocol, err)
	}
	_ = st.CloseWrite()
	var lines [][]byte
	in := bufio.NewReaderSize(st, 1<<20)
	for {
		l, err := in.ReadBytes('\n')
		if err != nil {
			return lines
		}
		lines = append(lines, bytes.TrimSuffix(l, []byte{'\n'}))
	}
}

func (s *protocolPeer) handshake() object {
	s.t.Helper()
	lines := s.ask("/lp2p/status/1", s.statusLine())
	if len(lines) != 1 {
		s.t.Fatalf("status: want one line, got %q", lines)
	}
	o := parse(s.t, lines[0])
	if own := parse(s.t, bytes.TrimSpace(s.statusLine())); o["genesis"] != s.r.genesis || len(o) != len(own) {
		s.t.Fatalf("status of another chain or form: %s", lines[0])
	}
	return o
}

// follow fetches headers and then bodies, and verifies them, until the replica has the node's
// chain.
func (s *protocolPeer) follow() {
	s.t.Helper()
	for {
		locator := []any{s.r.tip()["hash"], s.r.genesis}
		headers := s.ask("/lp2p/sync/1", append(canon(object{"limit": 2000, "locator": locator, "type": "headers"}), '\n'))
		if len(headers) == 0 {
			return
		}
		var hashes []any
		for _, raw := range headers[:min(128, len(headers))] {
			hashes = append(hashes, parse(s.t, raw)["hash"])
		}
		bodies := s.ask("/lp2p/sync/1", append(canon(object{"hashes": hashes, "type": "blocks"}), '\n'))
		if len(bodies) != len(hashes) {
			s.t.Fatalf("want %d blocks, got %d", len(hashes), len(bodies))
		}
		for i, raw := range bodies {
			if !strings.Contains(string(raw), hashes[i].(string)) {
				s.t.Fatalf("block %d of the response was not requested", i)
			}
			s.r.add(raw)
		}
	}
}

// nextBlock returns the next block on the topic.
func (s *protocolPeer) nextBlock(ctx context.Context) ([]byte, error) {
	m, err := s.sub.Next(ctx)
	if err != nil {
		return nil, err
	}
	if m.GetFrom() != "" || m.GetSeqno() != nil || m.GetSignature() != nil {
		s.t.Errorf("want a message without author, sequence number and signature")
	}
	return m.Data, nil
}

// publishWhole publishes a whole block once the node is on the topic.
func (s *protocolPeer) publishWhole(raw []byte) {
	s.t.Helper()
	s.send(s.tops, s.joins, raw)
}

// publish is publishWhole for the compact form.
func (s *protocolPeer) publish(raw []byte) {
	s.t.Helper()
	message, hash, txs := compact(raw)
	s.parts.Store(hash, txs)
	s.send(s.tops, s.joins, message)
}

// compact returns the message that stands for a block on the topic (§8), with the block's hash
// and transactions. Bytes that are no block stay as they are.
func compact(raw []byte) (message []byte, hash string, txs []json.RawMessage) {
	var o struct {
		Hash         string
		Transactions []json.RawMessage
	}
	from, to := bytes.Index(raw, []byte(`,"transactions":`)), bytes.LastIndex(raw, []byte(`,"tx_count":`))
	root := bytes.LastIndex(raw, []byte(`,"tx_root":`))
	if json.Unmarshal(raw, &o) != nil || o.Transactions == nil || from < 0 || to < from || root < to {
		return raw, "", nil
	}
	block, _ := hex.DecodeString(o.Hash)
	var ids strings.Builder
	for _, tx := range o.Transactions {
		ids.WriteString(hex.EncodeToString(sum(block, sum(tx))[:6]))
	}
	return slices.Concat(raw[:from], raw[to:root], []byte(`,"tx_ids":"`+ids.String()+`"`), raw[root:]), o.Hash, o.Transactions
}

// sendParts answers a request for transactions of a published block, and no other one.
func (s *protocolPeer) sendParts(st network.Stream) {
	defer st.Close()
	var request struct{ Block, Missing, Type string }
	line, err := bufio.NewReader(st).ReadBytes('\n')
	if err != nil || json.Unmarshal(line, &request) != nil || request.Type != "parts" {
		return
	}
	missing, _ := hex.DecodeString(request.Missing)
	txs, _ := s.parts.Load(request.Block)
	list, _ := txs.([]json.RawMessage)
	for i, tx := range list {
		if missing[i/8]>>(i%8)&1 == 1 {
			_, _ = st.Write(append(slices.Clone(tx), '\n'))
		}
	}
}

// joinTopic returns a function like publish for another topic.
func (s *protocolPeer) joinTopic(name string) (publish func(raw []byte)) {
	s.t.Helper()
	topic, err := s.ps.Join(name)
	if err != nil {
		s.t.Fatal(err)
	}
	joins, err := topic.EventHandler()
	if err != nil {
		s.t.Fatal(err)
	}
	return func(raw []byte) { s.send(topic, joins, raw) }
}

// publishTransaction sends a transaction, or other bytes, to the node.
func (s *protocolPeer) publishTransaction(raw []byte) error {
	if s.txs == nil {
		st, err := s.host.NewStream(context.Background(), s.node, "/lp2p/transactions/1")
		if err != nil {
			return err
		}
		go func() { _, _ = io.Copy(io.Discard, st) }()
		s.txs = st
	}
	_, err := s.txs.Write(append(slices.Clone(raw), '\n'))
	return err
}

// send publishes once the node is on the topic.
func (s *protocolPeer) send(topic *pubsub.Topic, joins *pubsub.TopicEventHandler, raw []byte) {
	s.t.Helper()
	s.awaitNode(topic, joins)
	if err := topic.Publish(context.Background(), raw); err != nil {
		s.t.Fatalf("publish: %v", err)
	}
}

// awaitNode waits until the node is on the topic. It reconnects if the identify exchange came
// first, because then the node does not know that this peer speaks pubsub.
func (s *protocolPeer) awaitNode(topic *pubsub.Topic, joins *pubsub.TopicEventHandler) {
	s.t.Helper()
	for tries := 0; len(topic.ListPeers()) == 0; {
		ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
		_, err := joins.NextPeerEvent(ctx)
		cancel()
		if err == nil {
			continue
		}
		if tries++; tries == 4 {
			s.t.Fatalf("the node did not join the topic: %v", err)
		}
		s.reconnect()
	}
}

func (s *protocolPeer) reconnect() {
	s.t.Helper()
	at := s.host.Peerstore().PeerInfo(s.node)
	if err := s.host.Network().ClosePeer(s.node); err != nil {
		s.t.Fatal(err)
	}
	if err := s.host.Connect(context.Background(), at); err != nil {
		s.t.Fatal(err)
	}
	s.handshake()
}
