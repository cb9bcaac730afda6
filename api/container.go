package api

import (
	"net"
	"os"
	"slices"

	"github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/lp2pnode/lp2pnode/api/client"
)

// status is a client.Status as the route sends it, with a fact that only the web UI needs.
type status struct {
	client.Status
	ContainerAddress bool `json:"container_address,omitempty" doc:"the first address belongs to the node's container, so other machines may need the address of its host with a published port"`
}

// isContainerAddress reports whether the process runs in a container, and the first of a node's addresses is one of that
// container's interfaces. An announced address is usually not. Our images, Podman and systemd set the variable.
func isContainerAddress(addrs []string) bool {
	if os.Getenv("container") == "" || len(addrs) == 0 {
		return false
	}
	first, err := multiaddr.NewMultiaddr(addrs[0])
	if err != nil {
		return false
	}
	ip, err := manet.ToIP(first)
	if err != nil { // It is a name.
		return false
	}
	own, _ := net.InterfaceAddrs() // The hint is not worth a failure of the status.
	return slices.ContainsFunc(own, func(a net.Addr) bool {
		prefix, isIP := a.(*net.IPNet)
		return isIP && prefix.IP.Equal(ip)
	})
}
