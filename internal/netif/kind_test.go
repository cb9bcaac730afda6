package netif

import (
	"net"
	"testing"
)

func TestInterfacesAreToldApart(t *testing.T) {
	for _, row := range []struct {
		name                 string
		flags                net.Flags
		isPhysical, isTunnel bool
	}{
		{"eth0", 0, true, false},
		{"wlp3s0", 0, true, false},
		{"ppp0", net.FlagPointToPoint, true, false},
		{"wwan0", net.FlagPointToPoint, true, false},
		{"tap0", 0, false, true},
		{"Tailscale", 0, false, true},
		{"nordlynx", net.FlagPointToPoint, false, true},
		{"lo", net.FlagLoopback, false, false},
		{"docker0", 0, false, false},
		{"virbr0", 0, false, false},
		{"lxdbr0", 0, false, false},
	} {
		i := Interface{Name: row.name, Flags: row.flags}
		if i.IsPhysical() != row.isPhysical || i.IsTunnel() != row.isTunnel {
			t.Errorf("want %+v, got physical %t and tunnel %t", row, i.IsPhysical(), i.IsTunnel())
		}
	}
}
