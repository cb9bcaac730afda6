package main

import (
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/cmd/internal/screen"
)

const somePeer = "12D3KooWD3eckifWpRn9wQpMG9R9hX3sD158z7EqHWmweQAJU5SA"

// printedAt returns what a function prints to a terminal of some width, or to a pipe if that is 0.
func printedAt(width int, print func(*printer)) string {
	var text strings.Builder
	out := newPrinter(screen.New(&text, screen.Terminal{Width: width}))
	print(out)
	_ = out.flush()
	return text.String()
}

// healthyMiner has all that a healthy node can add to its status.
func healthyMiner() *client.Status {
	return &client.Status{
		ChainID: "lan", Consensus: "pow", Height: 9, Final: &chain.Cursor{Height: 7}, Peers: 11, Synced: true, Mining: true, Hashrate: 999.7,
		Miner: somePeer, PeerID: somePeer, DataDir: "/home/anna/.local/share/lp2pnode", Agent: "lp2pnode/devel desk-1",
		Addresses: slices.Repeat([]string{"/ip4/192.168.100.100/tcp/9470/p2p/" + somePeer}, 8),
		Store:     &client.StoreUsage{Bytes: 9000, GrowthPerDay: 44_000, GrowthUnknown: true},
		Notes:     []client.Check{{Name: "mining", Detail: strings.Repeat("word ", 22), Fix: strings.Repeat("word ", 30)}},
		BlocksTopic: &client.TopicCounts{
			Accept: 1001, Reject: 2, Dropped: 3, DroppedAfterRelay: 1, LastDrop: &client.DroppedBlock{Reason: "balance", At: time.Now()},
			LastRejection: &client.Rejection{Rule: "hash", Peer: somePeer, Agent: "lp2pnode/1 mallory", At: time.Now()},
		},
	}
}

func TestStatusOfAHealthyNodeFitsOneScreen(t *testing.T) {
	s := healthyMiner()
	got := printedAt(80, func(out *printer) { printStatus(out, s) })
	lines := strings.Count(got, "\n") + 1 // The terminal wraps the address.
	if lines > 23 || strings.Count(got, s.Addresses[0]) != 1 || strings.Contains(got, "Nothing is wrong") {
		t.Errorf("got %d lines:\n%s", lines, got)
	}
	piped := printedAt(0, func(out *printer) { printStatus(out, s) })
	for _, want := range []string{"1000 accepted, 2 rejected and 3 dropped", "(balance)", "1 kH/s", " 9 kB\n", "\nwork", "\nclock", "\npeer id"} {
		if !strings.Contains(piped, want) {
			t.Errorf("want %q in:\n%s", want, piped)
		}
	}
	wide := printedAt(80, func(out *printer) { out.wide = true; printStatus(out, s) })
	if strings.Count(wide, "\n") != strings.Count(piped, "\n") {
		t.Errorf("want the rows of a pipe, got:\n%s", wide)
	}
}

func TestStatusStatesEachFindingOnceAndGivesNoVerdict(t *testing.T) {
	unreached := client.Check{Code: "peer_unreachable", Detail: "desk-2 cannot be reached"}
	for want, change := range map[string]func(*client.Status){
		"no (tip)":                  func(s *client.Status) { s.Problems = []client.Check{{Name: "tip"}} },
		"desk-2 cannot be reached":  func(s *client.Status) { s.Warnings = []client.Check{unreached} },
		"2 peers cannot be reached": func(s *client.Status) { s.Warnings = []client.Check{unreached, unreached} },
		"it is alone":               func(s *client.Status) { s.CutOff = "it is alone" },
		"an hour late":              func(s *client.Status) { s.TimeWarning = "an hour late" },
	} {
		s := healthyMiner()
		change(s)
		got := printedAt(80, func(out *printer) { printStatus(out, s) })
		if !strings.Contains(got, want) || strings.Count(got, "reached") > 1 || strings.Contains(got, "Nothing is wrong") {
			t.Errorf("want %q, got:\n%s", want, got)
		}
	}
}

func TestStatusEndsWithEachProblemAndStatesItsCauseOnce(t *testing.T) {
	const cause = "the cause"
	for code, repeat := range map[string]func(*client.Status){
		"validators_missing": func(*client.Status) {},
		"store_wrong":        func(s *client.Status) { s.Synced, s.SyncWaiting = false, cause },
		"clock_wrong":        func(s *client.Status) { s.TimeWarning = cause },
		"duplicate_key":      func(s *client.Status) { s.Duplicate = cause },
		"no_peers":           func(s *client.Status) { s.CutOffCode, s.CutOff = "no_peers", "of "+cause },
		"cut_off":            func(s *client.Status) { s.CutOffCode, s.CutOff = "no_quorum", "of "+cause },
		"catching_up":        func(s *client.Status) { s.Synced, s.SyncTarget, s.SyncWaiting = false, 99, "of "+cause },
		"writes_paused": func(s *client.Status) {
			s.WritesPaused, s.Mining, s.MiningPaused = cause, false, cause
			s.Warnings = []client.Check{{Name: "mining", Code: "mining_paused", Detail: "paused: " + cause}}
			s.Problems = slices.Insert(s.Problems, 0, client.Check{Name: "tip", Code: "no_blocks", Detail: "paused: " + cause})
		},
	} {
		s := healthyMiner()
		s.Problems = []client.Check{{Name: "one", Code: code, Detail: "it is " + cause}, {Name: "two", Detail: "another"}}
		repeat(s)
		got := printedAt(200, func(out *printer) { printStatus(out, s) })
		isLast := regexp.MustCompile(`\nproblem +one: it is the cause\nproblem +two: another\n$`).MatchString(got)
		if !isLast || strings.Count(got, cause) != 1 || !strings.Contains(got, "one, two)") {
			t.Errorf("%s: got:\n%s", code, got)
		}
		if piped := printedAt(0, func(out *printer) { printStatus(out, s) }); regexp.MustCompile(`problem|see below|cut off\n`).MatchString(piped) {
			t.Errorf("%s: a pipe got:\n%s", code, piped)
		}
	}
}

