package peernames

import "testing"

const (
	first  = "12D3KooWGC6TvWhfapngX6wvJHMYvKpDMXPb3ZnCZ6dMoaMtimQ5"
	second = "12D3KooWDpJ7As7BWAwRMfu1VU2WCqNjvq387JEYKDBj4kx6nXTN"
)

func TestANameGetsTheEndOfItsIDOnlyIfItCouldMislead(t *testing.T) {
	for _, row := range []struct{ agent, otherAgent, want string }{
		{"lp2pnode/1 anna", "lp2pnode/1 bob", "anna"},
		{"lp2pnode/1 北京 节点", "lp2pnode/1", "北京 节点"},
		{"lp2pnode/1", "lp2pnode/1", first},
		{"lp2pnode/1 anna", "lp2pnode/2  Anna ", "anna (…oaMtimQ5)"},
		{"lp2pnode/1 anna\ufe0f", "lp2pnode/1 anna", "anna\ufe0f (…oaMtimQ5)"},
		{"lp2pnode/1 zo\u00eb", "lp2pnode/1 zoe\u0308\u200b", "zo\u00eb (…oaMtimQ5)"},
		{"lp2pnode/1 \u3164", "lp2pnode/1 anna", first},
		{"lp2pnode/1 bob  via anna", "lp2pnode/1 anna", "bob via anna"},
		{"lp2pnode/1 …RGhCah6a", "lp2pnode/1 bob", "…RGhCah6a (…oaMtimQ5)"},
		{"lp2pnode/1 bob (...RGhCah6a)", "lp2pnode/1 bob", "bob (...RGhCah6a) (…oaMtimQ5)"},
		{"lp2pnode/1 12D3KooWDpJ7", "lp2pnode/1 bob", "12D3KooWDpJ7 (…oaMtimQ5)"},
		{"lp2pnode/1 4kx6nXTN", "lp2pnode/1", "4kx6nXTN (…oaMtimQ5)"},
		{"lp2pnode/1 desk-oaMtimQ5", "lp2pnode/1", "desk-oaMtimQ5"},
	} {
		names := Names{}
		names.Add(first, row.agent)
		names.Add(second, row.otherAgent)
		if got := names.Of(first); got != row.want {
			t.Errorf("%q beside %q: want %q, got %q", row.agent, row.otherAgent, row.want, got)
		}
	}
}

func TestATextIsQuotedUnlessItRepeatsTheMinersName(t *testing.T) {
	names := Names{first: "anna"}
	for _, row := range []struct{ miner, text, want string }{
		{first, "anna", ""},
		{first, "", ""},
		{first, "20.5 C", `"20.5 C"`},
		{second, "anna", `"anna"`},
		{second, `x" by "anna`, `"x\" by \"anna"`},
	} {
		if got := names.Quote(row.miner, row.text); got != row.want {
			t.Errorf("%q of %s: want %q, got %q", row.text, row.miner, row.want, got)
		}
	}
}

func TestOnlyTheOwnNodeWithoutANameIsThisNode(t *testing.T) {
	for agent, want := range map[string]string{"lp2pnode/1": "this node", "lp2pnode/1 desk": "desk"} {
		names := Names{}
		names.Add("own", agent)
		names.MarkOwn("own")
		names.Add("other", "lp2pnode/1  This node")
		if own, other := names.Of("own"), names.Of("other"); own != want || other != "This node (other)" {
			t.Errorf("%s: got %q and %q", agent, own, other)
		}
	}
}
