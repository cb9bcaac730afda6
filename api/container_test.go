package api

import "testing"

func TestOnlyAnOwnAddressInAContainerIsMarked(t *testing.T) {
	const own, announced = "/ip4/127.0.0.1/tcp/9470", "/ip4/203.0.113.77/tcp/9480"
	for _, row := range []struct {
		container string
		addrs     []string
		want      bool
	}{
		{"docker", []string{own}, true},
		{"", []string{own}, false},
		{"docker", []string{announced, own}, false},
		{"docker", []string{"/dns4/node.example.org/tcp/9470"}, false},
		{"docker", nil, false},
	} {
		t.Setenv("container", row.container)
		if got := isContainerAddress(row.addrs); got != row.want {
			t.Errorf("%+v: got %t", row, got)
		}
	}
}
