package bootstrap

import (
	"net"
	"syscall"
)

// bindToInterface spares a socket the packets of other interfaces, which Linux otherwise copies to every
// socket of the port. Before Linux 5.7 that needs privileges, and the reader discards those packets instead.
func bindToInterface(conn *net.UDPConn, on *net.Interface) {
	if raw, err := conn.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) { _ = syscall.BindToDevice(int(fd), on.Name) })
	}
}