func TestStatusKeepsACauseThatNoProblemStates(t *testing.T) {
	s := healthyMiner()
	s.Problems = []client.Check{{Name: "tls", Code: "certificate_expired", Detail: "it has expired"}}
	s.Warnings = []client.Check{{Name: "mining", Code: "mining_paused", Detail: "paused: nobody is there"}}
	s.Mining, s.MiningPaused, s.Duplicate, s.CutOffCode, s.CutOff = false, "nobody is there", "a twin runs", "remembered_unreachable", "it has no peers"
	s.Warnings = append(s.Warnings, client.Check{Code: s.CutOffCode, Detail: "none connected"})
	got := printedAt(200, func(out *printer) { printStatus(out, s) })
	for _, want := range []string{"nobody is there", "a twin runs", "it has no peers"} {
		if strings.Count(got, want) != 1 {
			t.Errorf("want %q once, got:\n%s", want, got)
		}
	}
}

func TestChainListHasOneFormForAllChains(t *testing.T) {
	list := []listedChain{{ChainID: "lan", State: stateStopped, DataDir: "/a"}, {ChainID: "union", State: stateStopped, DataDir: "/b"}}
	if got := printedAt(80, func(out *printer) { printChains(out, list) }); strings.Count(got, "\n") != 3 {
		t.Errorf("want a table, got:\n%s", got)
	}
	list[1].DataDir = strings.Repeat("/long", 12)
	if got := printedAt(80, func(out *printer) { printChains(out, list) }); strings.Count(got, "data directory") != 2 || strings.Contains(got, "CHAIN") {
		t.Errorf("want two paragraphs, got:\n%s", got)
	}
}

func TestEachPeerAppearsOnceOnATerminal(t *testing.T) {
	since := time.Now().Add(-50 * time.Hour)
	peers := []client.Peer{
		{ID: "A", State: client.PeerConnected, Agent: "x desk-19", FoundBy: "inbound", Events: []client.PeerEvent{{Event: "disconnected"}}},
		{ID: "B", State: client.PeerConnected, Agent: "x desk-2", FoundBy: "inbound", SeenByMDNS: true},
		{ID: "C", State: client.PeerConnected, Agent: "x desk-3", FoundBy: "bootstrap", SeenByMDNS: true},
		{ID: "D", State: client.PeerDisconnected, Agent: "x desk-4", Reason: "closed", Detail: "read pulse: i/o timeout"},
		{ID: "E", State: client.PeerConnected, Agent: "x desk-5", Events: []client.PeerEvent{{Event: "dropped", Reason: "signed", At: since}}},
		{ID: "F", State: client.PeerConnected, Agent: "x desk-6", Events: []client.PeerEvent{{Event: "penalized", Reason: "bad block", At: since}}},
		{ID: "G", State: client.PeerConnected, Agent: "x desk-7", PausedUntil: time.Now().Add(time.Hour), PauseReason: "busy"},
	}
	d := &client.Discovery{Missing: []client.MissingPeer{{ID: "D", Error: "no answer"}, {ID: "H", Error: "/ip4/10.0.0.1/tcp/1: refused; /ip6/::1: more"}}}
	got := printedAt(120, func(out *printer) { printPeersOnce(out, peers, d) })
	const want = `^PEER.*FOUND\nB .*by mDNS\nC .*by --bootstrap\nA .*it dialled first\n\nPEER.*REASON\nD .*no answer\nE .*signed\n` +
		`F .*bad block\nG .*busy\nH .*missing[ -]+refused\n\n.*doctor.*--missing.\n$`
	if !regexp.MustCompile(want).MatchString(got) {
		t.Errorf("got:\n%s", got)
	}
}

func TestRefusalOfAnAbbreviatedAddressNamesItsList(t *testing.T) {
	for command, list := range map[string]string{
		"ban add": "peers", "ban remove": "ban list", "invite revoke": "invite list", "expel": "member list",
		"validator propose": "validator list", "writer revoke": "writer list", "record --key": "key list",
	} {
		status, _, said := execute(t, nil, append(strings.Fields(command), "…eQAJU5SA")...)
		if status != exitUsage || !strings.Contains(said, "lp2pnode "+list+" --wide") || strings.Contains(said, "lp2pnode account") {
			t.Errorf("%s: got status %d and %s", command, status, said)
		}
	}
}
