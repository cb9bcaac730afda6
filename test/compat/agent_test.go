package compat_test

import (
	"crypto/ed25519"
	"net"
	"os"
	"path/filepath"

	"golang.org/x/crypto/ssh/agent"
)

// useAgent leaves the files of a signing key and of a node key that are in an ssh-agent.
func (p *program) useAgent() {
	keys := agent.NewKeyring()
	check(p.t, keys.Add(agent.AddedKey{PrivateKey: ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)), Comment: "clerk"}))
	dir, err := os.MkdirTemp("", "agent") // the path of a socket has to be short
	check(p.t, err)
	defer os.RemoveAll(dir)
	listener, err := net.Listen("unix", filepath.Join(dir, "socket"))
	check(p.t, err)
	defer listener.Close()
	go func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			_ = agent.ServeAgent(keys, conn) // until the command ends
			_ = conn.Close()
		}
	}()
	p.env = []string{"SSH_AUTH_SOCK=" + listener.Addr().String()}
	p.json("key add", "clerk --ssh-agent clerk --data-dir agent")
	p.json("validator address", "--node-key-agent clerk --data-dir agent")
	p.env = nil
	p.keepOutput("validator address", "--data-dir agent")
	p.keepOutput("key list", "--data-dir agent")
}
