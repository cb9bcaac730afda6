package main

import (
	"errors"
	"fmt"
	"log/slog"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/cmd/internal/screen"
)

// humanLines returns the log lines for a terminal, without the time.
func humanLines(colour bool, write func(*slog.Logger)) string {
	var b strings.Builder
	write(slog.New(humanHandler{log: newHumanLog(screen.New(&b, screen.Terminal{HasColours: colour})), level: slog.LevelInfo}))
	var lines []string
	for line := range strings.Lines(b.String()) {
		if _, err := time.Parse(time.TimeOnly, line[:min(8, len(line))]); err == nil {
			line = line[8:]
		}
		lines = append(lines, line)
	}
	return strings.Join(lines, "")
}

func TestTerminalLogIsShortAndAligned(t *testing.T) {
	hash := chain.Hash{0x00, 0x00, 0xde, 31: 0xf9}
	const peer = "12D3KooWGC6TvWhfapngX6wvJHMYvKpDMXPb3ZnCZ6dMoaMtimQ5"
	const miner = "12D3KooWDpJ7As7BWAwRMfu1VU2WCqNjvq387JEYKDBj4kx6nXTN"
	got := humanLines(false, func(log *slog.Logger) {
		log.Info("mined", "height", 42, "hash", hash, "nonce", 7, "took", 3140*time.Millisecond)
		log.Info("adopted", "height", 7, "hash", hash, "blocks", 1, "origin", "gossip", "peer", peer, "miner", miner, "note", "anna")
		log.Info("adopted", "height", 7, "hash", hash, "blocks", 1, "origin", "api", "miner", miner, "note", "")
		log.Info("peer disconnected", "peer", peer, "reason", "closed", "detail", "", "after", 366*time.Second)
		log.Info("reorg", "height", 44, "hash", hash, "blocks", 3, "depth", 2)
		log.Info("mining paused", "reason", "looking for peers on the LAN")
		log.Info("looking for peers on the LAN", "interfaces", []string{"eth0"}, "skipped", []string{})
		log.Info("mDNS has no LAN, looking for peers on this machine only", "interfaces", []string{"lo"}, "skipped", []string{})
		log.With("count", 3).Info("something else", "peer", peer)
		log.Error("writes paused", "reason", "the disk is full", "free", 5, "hint", "free some space")
		log.Warn("odd", "error", errors.New("one\ntwo\x1b[2J"))
		log.Debug("never")
	})
	want := `  mined block 42              000000…0000f9  3.1 s
  received block 7            000000…0000f9  by …4kx6nXTN  via …oaMtimQ5  "anna"
  received block 7            000000…0000f9  by …4kx6nXTN
  peer disconnected           …oaMtimQ5  after 6m6s  closed
  switched to another branch  000000…0000f9  block 44, 2 reverted, 3 added
  mining paused               looking for peers on the LAN
  announced on the LAN by mDNS  on eth0
  mDNS has no LAN, looking for peers on this machine only
  something else              count 3  peer …oaMtimQ5
  error: writes paused        the disk is full  free 5
          free some space
  warning: odd                one; two�[2J
`
	if want = strings.ReplaceAll(want, "000000…", "0000de…"); got != want {
		t.Errorf("want\n%s\ngot\n%s", want, got)
	}
}

func TestTerminalLogNamesOnlyThisNodeAndConnectedPeers(t *testing.T) {
	const anna, bob, own = "12D3KooWGC6TvWhfapngX6wvJHMYvKpDMXPb3ZnCZ6dMoaMtimQ5", "12D3KooWDpJ7As7BWAwRMfu1VU2WCqNjvq387JEYKDBj4kx6nXTN", "own"
	var b strings.Builder
	var level slog.LevelVar
	human := newHumanLog(toFile(&b))
	human.nameOwnNode(own, "lp2pnode/1 desk")
	log := slog.New(humanHandler{log: human, level: &level})
	receive := func(miner, note string) { log.Info("adopted", "height", 7, "peer", bob, "miner", miner, "note", note) }

	level.Set(slog.LevelWarn)
	log.Info("peer connected", "peer", bob, "agent", "lp2pnode/1 bob")
	level.Set(slog.LevelInfo)
	log.Info("peer connected", "peer", anna, "agent", "lp2pnode/1 anna", "found_by", "mdns")
	log.Info("synced", "blocks", 5, "height", 6, "peer", anna, "took", time.Second)
	receive(anna, "anna")
	receive(anna, "20.5 C")
	receive(own, "bob")
	log.Info("peer disconnected", "peer", anna, "reason", "closed", "after", time.Minute)
	receive(anna, "anna")
	log.Info("peer penalized", "peer", bob, "reason", "bad block", "points", 100, "of", 100, "error", errors.New("rule hash"))
	log.Warn("peer banned", "peer", bob)
	receive(bob, "")

	const want = `peer connected              …oaMtimQ5  lp2pnode/1 anna  found by mDNS
synced to block 6           5 blocks from anna in 1 s
received block 7            by anna  via bob
received block 7            by anna  via bob  "20.5 C"
received block 7            by desk  via bob  "bob"
peer disconnected           anna  after 1m0s  closed
received block 7            by …oaMtimQ5  via bob  "anna"
peer penalized              bob  100 of 100 points  bad block: rule hash
warning: peer banned        peer bob
received block 7            by …4kx6nXTN  via …4kx6nXTN
`
	if got := regexp.MustCompile(`(?m)^[\d:]+  `).ReplaceAllString(b.String(), ""); got != want {
		t.Errorf("want\n%s\ngot\n%s", want, got)
	}
}

func TestErrorsAreRedOnAColourTerminal(t *testing.T) {
	got := humanLines(true, func(log *slog.Logger) { log.Error("bad") })
	if want := "\x1b[1;31merror: bad\x1b[0m"; !strings.Contains(got, want) {
		t.Errorf("want %q, got %q", want, got)
	}
}

func TestOnlyWarningsAreLoggedBeforeTheBanner(t *testing.T) {
	var b strings.Builder
	human := newHumanLog(toFile(&b))
	human.hold = true
	log := slog.New(humanHandler{log: human, level: slog.LevelInfo})
	log.Info("looking for peers")
	log.Warn("a setting is unknown")
	if got := b.String(); strings.Contains(got, "looking") || !strings.Contains(got, "unknown") {
		t.Errorf("before the banner: got %q", got)
	}
	human.release()
	log.Info("mined")
	if got := b.String(); !strings.Contains(got, "looking for peers\n") || !strings.Contains(got, "mined") {
		t.Errorf("after the banner: got %q", got)
	}
}

func TestLinesOfLibrariesFollowTheLogLevel(t *testing.T) {
	for level, isShown := range map[slog.Level]bool{slog.LevelInfo: true, slog.LevelWarn: false} {
		var out strings.Builder
		fmt.Fprintln(libraryLog{slog.New(slog.NewTextHandler(&out, &slog.HandlerOptions{Level: level}))}, "a line")
		if got := out.String(); strings.Contains(got, `text="a line"`) != isShown {
			t.Errorf("level %s: want the line shown: %t, got %q", level, isShown, got)
		}
	}
}

func TestTerminalLogShowsNamesInPlaceOfAddresses(t *testing.T) {
	var b strings.Builder
	log := slog.New(humanHandler{log: newHumanLog(toFile(&b)), level: slog.LevelInfo})
	log.Warn("a validator is missing", "validator", "A", "also", "B", "names", "east and west", "reason", "silent", "hint", "tell their operators")
	if got := b.String(); !strings.HasSuffix(got, "warning: validators are missing  east and west  silent\n") {
		t.Errorf("got %q", got)
	}
}
