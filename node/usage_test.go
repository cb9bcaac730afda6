package node_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/node/nodetest"
)

func TestSizeOfAYoungStoreFollowsItsFiles(t *testing.T) {
	t.Parallel()
	cfg := nodetest.Config()
	cfg.DataDir = t.TempDir()
	cfg.Params.InitialDifficulty = 1
	n := nodetest.Start(t, cfg)
	for i := range 40 {
		if err := n.SubmitBlock(t.Context(), nextBlock(t, n, fmt.Sprint(i, strings.Repeat("x", 100)))); err != nil {
			t.Fatal(err)
		}
	}
	var files float64
	err := filepath.Walk(filepath.Join(cfg.DataDir, "chain"), func(_ string, info os.FileInfo, err error) error {
		if err == nil && info.Mode().IsRegular() {
			files += float64(info.Size())
		}
		return err
	})
	if got := float64(n.Usage().StoreBytes); err != nil || got < 0.9*files || got > 1.1*files {
		t.Errorf("want about %.0f bytes, got %.0f, %v", files, got, err)
	}
}
