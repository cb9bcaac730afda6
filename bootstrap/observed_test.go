package bootstrap

import (
	"errors"
	"fmt"
	"net"
	"strings"
	"testing"

	"github.com/libp2p/go-libp2p/p2p/net/swarm"
	ma "github.com/multiformats/go-multiaddr"
)

func TestErrorOfTheMainAddressComesFirstAmongMany(t *testing.T) {
	failed := &swarm.DialError{}
	for i := range 5 {
		addr := ma.StringCast(fmt.Sprintf("/ip4/192.0.2.%d/tcp/1", i))
		failed.DialErrors = append(failed.DialErrors, swarm.TransportError{Address: addr, Cause: errors.New(fmt.Sprint("error ", i))})
	}
	got := reasonAt([]ma.Multiaddr{failed.DialErrors[4].Address, failed.DialErrors[1].Address}, failed)
	if got != "/ip4/192.0.2.4/tcp/1: error 4; /ip4/192.0.2.0/tcp/1: error 0; /ip4/192.0.2.1/tcp/1: error 1" {
		t.Error(got)
	}
}

func TestLogSpeaksOfALANOnlyIfAnInterfaceLeadsToOne(t *testing.T) {
	for names, want := range map[string]bool{"lo": false, "docker0": false, "eth0": true, "docker0 wlan0": true} {
		var used []lanInterface
		for name := range strings.FieldsSeq(names) {
			i := net.Interface{Name: name, Flags: net.FlagRunning}
			if name == "lo" {
				i.Flags |= net.FlagLoopback
			}
			used = append(used, lanInterface{Interface: i})
		}
		if got := describeSearch(used); strings.Contains(got, "on the LAN") != want {
			t.Errorf("%s: got %q", names, got)
		}
	}
}
