// Command ownrule keeps the readings of an electricity meter on a chain whose validator accepts only rising values.
// Its node mines a block for each line of its input, except that a line that begins with "say " goes to the other programs.
// docs/own-chain.md is its tutorial.
//
//	go run ./examples/ownrule GENESIS DIRECTORY [MULTIADDR...]
package main

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log"
	"log/slog"
	"net"
	"os"
	"os/signal"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	"golang.org/x/sync/errgroup"

	"github.com/lp2pnode/lp2pnode/api"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/node"
)

func main() {
	if len(os.Args) < 3 {
		log.Fatal("usage: ownrule GENESIS DIRECTORY [MULTIADDR...]")
	}
	err := run(os.Args[1], os.Args[2], os.Args[3:])
	if err != nil && !errors.Is(err, context.Canceled) {
		log.Fatal(err)
	}
}

func parseReading(text string) (uint64, error) {
	digits, hasUnit := strings.CutSuffix(text, " kWh")
	value, err := strconv.ParseUint(digits, 10, 64)
	if !hasUnit || err != nil {
		return 0, fmt.Errorf("%.40q is not a reading in kWh", text)
	}
	return value, nil
}

func checkReading(text string) error {
	_, err := parseReading(text)
	return err
}

func checkRising(parent, h chain.Header) error {
	before, _ := parseReading(parent.Data) // The genesis block has no reading, and counts as 0.
	value, _ := parseReading(h.Data)       // CheckHeader refuses any other text.
	if value <= before {
		return fmt.Errorf("%d kWh is not above %d kWh", value, before)
	}
	return nil
}

func run(genesis, dir string, peers []string) error {
	raw, err := os.ReadFile(genesis)
	if err != nil {
		return err
	}
	params, err := chain.ParseParams(raw)
	if err != nil {
		return err
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0") // for the API
	if err != nil {
		return err
	}
	defer listener.Close()

	readings := make(chan string, 100)
	cfg := node.ConfigFor(params)
	cfg.DataDir = dir
	cfg.Listen = []string{"/ip4/0.0.0.0/tcp/0"} // a free port
	cfg.Bootstrap = peers
	cfg.APIURL = "http://" + listener.Addr().String()
	cfg.Logger = slog.Default()
	cfg.MineAlone = true // Do not wait for a peer.
	cfg.NextBlockData = nextReading(readings)
	cfg.CheckHeader = func(h chain.Header) error { return checkReading(h.Data) }
	cfg.CheckLink = checkRising
	cfg.CheckTransaction = func(t chain.Transaction, _ uint64) error { return checkReading(t.Data) }
	n, err := node.Open(cfg)
	if err != nil {
		return err
	}
	defer n.Close()
	for _, warning := range n.Warnings() {
		if warning.Code == "rule_broken" {
			return fmt.Errorf("%s; %s", warning.Detail, warning.Fix)
		}
	}

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	tasks, ctx := errgroup.WithContext(ctx)
	notes, err := joinNotes(ctx, n)
	if err != nil {
		return err
	}
	server := api.New(n, api.Config{Token: n.APIToken()})
	tasks.Go(func() error { return server.Serve(ctx, listener) })
	tasks.Go(func() error { return n.Run(ctx) })
	tasks.Go(func() error { return follow(ctx, n, filepath.Join(dir, "cursor.json")) })
	tasks.Go(func() error { return printNotes(ctx, notes) })
	go func() { // This is no task, because nothing can interrupt a read of the terminal.
		<-n.Ready()
		fmt.Println("listening at", n.Addrs()[0])
		fmt.Println("web UI at", cfg.APIURL)
		readLines(ctx, readings, notes)
	}()
	return tasks.Wait()
}

func readLines(ctx context.Context, readings chan<- string, notes *pubsub.Topic) {
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		var err error
		note, isNote := strings.CutPrefix(lines.Text(), "say ")
		switch {
		case isNote:
			err = notes.Publish(ctx, []byte(note))
		case len(lines.Text()) > chain.MaxNoteBytes:
			err = fmt.Errorf("a block has room for only %d bytes", chain.MaxNoteBytes)
		default:
			readings <- lines.Text()
		}
		if err != nil {
			fmt.Println("refused:", err)
		}
	}
}

// nextReading offers a reading to the node's miner, until the tip has it or the rules refuse it.
func nextReading(readings <-chan string) func(chain.Header) (string, bool) {
	var reading string // on offer, or ""
	return func(parent chain.Header) (string, bool) {
		if reading == parent.Data {
			reading = ""
		}
		for reading != "" || len(readings) > 0 {
			if reading == "" {
				reading = <-readings
			}
			err := cmp.Or(checkReading(reading), checkRising(parent, chain.Header{Data: reading}))
			if err == nil {
				return reading, true
			}
			fmt.Println("refused:", err)
			reading = ""
		}
		return "", false
	}
}

// follow prints each change of the best chain, and goes on where its last run has stopped.
func follow(ctx context.Context, n *node.Node, cursorFile string) error {
	saved, err := loadCursor(cursorFile)
	if err != nil {
		return fmt.Errorf("%s: %w", cursorFile, err)
	}
	for step, err := range n.Follow(ctx, saved) {
		if err != nil {
			return err
		}
		if step.Revert {
			fmt.Printf("block %d with %s was reverted\n", step.Block.Height, step.Block.Data)
		} else {
			fmt.Printf("block %d has %s\n", step.Block.Height, step.Block.Data)
		}
		if err := saveCursor(cursorFile, step.Cursor()); err != nil {
			return err
		}
	}
	return nil
}

// loadCursor returns the zero cursor if there is no file.
func loadCursor(file string) (cursor chain.Cursor, err error) {
	raw, err := os.ReadFile(file)
	if errors.Is(err, fs.ErrNotExist) {
		return cursor, nil
	}
	if err == nil {
		err = json.Unmarshal(raw, &cursor)
	}
	return cursor, err
}

// saveCursor replaces the file in one step, so that a killed program leaves either cursor in it.
func saveCursor(file string, cursor chain.Cursor) error {
	raw, err := json.Marshal(cursor)
	if err != nil {
		return err
	}
	if err := os.WriteFile(file+".new", raw, 0o600); err != nil {
		return err
	}
	return os.Rename(file+".new", file)
}

// joinNotes starts the program's own GossipSub, which runs until ctx ends.
func joinNotes(ctx context.Context, n *node.Node) (*pubsub.Topic, error) {
	gossip, err := n.GossipSub(ctx, "/sensors/meshsub/1.2.0")
	if err != nil {
		return nil, err
	}
	return gossip.Join("notes")
}

func printNotes(ctx context.Context, notes *pubsub.Topic) error {
	messages, err := notes.Subscribe()
	if err != nil {
		return err
	}
	for {
		m, err := messages.Next(ctx)
		if err != nil {
			return err
		}
		fmt.Printf("%s says %.200q\n", m.GetFrom(), m.Data)
	}
}
