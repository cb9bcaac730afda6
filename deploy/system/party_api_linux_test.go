package system_test

import (
	"path/filepath"
	"strings"

	"github.com/lp2pnode/lp2pnode/api/client"
)

// api returns a client of a loopbackParty's node.
func (p *party) api() *client.Client {
	address := strings.TrimSpace(p.output("echo $LP2P_API"))
	return client.New(address).UseLocalToken(filepath.Join(p.home, ".local/share/lp2pnode"))
}
