package problems

import "testing"

func TestBriefGivesTheErrorOfTheMainAddress(t *testing.T) {
	const list = "/ip4/10.8.0.2/tcp/1: unreachable; /ip4/192.0.2.1/tcp/10: timeout; /ip4/192.0.2.1/tcp/1: refused"
	for _, row := range []struct{ text, address, want string }{
		{list, "/ip4/192.0.2.1/tcp/1", "refused"},
		{list, "/ip4/10.8.0.2/tcp/1", "unreachable"},
		{list, "/dns4/example.org/tcp/1", "unreachable"},
		{list, "", "unreachable"},
		{"no such host; try again", "/dns4/example.org/tcp/1", "no such host; try again"},
	} {
		if got := Brief(row.text, row.address); got != row.want {
			t.Errorf("%s: want %q, got %q", row.address, row.want, got)
		}
	}
}
