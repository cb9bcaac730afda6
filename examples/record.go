// Record a text with an lp2pnode node, and wait until it is in the chain for good.
// It sends the token in LP2P_TOKEN.
//
//	go run ./examples http://127.0.0.1:9471 "20.5 °C"
package main

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"log"
	"os"
	"strings"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
)

func main() {
	if len(os.Args) != 3 {
		log.Fatal("usage: record URL TEXT")
	}
	node := client.New(os.Args[1])
	node.Token = os.Getenv("LP2P_TOKEN")
	if node.Token == "" {
		node.UseLocalToken("") // that of the node's data directory, if it is on this machine
	}
	if err := record(context.Background(), node, os.Args[2]); err != nil {
		log.Fatal(err)
	}
}

func record(ctx context.Context, node *client.Client, text string) error {
	key, err := loadKey("record.key")
	if err != nil {
		return err
	}
	// The sender chooses nonce and fee, and tries again if a request or the nonce is lost.
	sender := client.NewSender(node, key, client.SenderConfig{})
	sent, err := sender.Send(ctx, client.SendOptions{}, chain.Transaction{Data: text})
	if err != nil {
		return err
	}
	fmt.Println("sent as", sent[0].Transaction.ID())
	fmt.Println("block", sent[0].Location.Height, "has the record")
	return nil
}

// loadKey reads a key from a file, which it makes if there is none. Anybody who has this file
// can sign as you.
func loadKey(path string) (ed25519.PrivateKey, error) {
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		seed := make([]byte, ed25519.SeedSize)
		_, _ = rand.Read(seed)
		text = []byte(hex.EncodeToString(seed))
		err = os.WriteFile(path, text, 0o600)
	}
	if err != nil {
		return nil, err
	}
	seed, err := hex.DecodeString(strings.TrimSpace(string(text)))
	if err != nil || len(seed) != ed25519.SeedSize {
		return nil, fmt.Errorf("%s: want a key of 64 hex digits", path)
	}
	return ed25519.NewKeyFromSeed(seed), nil
}
