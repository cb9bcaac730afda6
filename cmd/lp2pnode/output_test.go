package main

import (
	"context"
	"io"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/core/network"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/cmd/internal/screen"
)

// toFile returns a stream that is no terminal.
func toFile(w io.Writer) *screen.Stream { return screen.New(w, screen.Terminal{}) }

// printTo prints a value for people.
func printTo[T any](w io.Writer, text func(*printer, T), v T) error {
	return (&cli{out: newPrinter(w)}).show(text)(v, nil)
}

func TestPeersShowsDisconnectReasons(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // with a fixed clock
		now := time.Now()
		var b strings.Builder
		err := printTo(&b, printPeers, []client.Peer{
			{ID: "12D3KooWA", State: client.PeerConnected, Since: now.Add(-90 * time.Second), Height: 7, Agent: "lp2pnode/1 desk-7", Latency: 1.25, Address: "/ip4/10.0.0.2/tcp/9470", FoundBy: "mdns"},
			{ID: "12D3KooWB", State: client.PeerRefused, Since: now.Add(-3 * time.Hour), Reason: "another genesis: 00ff"},
			{ID: "12D3KooWC", State: client.PeerDisconnected, Since: now.Add(-72 * time.Hour), Agent: "evil\x1b[2J", Reason: "connection lost", Detail: "stream reset"},
			{ID: "12D3KooWD", State: client.PeerConnected, Since: now, PausedUntil: now.Add(30 * time.Second), PauseReason: "too slow"},
			{ID: "12D3KooWE", State: client.PeerBanned, Since: now.Add(-time.Minute), Reason: "banned", Detail: "bad block: rule work", BannedUntil: now.Add(59 * time.Minute)},
			{ID: "12D3KooWF", State: client.PeerConnected, Since: now, Events: []client.PeerEvent{{Event: "paused", Reason: "stalled", At: now.Add(-5 * time.Minute)}}},
		})
		if err != nil {
			t.Fatal(err)
		}
		want := `PEER       NAME    STATE         SINCE       HEIGHT  LATENCY  ADDRESS                 AGENT       FOUND    REASON
12D3KooWA  desk-7  connected     1m30s ago   7       1.2 ms   /ip4/10.0.0.2/tcp/9470  lp2pnode/1  by mDNS
12D3KooWB  -       refused       3h0m ago    -       -        -                       -           -        another genesis: 00ff
12D3KooWC  -       disconnected  3 days ago  0       -        -                       evil�[2J    -        connection lost: stream reset
12D3KooWD  -       connected     0s ago      -       -        -                       -           -        paused for 30s: too slow
12D3KooWE  -       banned        1m0s ago    -       -        -                       -           -        banned: bad block: rule work; the ban ends in 59m0s
12D3KooWF  -       connected     0s ago      -       -        -                       -           -        paused 5m0s ago: stalled
`
		if b.String() != want {
			t.Errorf("want\n%s\ngot\n%s", want, b.String())
		}
	})
}

func TestAReasonDoesNotCrowdOutThePeersOnATerminal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // with a fixed clock
		var b strings.Builder
		err := printTo(screen.New(&b, screen.Terminal{Width: 80}), func(out *printer, peers []client.Peer) {
			printPeersOnce(out, peers, &client.Discovery{})
		}, []client.Peer{
			{ID: "12D3KooWA", State: client.PeerConnected, Since: time.Now(), Agent: "lp2pnode/1 北京节点", FoundBy: "peer"},
			{ID: "12D3KooWB", State: client.PeerDisconnected, Since: time.Now(), Reason: "connection lost", Detail: "stream reset"},
		})
		const want = `PEER       NAME      STATE      SINCE   HEIGHT  LATENCY  FOUND
12D3KooWA  北京节点  connected  0s ago  0       -        through another peer

PEER       NAME  STATE         SINCE   FOUND  REASON
12D3KooWB  -     disconnected  0s ago  -      connection lost
`
		if err != nil || b.String() != want {
			t.Errorf("want\n%s\ngot %v and\n%s", want, err, &b)
		}
	})
}

