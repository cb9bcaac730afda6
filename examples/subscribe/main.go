// Subscribe prints the new blocks of a network, one JSON block a line. It uses only libp2p.
//
//	go run ./examples/subscribe /ip4/127.0.0.1/tcp/9470/p2p/12D3KooW… [NODE-KEY-FILE]
//
// `lp2pnode status` shows the address. The program trusts that node and checks nothing.
// A network that admits only members needs the file node.key of a member that is not running.
package main

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/libp2p/go-libp2p"
	pubsub "github.com/libp2p/go-libp2p-pubsub"
	pb "github.com/libp2p/go-libp2p-pubsub/pb"
	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
)

func main() {
	fmt.Fprintln(os.Stderr, "subscribe:", run(os.Args[1:]))
	os.Exit(1)
}

func run(args []string) error {
	switch len(args) {
	case 1:
		return subscribe(context.Background(), args[0], os.Stdout)
	case 2:
		key, err := readKey(args[1])
		if err != nil {
			return fmt.Errorf("want the file node.key of a data directory, got %s: %w", args[1], err)
		}
		return subscribe(context.Background(), args[0], os.Stdout, libp2p.Identity(key))
	}
	return errors.New("give the address of one node, as `lp2pnode status` shows it, and optionally a member's node.key")
}

func readKey(path string) (crypto.PrivKey, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	raw, err := crypto.ConfigDecodeKey(string(text))
	if err != nil {
		return nil, err
	}
	return crypto.UnmarshalPrivateKey(raw)
}

// subscribe prints blocks until the connection ends.
func subscribe(ctx context.Context, address string, out io.Writer, options ...libp2p.Option) error {
	node, err := peer.AddrInfoFromString(address)
	if err != nil {
		return fmt.Errorf("%q is not the address of a node with its /p2p/ part: see `lp2pnode status`", address)
	}
	host, err := libp2p.New(append(options, libp2p.NoListenAddrs)...)
	if err != nil {
		return err
	}
	defer host.Close()
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	host.SetStreamHandler("/lp2p/status/1", answerStatus)
	host.Network().Notify(&network.NotifyBundle{DisconnectedF: func(network.Network, network.Conn) {
		stop(errors.New("the node closed the connection: it has stopped, or admits only members"))
	}})

	gossip, err := pubsub.NewGossipSub(ctx, host,
		pubsub.WithMessageSignaturePolicy(pubsub.StrictNoSign), pubsub.WithNoAuthor(),
		pubsub.WithMaxMessageSize(9<<20), // enough for the blocks of every chain
		pubsub.WithMessageIdFn(func(m *pb.Message) string {
			id := sha256.Sum256(append([]byte(m.GetTopic()), m.Data...))
			return string(id[:])
		}))
	if err != nil {
		return err
	}
	topic, err := gossip.Join("blocks")
	if err != nil {
		return err
	}
	blocks, err := topic.Subscribe(pubsub.WithBufferSize(256)) // The library silently drops what does not fit, by default after 32 blocks.
	if err != nil {
		return err
	}
	if err := host.Connect(ctx, *node); err != nil {
		return err
	}
	for {
		message, err := blocks.Next(ctx)
		if err != nil {
			return context.Cause(ctx)
		}
		if _, err := fmt.Fprintf(out, "%s\n", message.Data); err != nil {
			return err
		}
	}
}

// answerStatus claims the node's own chain, without blocks. A node disconnects peers that send no
// status (docs/protocol.md §8).
func answerStatus(stream network.Stream) {
	defer stream.Close()
	var node struct {
		Genesis string
		Time    int64
	}
	if json.NewDecoder(io.LimitReader(stream, 16384)).Decode(&node) == nil {
		const status = `{"agent":"lp2pnode-ephemeral/subscribe","genesis":%[1]q,"height":0,"time":%[2]d,"tip":%[1]q,"work":"0"}`
		fmt.Fprintf(stream, status+"\n", node.Genesis, node.Time)
	}
}
