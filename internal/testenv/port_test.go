package testenv

import (
	"net"
	"strconv"
	"testing"
)

func TestFreePortsAreDistinctAndUnused(t *testing.T) {
	claimBlock()
	busy := strconv.Itoa(ports.next + 1)
	if l, err := net.Listen("tcp", "127.0.0.1:"+busy); err == nil { // Otherwise it is busy anyway.
		defer l.Close()
	}
	given := map[string]bool{busy: true}
	for range portsPerBlock + 2 {
		port := FreePort()
		number, _ := strconv.Atoi(port)
		if given[port] || number < firstPort || number >= 32768 {
			t.Fatalf("got port %s after %v", port, given)
		}
		given[port] = true
		if l, err := net.Listen("tcp", "127.0.0.1:"+strconv.Itoa(number-number%portsPerBlock)); err == nil {
			_ = l.Close()
			t.Fatalf("another process could claim port %s", port)
		}
	}
}