// TestSilentValidatorIsShown has a chain whose third validator has stopped, and which another one is
// to join.
func TestSilentValidatorIsShown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // with a fixed clock
		now := time.Now()
		add, remove := chain.Ballot{Validator: "E", Power: 1}, chain.Ballot{Validator: "C"}
		v := &client.Validators{Final: chain.Cursor{Height: 7}, Decision: 8, Rules: 1, Validators: []client.Validator{
			{Address: "A", Power: 1, Own: true, Connected: true, Name: "north", LastVote: now},
			{Address: "B", Power: 1, Connected: true, Name: "east", LastVote: now.Add(-time.Minute)},
			{Address: "C", Power: 1, Name: "south", LastVote: now.Add(-5 * time.Minute), Missing: "it has not voted"},
			{Address: "D", Power: 1, Missing: "it disconnected", Contradict: true},
		}, Proposals: []client.Proposal{{Voter: "A", Ballot: add}, {Voter: "B", Ballot: remove}, {Voter: "D", Ballot: add}}}
		var b strings.Builder
		if err := printTo(&b, printValidators, v); err != nil {
			t.Fatal(err)
		}
		want := `VALIDATOR  NAME   POWER   CONNECTED  LAST VOTE  NOTE
A          north  1 of 4  this node  0s ago
B          east   1 of 4  yes        1m0s ago
C          south  1 of 4  no         5m0s ago   MISSING: it has not voted
D          -      1 of 4  no         none seen  MISSING: it disconnected, has equivocated

Block 7 is final. Decision 8 is under way.
Rules 1 are in force.
Proposal to add E: 2 of 3 needed votes, from north, D; 1 missing.
Proposal to remove C: 1 of 3 needed votes, from east; 2 missing.
`
		if b.String() != want {
			t.Errorf("want\n%s\ngot\n%s", want, b.String())
		}
		if got, want := ballotText(v, remove, "A"), "remove C: 2 of 3 needed votes, from north, east; 1 missing"; got != want {
			t.Errorf("with a vote that is not in a block: want %q, got %q", want, got)
		}
	})
}

func TestStatusNamesTheChecksThatFail(t *testing.T) {
	for _, problems := range [][]client.Check{nil, {{Name: "peers"}, {Name: "finality"}}} {
		var b strings.Builder
		if err := printTo(&b, printStatus, &client.Status{Synced: true, Problems: problems}); err != nil {
			t.Fatal(err)
		}
		out, fails := b.String(), problems != nil
		if strings.Contains(out, "ready") != fails || strings.Contains(out, "peers, finality") != fails {
			t.Errorf("with the problems %v, got\n%s", problems, out)
		}
	}
}

func TestStatusSpeaksOfMiningOnlyWhereNodesMine(t *testing.T) {
	for consensus, want := range map[string]string{"pow": "mining paused: no peers", "authority": "producing no: no peers"} {
		var b strings.Builder
		if err := printTo(&b, printStatus, &client.Status{Consensus: consensus, MiningPaused: "no peers"}); err != nil {
			t.Fatal(err)
		}
		out := b.String()
		if mines := consensus == "pow"; !strings.Contains(strings.Join(strings.Fields(out), " "), want) ||
			strings.Contains(out, "difficulty") != mines || strings.Contains(out, "mining") != mines {
			t.Errorf("%s: want %q, got\n%s", consensus, want, out)
		}
	}
}

func TestOnlyWideKeepsATableUnabridged(t *testing.T) {
	const peer = "12D3KooWGC6TvWhfapngX6wvJHMYvKpDMXPb3ZnCZ6dMoaMtimQ5"
	for wide, want := range map[bool]string{
		false: "PEER       STATE\n…oaMtimQ5  connected\n",
		true:  "PEER" + strings.Repeat(" ", 50) + "STATE\n" + peer + "  connected\n",
	} {
		var b strings.Builder
		out := newPrinter(screen.New(&b, screen.Terminal{Width: 60}))
		out.wide = wide
		out.headings("PEER", "STATE").abridge()
		out.row(peer, "connected")
		if err := out.flush(); err != nil || b.String() != want {
			t.Errorf("with --wide=%t: want\n%s\ngot %v and\n%s", wide, want, err, &b)
		}
	}
}

