package testenv

import (
	"math/rand/v2"
	"net"
	"strconv"
	"sync"
)

// The ports lie below those that systems hand out to connections and to listeners on port 0. A process claims a
// block of them by listening on its first port, so that tests of other packages keep away.
const (
	firstPort     = 12_000
	portsPerBlock = 50
	portBlocks    = 320
	maxClaims     = portBlocks / 2 // A process that needs more has long finished with its first ports.
)

var ports struct {
	sync.Mutex
	claims    []net.Listener // The garbage collector would close them.
	next, end int
}

// FreePort returns a TCP port of loopback that neither the system nor another test takes. It is for a program that has to
// know its port in advance or keep it over a restart, and for an address at which nothing listens. It panics if there is none.
func FreePort() string {
	ports.Lock()
	defer ports.Unlock()
	for {
		if ports.next == ports.end {
			claimBlock()
		}
		port := strconv.Itoa(ports.next)
		ports.next++
		// A trial listener could outlive this call in a child process that is just being started, so the check is a dial.
		conn, err := net.Dial("tcp", "127.0.0.1:"+port)
		if err != nil {
			return port
		}
		_ = conn.Close() // Some program of this machine has the port.
	}
}

// FreeAddress returns a FreePort with its host, as in 127.0.0.1:12345.
func FreeAddress() string { return "127.0.0.1:" + FreePort() }

func claimBlock() {
	if len(ports.claims) == maxClaims {
		_ = ports.claims[0].Close() // Nobody has connected.
		ports.claims = ports.claims[1:]
	}
	for _, block := range rand.Perm(portBlocks) {
		first := firstPort + block*portsPerBlock
		if claim, err := net.Listen("tcp", "127.0.0.1:"+strconv.Itoa(first)); err == nil {
			ports.claims = append(ports.claims, claim)
			ports.next = first + 1
			ports.end = first + portsPerBlock
			return
		}
	}
	panic("no port of loopback is free")
}
