package system_test

import (
	"os"
	"path"
	"path/filepath"
	"testing"

	"github.com/lp2pnode/lp2pnode/internal/safefile/datadir"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// TestRestoredMemberFindsItsPeersOrSaysSo restores a member at an address that the other one does not know.
func TestRestoredMemberFindsItsPeersOrSaysSo(t *testing.T) {
	tier.Need(t, tier.Processes)
	t.Parallel() // it mostly waits
	east := foundLedger(t, "north", "east")[1]
	dir := filepath.Join(east.home, ".local/share/lp2pnode")
	east.says("lp2pnode record --text first --wait", 0, "")
	east.says("lp2pnode backup snapshot --snapshot && lp2pnode backup quick --quick && lp2pnode token add reader", 0, "")

	files, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range files {
		isListed := func(e datadir.Entry) bool {
			matches, _ := path.Match(e.Name, file.Name())
			isPartial, _ := path.Match(e.Name+"*"+datadir.PartialSuffix, file.Name())
			return matches || isPartial
		}
		if datadir.Names(isListed) == nil {
			t.Errorf("datadir.Table lacks %s", file.Name())
		}
	}

	east.killCommand()
	east.says("lp2pnode restore quick --data-dir from-quick", 0, "needs --bootstrap")
	// A node that has started once on the empty disk has left a book without peers.
	east.says(`mkdir -m 700 restored && echo '{"peers":[],"version":2}' >restored/peers.json`, 0, "")
	east.says("lp2pnode restore snapshot --data-dir restored --json", 0, `"needs_bootstrap":false`)
	east.says("cp -p "+dir+"/node.key restored", 0, "")
	restored := newProcess(t, "restored", filepath.Join(east.dir, "restored"))
	restored.run()
	restored.await("its peer", func() bool { return restored.status().Peers == 1 })
}
