package problems

import "regexp"

// firstDial matches the first element of a list of multiaddrs with their errors.
var firstDial = regexp.MustCompile(`^/\S+: ([^;]+)`)

// Brief shortens the error of a missing peer for a list. The nodes of all releases give an error for each address that
// they have dialled, of which Brief returns the first, without the address. Any other text stays as it is.
func Brief(errorOfPeer string) string {
	if found := firstDial.FindStringSubmatch(errorOfPeer); found != nil {
		return found[1]
	}
	return errorOfPeer
}
