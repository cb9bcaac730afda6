package archive

import (
	"os"
	"testing"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/records/loglink"
)

// ReplaceSync makes a test's function stand for each sync of a log or a receipt file.
func ReplaceSync(t *testing.T, sync func(*os.File) error) {
	before := syncFile
	syncFile = sync
	t.Cleanup(func() { syncFile = before })
}

// LostLinks is lostLinks for the file at a path.
func LostLinks(path string, key chain.Address, latest loglink.Start, isLost func(*chain.Receipt) (bool, error)) ([]loglink.Link, error) {
	return lostLinks(linksFile{path, key}, latest, isLost)
}
