package bootstrap

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/lp2pnode/lp2pnode/internal/testenv"
)

func someIDs(t *testing.T, n int) []peer.ID {
	t.Helper()
	ids := make([]peer.ID, n)
	for i := range ids {
		ids[i] = randomPeerID()
	}
	return ids
}

func someAddrs(n int) []ma.Multiaddr {
	addrs := make([]ma.Multiaddr, n)
	for i := range addrs {
		addrs[i] = ma.StringCast(fmt.Sprintf("/ip4/10.0.%d.%d/tcp/9470", i/256, i%256))
	}
	return addrs
}

func addrs(texts ...string) []ma.Multiaddr {
	var all []ma.Multiaddr
	for _, text := range texts {
		all = append(all, ma.StringCast(text))
	}
	return all
}

func writeFile(t *testing.T, disk vfs.FS, path, text string) {
	t.Helper()
	f, err := disk.Create(path, vfs.WriteCategoryUnspecified)
	if err == nil {
		_, err = io.WriteString(f, text)
		err = errors.Join(err, f.Close())
	}
	if err != nil {
		t.Fatal(err)
	}
}

func contentOf(t *testing.T, disk vfs.FS, path string) string {
	t.Helper()
	data, err := readFile(disk, path)
	if err != nil {
		t.Fatal(err)
	}
	return string(data)
}

func newBook() *peerBook { return openBook(nil, "", nil) }

func TestPeerBookIsRestored(t *testing.T) {
	disk, ids, now := vfs.NewMem(), someIDs(t, 4), time.Unix(1_793_491_200, 0)
	b := openBook(disk, "peers.json", (&logBuffer{}).logger())
	b.recordHandshake(peerInfo{id: ids[0], addrs: someAddrs(2)}, now)
	b.recordHandshake(peerInfo{id: ids[1], addrs: someAddrs(1), subnet: "203.0.0.0/16", dialled: true}, now.Add(time.Hour))
	b.recordAnnouncement(peer.AddrInfo{ID: ids[2], Addrs: someAddrs(1)}, now)
	b.add(ids[3], true).configured = true
	b.updateAnchors(ids[1:2], bansNobody, now)
	b.save(now)
	log := &logBuffer{}
	again := openBook(disk, "peers.json", log.logger())
	if len(again.peers) != 2 || log.String() != "" {
		t.Fatalf("want two peers and no warning, got %v; %s", again.peers, log)
	}
	first, second := again.peers[ids[0]], again.peers[ids[1]]
	if len(first.Addrs) != 2 || !first.Addrs[1].Equal(someAddrs(2)[1]) || first.anchor || first.Dialled {
		t.Errorf("got the first peer as %+v", first)
	}
	if !second.Seen.Equal(now.Add(time.Hour)) || !second.Dialled || second.Subnet != "203.0.0.0/16" || !second.anchor || !second.handshaked {
		t.Errorf("got the second peer as %+v", second)
	}
}

func TestFullPeerBookForgetsLeastRecentlySeenPeer(t *testing.T) {
	b, now, ids := newBook(), time.Unix(1_793_491_200, 0), someIDs(t, maxHandshaked+10)
	for i, id := range ids {
		b.recordHandshake(peerInfo{id: id, addrs: someAddrs(maxPeerAddrs)}, now.Add(time.Duration(i)*time.Second))
	}
	if len(b.peers) != maxHandshaked || b.peers[ids[9]] != nil || b.peers[ids[10]] == nil {
		t.Errorf("got %d peers, want %d without the first ten", len(b.peers), maxHandshaked)
	}
	data, err := b.encode()
	if err != nil {
		t.Fatal(err)
	}
	if again := newBook(); again.decode(data) != nil || len(again.peers) != maxHandshaked {
		t.Error("want a full book to be readable")
	}
}

