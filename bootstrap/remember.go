package bootstrap

import (
	"log/slog"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/libp2p/go-libp2p/core/peer"
)

// Remember adds a peer that was reached at the time seen to a peer book, so that the next start
// of the node dials it. No node may be using the book.
func Remember(disk vfs.FS, path string, info peer.AddrInfo, seen time.Time) error {
	book := openBook(disk, path, slog.New(slog.DiscardHandler))
	book.recordHandshake(peerInfo{id: info.ID, addrs: info.Addrs, dialled: true}, seen)
	return book.write()
}