func TestStatusShowsTheOutcomesOfTheTopicValidator(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // with a fixed clock
		last := &client.Rejection{Rule: "hash", Peer: "12D3KooWA", Agent: "lp2pnode/1 mallory", At: time.Now().Add(-time.Minute)}
		for want, counts := range map[string]*client.TopicCounts{
			"": nil,
			"topic blocks  3 accepted and 0 rejected by the validator since the start\n": {Accept: 3},
			"topic blocks  3 accepted and 1 rejected by the validator since the start; " +
				"the last rejection was 1m0s ago, for rule hash, from mallory (12D3KooWA)\n": {Accept: 3, Reject: 1, LastRejection: last},
		} {
			var b strings.Builder
			err := printTo(&b, printStatus, &client.Status{BlocksTopic: counts})
			if got := regexp.MustCompile(`topic.*\n`).FindString(b.String()); err != nil || got != want {
				t.Errorf("want %q, got %q and %v", want, got, err)
			}
		}
	})
}

func TestCommandFailsIfItCannotPrint(t *testing.T) {
	_, closed := io.Pipe()
	closed.Close()
	for _, typed := range []string{"--version", "version", "version --json", "genesis hash", "explain nonce"} {
		if code := run(t.Context(), strings.Fields(typed), nil, nil, closed, io.Discard); code != exitFailure {
			t.Errorf("%s: exit %d", typed, code)
		}
	}
}

func TestURLOfAListenerIsReachable(t *testing.T) {
	for given, want := range map[string]string{
		"127.0.0.1:9471":           "127.0.0.1:9471",
		"0.0.0.0:9471":             "127.0.0.1:9471",
		"[::]:9471":                "127.0.0.1:9471",
		":9471":                    "127.0.0.1:9471",
		"[::1]:9471":               "[::1]:9471",
		"node.lan:80":              "node.lan:80",
		"https://node.example/api": "https://node.example/api",
	} {
		if got := reachable(given); got != want {
			t.Errorf("%q: want %q, got %q", given, want, got)
		}
	}
}

func TestNodeThatDoesNotAnswerIsReported(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 0)
	defer cancel()
	_, err := client.New("http://127.0.0.1:1").Status(ctx)
	if want := "the node at http://127.0.0.1:1 does not answer in time"; err == nil || err.Error() != want {
		t.Errorf("want %q, got %v", want, err)
	}
}

func TestProgressShowsPercentAndTimeLeft(t *testing.T) {
	cells := func(full int) string { return "[" + strings.Repeat("#", full) + strings.Repeat(".", 24-full) + "]" }
	for _, row := range []struct {
		done, total uint64
		took        time.Duration
		want        string
	}{
		{0, 100, time.Hour, cells(0) + " 0%"},
		{50, 100, time.Second - 1, cells(12) + " 50%"},
		{50, 100, time.Second, cells(12) + " 50%, about 1s left"},
		{1, 3, 10 * time.Second, cells(8) + " 33%, about 20s left"},
		{101, 100, time.Minute, cells(24) + " 100%, about 0s left"}, // the chain grew meanwhile
	} {
		if got := barText("verify", row.done, row.total, row.took); got != "verify "+row.want {
			t.Errorf("%d of %d after %s: want %q, got %q", row.done, row.total, row.took, "verify "+row.want, got)
		}
	}
}

func TestReasonOfAPeerIsShort(t *testing.T) {
	for detail, want := range map[string]string{
		"stream reset (local): code: 0x0: transport error: stream reset by remote": "no answer: stream reset (local)",
		"failed to dial:\n  * [/ip4/10.0.0.2/tcp/9470] refused":                    "no answer: failed to dial",
		"half a caf\uFFFD": "no answer: half a caf",
		"":                 "no answer",
	} {
		if got := reasonText("no answer", detail); got != want {
			t.Errorf("%q: want %q, got %q", detail, want, got)
		}
	}
}

func TestReasonLeavesOutTheErrorCodesOfLibp2p(t *testing.T) {
	for want, err := range map[string]error{
		"no answer: stream reset (remote)":      &network.StreamError{Remote: true, TransportError: io.EOF},
		"no answer: connection closed (remote)": &network.ConnError{Remote: true, ErrorCode: network.ConnGarbageCollected},
	} {
		if got := reasonText("no answer", err.Error()); got != want {
			t.Errorf("want %q, got %q", want, got)
		}
	}
}
