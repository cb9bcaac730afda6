package node_test

import (
	"bytes"
	"crypto"
	"crypto/ed25519"
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/p2p/protocol/circuitv2/client"
	"github.com/libp2p/go-libp2p/p2p/protocol/circuitv2/relay"
	"github.com/multiformats/go-multiaddr"

	"github.com/lp2pnode/lp2pnode/internal/nodekey"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
	"github.com/lp2pnode/lp2pnode/p2p"
)

func signerOf(n byte) ed25519.PrivateKey {
	return ed25519.NewKeyFromSeed(bytes.Repeat([]byte{n}, ed25519.SeedSize))
}

type absentSigner struct{ crypto.Signer }

func (absentSigner) Sign(io.Reader, []byte, crypto.SignerOpts) ([]byte, error) {
	return nil, errors.New("it is unplugged")
}

func TestKeyMovesToASignerAndIsNeverReplaced(t *testing.T) {
	t.Setenv("SSH_AUTH_SOCK", "")
	cfg := nodetest.Config()
	cfg.FS, cfg.DataDir = vfs.NewMem(), "/data"
	keyFile := func() []byte {
		f, err := cfg.FS.Open("/data/node.key")
		if err != nil {
			return nil
		}
		defer f.Close()
		text, _ := io.ReadAll(f) // from memory
		return text
	}
	refuses := func(signer crypto.Signer, want string) {
		t.Helper()
		before := keyFile()
		cfg.NodeSigner = signer
		if _, err := node.Open(cfg); err == nil || !strings.Contains(err.Error(), want) || !bytes.Equal(keyFile(), before) {
			t.Fatalf("want the error %q and the same node.key, got %v", want, err)
		}
	}
	address, err := node.Address(cfg)
	key, errKey := nodekey.Decode(keyFile(), nil)
	if err := errors.Join(err, errKey); err != nil {
		t.Fatal(err)
	}
	refuses(signerOf(2), "the signer has another key")
	refuses(key.Signer(), "still has the private key")
	if err := cfg.FS.Remove("/data/node.key"); err != nil {
		t.Fatal(err)
	}
	refuses(signerOf(2), "belongs to the node "+string(address))
	refuses(absentSigner{key.Signer()}, "it is unplugged")

	cfg.NodeSigner = key.Signer()
	n := nodetest.Start(t, cfg)
	if n.ID() != string(address) || !nodekey.IsExternal(keyFile()) {
		t.Errorf("want the node %s with an external key, got %s and %q", address, n.ID(), keyFile())
	}
	n.Stop()
	refuses(signerOf(2), "the signer has another key")
	refuses(absentSigner{key.Signer()}, "it is unplugged")
	refuses(nil, "ssh-agent")
}

// newKeyDirectory returns the configuration of a data directory that names the key of a signer.
func newKeyDirectory(t *testing.T, signer crypto.Signer) node.Config {
	cfg := nodetest.Config()
	cfg.FS, cfg.DataDir, cfg.NodeSigner = vfs.NewMem(), "/data", signer
	if _, err := node.Address(cfg); err != nil {
		t.Fatal(err)
	}
	return cfg
}

func TestSignerGetsItsDirectoryBackAfterAStartWithoutIt(t *testing.T) {
	cfg := newKeyDirectory(t, nil)
	key := readNodeKey(t, cfg)
	removeKey := func() {
		if err := cfg.FS.Remove("/data/node.key"); err != nil {
			t.Fatal(err)
		}
	}
	removeKey()
	if _, err := node.Address(cfg); err != nil { // the operator has forgotten to name the signer
		t.Fatal(err)
	}
	cfg.NodeSigner = key.Signer()
	if _, err := node.Address(cfg); err == nil || !strings.Contains(err.Error(), "remove the file") {
		t.Errorf("want the way back to the former key, got %v", err)
	}
	removeKey()
	if address, err := node.Address(cfg); err != nil || address != key.Address() {
		t.Errorf("want %s again, got %s, %v", key.Address(), address, err)
	}
}

// The secret tags backups, and a restored validator votes at once only if it recognises its tag.
func TestSignerHasTheSameSecretInEachDirectory(t *testing.T) {
	secretOf := func(n byte) []byte { return readNodeKey(t, newKeyDirectory(t, signerOf(n))).Secret() }
	if first := secretOf(1); !bytes.Equal(first, secretOf(1)) || bytes.Equal(first, secretOf(2)) {
		t.Error("want one secret for each signer")
	}
}

func readNodeKey(t *testing.T, cfg node.Config) *nodekey.Key {
	f, err := cfg.FS.Open("/data/node.key")
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	text, _ := io.ReadAll(f) // from memory
	key, err := nodekey.Decode(text, nil)
	if err != nil {
		t.Fatal(err)
	}
	return key
}

func TestNodesWithSignersConnectOverEachTransport(t *testing.T) {
	for name, listen := range map[string]string{"TCP": "tcp/0", "QUIC": "udp/0/quic-v1", "WebSocket": "tcp/0/ws"} {
		t.Run(name, func(t *testing.T) {
			cfg := nodetest.Config()
			cfg.Listen, cfg.NodeSigner, cfg.Reach = []string{"/ip4/127.0.0.1/" + listen}, signerOf(1), false
			first := nodetest.Start(t, cfg)
			cfg.NodeSigner, cfg.Bootstrap = signerOf(2), first.Addrs()
			nodetest.AwaitPeers(t, 1, first, nodetest.Start(t, cfg))
		})
	}
}

func TestExternalKeysRelayAndConnectThroughARelay(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	newHost := func(n byte) host.Host {
		key, err := nodekey.New(signerOf(n))
		check(err)
		h, err := p2p.NewHost(p2p.HostConfig{Key: key.Libp2p(), Options: []libp2p.Option{libp2p.EnableRelay()}})
		check(err)
		t.Cleanup(func() { _ = h.Close() })
		check(h.Network().Listen(multiaddr.StringCast("/ip4/127.0.0.1/tcp/0")))
		return h
	}
	middle, hidden, caller := newHost(1), newHost(2), newHost(3)
	service, err := relay.New(middle)
	check(err)
	defer service.Close()
	at := peer.AddrInfo{ID: middle.ID(), Addrs: middle.Addrs()}
	reservation, err := client.Reserve(t.Context(), hidden, at)
	check(err)
	if reservation.Voucher == nil {
		t.Error("the relay has signed no voucher")
	}
	circuit := multiaddr.StringCast(at.Addrs[0].String() + "/p2p/" + at.ID.String() + "/p2p-circuit")
	check(caller.Connect(network.WithAllowLimitedConn(t.Context(), "test"), peer.AddrInfo{ID: hidden.ID(), Addrs: []multiaddr.Multiaddr{circuit}}))
}
