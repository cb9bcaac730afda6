package bootstrap

import (
	"encoding/json/v2"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"
)

const (
	// legacyBookVersion is what release d2e1cd1 wrote. It is older than bookVersion 1, so the
	// next version of the file is 3.
	legacyBookVersion = 2
	lastLegacySeen    = 253402300799 // Unix seconds; JSON has no time after the year 9999
)

// legacyBookFile is the peer book of d2e1cd1.
type legacyBookFile struct {
	Version int `json:"version"`
	Peers   []struct {
		ID      peer.ID        `json:"id"`
		Addrs   []ma.Multiaddr `json:"addresses"`
		Seen    uint64         `json:"seen"` // Unix seconds
		Subnet  string         `json:"group"`
		Dialled bool           `json:"tried"`
	} `json:"peers"`
	Anchors []peer.ID `json:"anchors"`
	Entries []struct {
		Text string    `json:"entry"`
		IDs  []peer.ID `json:"ids"` // that answered there
	} `json:"entries"`
}

// decodeLegacyBook converts a book of d2e1cd1, and reports whether data is one. The bootstrap
// address at which a peer answered becomes one of its addresses.
func decodeLegacyBook(data []byte) (bookFile, bool) {
	var old legacyBookFile
	if json.Unmarshal(data, &old, json.RejectUnknownMembers(true)) != nil || old.Version != legacyBookVersion || len(old.Peers) > maxHandshaked {
		return bookFile{}, false
	}
	answeredAt := map[peer.ID][]ma.Multiaddr{}
	for _, e := range old.Entries {
		if entry, err := parseEntry(e.Text); err == nil {
			for _, id := range e.IDs {
				answeredAt[id] = append(answeredAt[id], entry.Addr)
			}
		}
	}
	file := bookFile{Version: bookVersion, Anchors: old.Anchors}
	for _, p := range old.Peers {
		known := knownPeer{ID: p.ID, Seen: time.Unix(int64(min(p.Seen, lastLegacySeen)), 0).UTC(), Subnet: p.Subnet, Dialled: p.Dialled}
		known.addAddrs(ma.FilterAddrs(slices.Concat(p.Addrs, answeredAt[p.ID]), usable)) // d2e1cd1 kept others too
		if len(known.Addrs) > 0 {
			file.Peers = append(file.Peers, known)
		}
	}
	return file, true
}