func TestDamagedPeerBookIsKeptWithWarning(t *testing.T) {
	const seen = `"seen":"2026-11-01T00:00:00Z"`
	good := `{"version":1,"peers":[{"id":"` + someID + `","addresses":["/ip4/10.0.0.1/tcp/1"],` + seen + `}],"anchors":[]}`
	for name, text := range map[string]string{
		"empty":          "",
		"torn":           good[:40],
		"zeroes":         string(make([]byte, 4096)),
		"more after it":  good + "{}",
		"unknown field":  strings.Replace(good, `"seen"`, `"scene"`, 1),
		"field twice":    strings.Replace(good, seen, seen+","+seen, 1),
		"other version":  strings.Replace(good, `"version":1`, `"version":3`, 1),
		"many anchors":   strings.Replace(good, `"anchors":[`, `"anchors":["`+someID+`","`+someID+`","`+someID+`"`, 1),
		"long subnet":    strings.Replace(good, seen, seen+`,"subnet":"`+strings.Repeat("x", 300)+`"`, 1),
		"not a peer id":  strings.Replace(good, someID, "nobody", 1),
		"not an address": strings.Replace(good, "/ip4/10.0.0.1", "/ip4/10.0.0.999", 1),
		"long address":   strings.Replace(good, "/ip4/10.0.0.1", "/dns4/"+strings.Repeat("x", 300), 1),
		"no address":     strings.Replace(good, `"/ip4/10.0.0.1/tcp/1"`, "", 1),
		"null":           strings.Replace(good, `"/ip4/10.0.0.1/tcp/1"`, "null", 1),
		"many addresses": strings.Replace(good, `"/ip4/10.0.0.1/tcp/1"`, strings.Repeat(`"/ip4/10.0.0.1/tcp/1",`, 16)+`"/ip4/10.0.0.1/tcp/1"`, 1),
		"peer twice":     strings.Replace(good, `"peers":[`, `"peers":[{"id":"`+someID+`","addresses":["/ip4/10.0.0.1/tcp/1"],`+seen+`},`, 1),
		"too large":      good + strings.Repeat(" ", maxBookSize),
	} {
		t.Run(name, func(t *testing.T) {
			disk, log := vfs.NewMem(), &logBuffer{}
			writeFile(t, disk, "peers.json", text)
			b := openBook(disk, "peers.json", log.logger())
			if len(b.peers)+len(b.anchors) != 0 {
				t.Fatal("want no peer from a damaged book")
			}
			if !log.has("WARN", "damaged", "peers.json.damaged") {
				t.Fatalf("want a warning, got %s", log)
			}
			if got := contentOf(t, disk, "peers.json.damaged"); got != text[:min(len(text), maxBookSize+1)] {
				t.Fatalf("got %d of %d bytes in peers.json.damaged", len(got), len(text))
			}
		})
	}
	if err := newBook().decode([]byte(good)); err != nil {
		t.Fatalf("undamaged book: %v", err)
	}
}

// TestPeerBookThatIsAPipeIsNotOpened matters because opening a pipe blocks until another
// process writes to it.
func TestPeerBookThatIsAPipeIsNotOpened(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("it needs the named pipes of Unix")
	}
	path, log := filepath.Join(t.TempDir(), "peers.json"), &logBuffer{}
	if out, err := exec.Command("mkfifo", path).CombinedOutput(); err != nil {
		t.Skipf("no named pipe: %v %s", err, out)
	}
	if b := openBook(vfs.Default, path, log.logger()); len(b.peers) != 0 || !log.has("WARN", "cannot read", "not a regular file") {
		t.Errorf("want a warning, got %s", log)
	}
}

