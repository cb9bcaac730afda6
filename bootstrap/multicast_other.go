//go:build !linux

package bootstrap

import "net"

// bindToInterface does nothing, because here a socket receives only the multicasts that it has joined.
func bindToInterface(*net.UDPConn, *net.Interface) {}
