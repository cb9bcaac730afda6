package web

import (
	"bytes"
	"io/fs"
	"reflect"
	"testing"
	"testing/fstest"

	"github.com/lp2pnode/lp2pnode/test/tier"
)

// TestCloneWithCRLFBuildsTheSamePages covers the default of Git for Windows.
func TestCloneWithCRLFBuildsTheSamePages(t *testing.T) {
	tier.Need(t, tier.Slow)
	clone := fstest.MapFS{}
	names, err := fs.Glob(embedded, "*/*")
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range names {
		clone[name] = &fstest.MapFile{Data: bytes.ReplaceAll([]byte(source(embedded, name)), []byte("\n"), []byte("\r\n"))}
	}
	want, err := Checker(nil)
	if err != nil {
		t.Fatal(err)
	}
	if got, err := checkerOf(clone, nil); err != nil || !bytes.Equal(got, want) || bytes.Contains(got, []byte("\r")) {
		t.Errorf("the checker differs: %v", err)
	}
	if !reflect.DeepEqual(loadFiles(clone), loadFiles(embedded)) {
		t.Error("the node's page differs")
	}
}
