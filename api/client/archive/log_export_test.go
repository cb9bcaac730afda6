package archive

import (
	"os"
	"testing"
)

// ReplaceSync makes a test's function stand for each sync of a log or a receipt file.
func ReplaceSync(t *testing.T, sync func(*os.File) error) {
	before := syncFile
	syncFile = sync
	t.Cleanup(func() { syncFile = before })
}
