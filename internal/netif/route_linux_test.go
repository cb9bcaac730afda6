package netif

import (
	"net"
	"testing"
)

func TestRouteToThisMachineIsLoopback(t *testing.T) {
	if i, found := Route(net.IPv4(127, 0, 0, 1)); !found || i.Flags&net.FlagLoopback == 0 {
		t.Errorf("got %+v, %t", i, found)
	}
	if i, found := Route(nil); found {
		t.Errorf("without an address, got %+v", i)
	}
}
