package follower

import (
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/records/loglink"
)

// LostLinks is lostLinks for the file at a path.
func LostLinks(path string, key chain.Address, latest loglink.Start, isLost func(*chain.Receipt) (bool, error)) ([]loglink.Link, error) {
	return lostLinks(linksFile{path, key}, latest, isLost)
}