// TestPeerBookIsSavedAtomically fails each operation of a save in turn. The file then has
// either the old or the new content.
func TestPeerBookIsSavedAtomically(t *testing.T) {
	ids, now := someIDs(t, 2), time.Unix(1_793_491_200, 0)
	for n := 0; ; n++ {
		disk, log := vfs.NewMem(), &logBuffer{}
		b := openBook(disk, "peers.json", log.logger())
		b.recordHandshake(peerInfo{id: ids[0], addrs: someAddrs(1)}, now)
		b.save(now)
		b.recordHandshake(peerInfo{id: ids[1], addrs: someAddrs(1)}, now)
		b.fs = errorfs.Wrap(disk, errorfs.OnIndex(int32(n)))
		err := b.write()
		again := openBook(disk, "peers.json", log.logger())
		if len(again.peers) == 0 || log.String() != "" {
			t.Fatalf("operation %d failed: want the old or the new book, got %d peers, %s", n, len(again.peers), log)
		}
		if err == nil {
			if len(again.peers) != 2 {
				t.Fatalf("got %d peers after a successful save, want 2", len(again.peers))
			}
			return
		}
	}
}

func TestFailedSaveOfPeerBookIsReportedOnce(t *testing.T) {
	log, now := &logBuffer{}, time.Unix(1_793_491_200, 0)
	b := openBook(errorfs.Wrap(vfs.NewMem(), errorfs.ErrInjected.If(errorfs.Writes)), "peers.json", log.logger())
	for i, id := range someIDs(t, 5) {
		at := now.Add(time.Duration(i) * saveRetry)
		b.recordHandshake(peerInfo{id: id, addrs: someAddrs(1)}, at)
		b.saveIfDue(at)
	}
	if n := strings.Count(log.String(), "cannot save the peer book"); n != 1 || !b.changed {
		t.Errorf("got %d reports and changed %t, want 1 and true", n, b.changed)
	}
}

func TestStopDoesNotRepeatASaveThatHasJustFailed(t *testing.T) {
	disk, now := vfs.NewMem(), time.Unix(1_793_491_200, 0)
	b := openBook(errorfs.Wrap(disk, errorfs.ErrInjected.If(errorfs.Writes)), "peers.json", (&logBuffer{}).logger())
	b.recordHandshake(peerInfo{id: someIDs(t, 1)[0], addrs: someAddrs(1)}, now)
	b.saveIfDue(now)
	b.fs = disk
	for _, later := range []time.Duration{3 * time.Second, saveRetry} {
		b.saveAtStop(now.Add(later))
		if _, err := disk.Stat("peers.json"); (err == nil) != (later == saveRetry) {
			t.Errorf("a stop after %v: %v", later, err)
		}
	}
}

const legacyBook = `{"version":2,"peers":[{"id":"` + someID + `","addresses":["/ip4/203.0.113.1/tcp/1","/ip6/fe80::1/tcp/1"],
"seen":1793491200,"group":"203.0.0.0/16","tried":true}],"anchors":["` + someID + `"],
"entries":[{"entry":"/dns4/ledger.example.org/tcp/9470","ids":["` + someID + `"]}]}`

func TestPeerBookOfFirstReleaseIsRead(t *testing.T) {
	b := newBook()
	if err := b.decode([]byte(legacyBook)); err != nil {
		t.Fatal(err)
	}
	const want = `{"version":1,"peers":[{"id":"` + someID + `","addresses":["/ip4/203.0.113.1/tcp/1","/dns4/ledger.example.org/tcp/9470"],` +
		`"seen":"2026-11-01T00:00:00Z","subnet":"203.0.0.0/16","dialled":true}],"anchors":["` + someID + `"]}`
	if got, err := b.encode(); err != nil || strings.Join(strings.Fields(string(got)), "") != want {
		t.Errorf("got %s, %v, want %s", got, err, want)
	}
}

