package problems

import (
	"regexp"
	"strings"
)

// firstDial matches the first element of a list of multiaddrs with their errors.
var firstDial = regexp.MustCompile(`^/\S+: ([^;]+)`)

// Brief shortens the error of a missing peer for a list. A node gives an error for each address that
// it has dialled. Brief returns that of the peer's main address, or else the first, without the address. Any other
// text stays as it is.
func Brief(errorOfPeer, mainAddress string) string {
	if at := strings.Index(errorOfPeer, "; "+mainAddress+": "); at >= 0 && firstDial.MatchString(errorOfPeer) {
		errorOfPeer = errorOfPeer[at+len("; "):]
	}
	if found := firstDial.FindStringSubmatch(errorOfPeer); found != nil {
		return found[1]
	}
	return errorOfPeer
}
