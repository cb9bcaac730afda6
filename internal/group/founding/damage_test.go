package founding_test

import (
	"bytes"
	"errors"
	"io"
	"io/fs"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/internal/group/founding"
	"github.com/lp2pnode/lp2pnode/internal/safefile/datadir"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// listed returns a member that has the list of two organisations, and has not confirmed it.
func listed(t *testing.T) (*organisation, *founding.State) {
	north, east := newOrganisation("north"), newOrganisation("east")
	_, token := north.invite(t, "east")
	return east, must(founding.Join(t.Context(), east.Config, token))
}

// harmed returns copies of a disk on which a file is empty, is cut, or has a flipped bit.
func harmed(disk *vfs.MemFS, name string, flips int) (copies []*vfs.MemFS) {
	rng := rand.New(rand.NewPCG(38, 1))
	whole := must(io.ReadAll(must(disk.Open(dir + "/" + name))))
	contents := [][]byte{nil, whole[:len(whole)/2]}
	for range flips {
		flipped := bytes.Clone(whole)
		flipped[rng.IntN(len(whole)-1)] ^= 1 << rng.IntN(8) // before the line end
		contents = append(contents, flipped)
	}
	for _, content := range contents {
		other := vfs.NewMem()
		must(vfs.Clone(disk, other, dir, dir))
		must(0, datadir.Replace(other, dir+"/"+name, content))
		copies = append(copies, other)
	}
	return copies
}

func TestDamagedFoundingGivesNoOtherChain(t *testing.T) {
	east, whole := listed(t)
	everybody := func(peer.ID) bool { return true }
	for i, disk := range harmed(east.disk, founding.FileName, tier.Size(30, 300, 3000)) {
		s, err := founding.Load(disk, dir)
		if err == nil && (s.Confirmed || s.Rules().Genesis().Hash != whole.Rules().Genesis().Hash || !slices.Equal(s.Entries(everybody), whole.Entries(everybody))) {
			t.Errorf("harm %d gives %+v", i, s)
		}
		if node.Join(disk, dir, node.LANParams(), nil) == nil {
			t.Errorf("after harm %d, the directory takes another chain", i)
		}
	}
}

func TestFoundedNodeStartsClosedWithDamagedFiles(t *testing.T) {
	tier.Need(t, tier.Processes)
	east, s := listed(t)
	must(0, east.finish(east.disk, s))
	for _, name := range []string{founding.FileName, founding.WriterFile} {
		for i, disk := range harmed(east.disk, name, 2) {
			n := nodetest.Start(t, east.plainStart(disk))
			if n.Rules().Genesis().Hash != s.Rules().Genesis().Hash || n.Admission().Members().Admits("a stranger") {
				t.Errorf("after harm %d to %s, the node is open or has another chain", i, name)
			}
			if name == founding.WriterFile {
				nodetest.Await(t, "the order set aside", func() bool {
					_, err := disk.Stat(dir + "/" + name)
					return errors.Is(err, fs.ErrNotExist)
				})
				must(disk.Stat(dir + "/" + name + ".damaged"))
			}
			n.Stop()
		}
	}
}