func FuzzDecodeBook(f *testing.F) {
	f.Add([]byte(legacyBook))
	f.Add([]byte(`{"version":1,"peers":[{"id":"` + someID + `","addresses":["/ip4/10.0.0.1/tcp/1"],"seen":"2026-11-01T00:00:00Z"}],"anchors":["` + someID + `"]}`))
	f.Add([]byte(`{"version":1}`))
	f.Fuzz(func(t *testing.T, data []byte) {
		b := newBook()
		if b.decode(data) != nil {
			return
		}
		once, err := b.encode()
		if err != nil {
			t.Fatal(err)
		}
		again := newBook()
		if err := again.decode(once); err != nil || len(again.peers) != len(b.peers) || len(again.anchors) != len(b.anchors) {
			t.Fatalf("encoded and decoded again: %v\n%s", err, once)
		}
	})
}

// TestEphemeralPeerIsNotRemembered matters because the key of an ephemeral peer is gone once
// it has stopped. A node that remembered it would wait for it in vain.
func TestEphemeralPeerIsNotRemembered(t *testing.T) {
	disk := vfs.NewMem()
	a, persistent, ephemeral := newHost(t, newKey(t), "0"), newHost(t, newKey(t), "0"), newHost(t, newKey(t), "0")
	f := start(t, a, Config{FS: disk, Path: "peers.json", Network: testNetwork{host: a, ephemeral: ephemeral.ID()}})
	for _, h := range []host.Host{ephemeral, persistent} {
		if err := a.Connect(t.Context(), peer.AddrInfo{ID: h.ID(), Addrs: h.Addrs()}); err != nil {
			t.Fatal(err)
		}
	}
	testenv.Await(t, "a remembered peer", f.HasPeers)
	f.stop()
	b := openBook(disk, "peers.json", (&logBuffer{}).logger())
	if b.peers[persistent.ID()] == nil || b.peers[ephemeral.ID()] != nil {
		t.Errorf("want only %s, got %v", persistent.ID(), slices.Collect(maps.Keys(b.peers)))
	}
}

// leavingNetwork loses a peer just as it is asked whether that peer is ephemeral, and so denies it.
type leavingNetwork struct{ testNetwork }

func (n leavingNetwork) Ephemeral(id peer.ID) bool {
	_ = n.host.Network().ClosePeer(id)
	return false
}

func TestPeerThatLeavesDuringAPollIsNotTakenForALastingOne(t *testing.T) {
	a, leaving := newHost(t, newKey(t), "0"), newHost(t, newKey(t), "0")
	c, err := New(a, Config{FS: vfs.NewMem(), Path: "peers.json", Network: leavingNetwork{testNetwork{host: a}}})
	if err != nil {
		t.Fatal(err)
	}
	if err := a.Connect(t.Context(), peer.AddrInfo{ID: leaving.ID(), Addrs: leaving.Addrs()}); err != nil {
		t.Fatal(err)
	}
	c.poll(time.Now())
	if c.connected(leaving.ID()) || c.book.hasHandshaked() {
		t.Error("want a peer that has left, and is not remembered")
	}
}

// TestPeerWithoutAddressDoesNotDamagePeerBook covers a bootstrap node that comes back with a new
// key. Its old identity loses its only address.
func TestPeerWithoutAddressDoesNotDamagePeerBook(t *testing.T) {
	h, disk, ids, now := newHost(t, newKey(t), "0"), vfs.NewMem(), someIDs(t, 2), time.Now()
	c, err := New(h, Config{FS: disk, Path: "peers.json", Network: testNetwork{host: h}})
	if err != nil {
		t.Fatal(err)
	}
	old := c.book.recordHandshake(peerInfo{id: ids[0], addrs: someAddrs(1)}, now)
	old.configured = true
	c.replacePeer(old, peer.AddrInfo{ID: ids[1], Addrs: someAddrs(1)}, now)
	c.book.recordHandshake(peerInfo{id: ids[1], addrs: someAddrs(1)}, now)
	c.book.save(now)
	log := &logBuffer{}
	if b := openBook(disk, "peers.json", log.logger()); b.peers[ids[1]] == nil {
		t.Errorf("want the new peer remembered, got %s", log)
	}
}
