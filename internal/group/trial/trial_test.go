package trial_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/store"
	"github.com/lp2pnode/lp2pnode/internal/group/trial"
	"github.com/lp2pnode/lp2pnode/internal/safefile/datadir"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/keys"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
)

const dir = "/data"

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// config returns the settings for a chain that is quick to mine.
func config(disk vfs.FS, chainID string) node.Config {
	cfg := nodetest.Config()
	cfg.Params.ChainID = chainID
	cfg.Params.Timestamp = 1
	cfg.Params.InitialDifficulty = 1
	cfg.FS = disk
	cfg.DataDir = dir
	return cfg
}

func rulesOf(t *testing.T, chainID string) *chain.Rules {
	rules, err := chain.NewRules(config(nil, chainID).Params)
	must(t, err)
	return rules
}

func replacement(t *testing.T, disk vfs.FS) trial.Replacement {
	return trial.Replacement{FS: disk, Dir: dir, Trial: rulesOf(t, "trial"), Next: rulesOf(t, "next").Genesis().Hash}
}

// prepare writes a marked trial, on whose node it calls the steps. It returns the node's ID.
func prepare(t *testing.T, cfg node.Config, steps ...func(*testing.T, *node.Node)) string {
	must(t, trial.Mark(cfg.FS, dir))
	n := nodetest.Open(t, cfg)
	for _, step := range steps {
		step(t, n)
	}
	must(t, n.Close())
	return n.ID()
}

func mine(t *testing.T, n *node.Node) {
	block, _, err := n.Ledger().Template(chain.Address(n.ID()), "")
	must(t, err)
	block.Hash = block.ComputeHash()
	_, err = n.Ledger().AddBlocks(chain.Source{Origin: chain.FromMiner}, chain.NewBlock(block.Header, block.Transactions))
	must(t, err)
}

func record(t *testing.T, n *node.Node) {
	key := keys.Generate()
	tx := n.Rules().Sign(chain.Transaction{From: key.Address(), Data: "minutes"}, key.Private().Seed())
	must(t, n.Ledger().Transactions().AddTransactions(chain.Source{Origin: chain.FromAPI}, tx)[0].Err)
}

func heightIn(t *testing.T, disk vfs.FS, path string) uint64 {
	if exists, _ := store.Exists(path, disk); !exists {
		return 0
	}
	cfg := config(disk, "trial")
	cfg.DataDir = path
	d, err := node.OpenDirectory(cfg, node.ReadOnly)
	must(t, err)
	defer d.Close()
	return d.Ledger().Tip().Tip.Height
}

func TestTrialThatIsWantedIsKept(t *testing.T) {
	for name, row := range map[string]struct {
		prepare func(*testing.T, node.Config)
		reason  string
	}{
		"pending": {func(t *testing.T, cfg node.Config) { prepare(t, cfg, record) }, "a transaction"},
		"mined":   {func(t *testing.T, cfg node.Config) { prepare(t, cfg, record, mine, mine) }, "a transaction"},
		"members": {func(t *testing.T, cfg node.Config) {
			cfg.MembersOnly = true
			prepare(t, cfg)
		}, "a member list"},
		"unmarked": {func(t *testing.T, cfg node.Config) {
			prepare(t, cfg)
			must(t, trial.Unmark(cfg.FS, dir))
		}, "was chosen"},
		"other database": {func(t *testing.T, cfg node.Config) { prepare(t, config(cfg.FS, "other")) }, "cannot be checked"},
	} {
		t.Run(name, func(t *testing.T) {
			disk := vfs.NewMem()
			row.prepare(t, config(disk, "trial"))
			before := disk.String()
			_, err := replacement(t, disk).SetAside()
			if !errors.Is(err, trial.ErrKept) || !strings.Contains(err.Error(), row.reason) {
				t.Errorf("want the reason %q, got %v", row.reason, err)
			}
			if after := disk.String(); after != before {
				t.Errorf("the directory has changed from\n%s\nto\n%s", before, after)
			}
		})
	}
}

func TestTrialOfARunningNodeIsKept(t *testing.T) {
	disk := vfs.NewMem()
	must(t, trial.Mark(disk, dir))
	nodetest.Open(t, config(disk, "trial"))
	if _, err := replacement(t, disk).SetAside(); !errors.As(err, new(*store.LockedError)) {
		t.Errorf("want an error for a directory in use, got %v", err)
	}
}

func TestRestoredMemberListOfTheNextChainIsNoObstacle(t *testing.T) {
	disk := vfs.NewMem()
	prepare(t, config(disk, "trial"))
	owner := config(vfs.NewMem(), "next")
	owner.MembersOnly = true
	list := nodetest.Open(t, owner).Admission().Members().Document().Line()
	must(t, datadir.Replace(disk, dir+"/members.json", list))
	aside, err := replacement(t, disk).SetAside()
	must(t, err)
	if names, _ := disk.List(dir); aside != "" || slices.Contains(names, "trial.old") || !slices.Contains(names, "members.json") {
		t.Errorf("want the list kept and nothing left of a trial without blocks, got %q and %q", aside, names)
	}
}

// TestReplacementSurvivesACrashAtEachStep ends the process, and cuts the power, before each operation on the disk.
func TestReplacementSurvivesACrashAtEachStep(t *testing.T) {
	disk := vfs.NewCrashableMem()
	id := prepare(t, config(disk, "trial"), mine, mine)
	must(t, datadir.Replace(disk, dir+"/max-hashrate.txt", []byte("5\n")))
	var crashes []*vfs.MemFS
	var last string
	keep := func(clone *vfs.MemFS) {
		if listing := clone.String(); listing != last {
			last = listing
			crashes = append(crashes, clone)
		}
	}
	crash := func(op errorfs.Op) error {
		isOfDatabase := strings.HasPrefix(op.Path, dir+"/chain/") // which is only read
		if op.Kind.ReadOrWrite() == errorfs.OpIsWrite && !isOfDatabase {
			keep(disk.CrashClone(vfs.CrashCloneCfg{}))
			everything := vfs.NewMem()
			_, err := vfs.Clone(disk, everything, dir, dir)
			must(t, err)
			keep(everything)
		}
		return nil
	}
	aside, err := replacement(t, errorfs.Wrap(disk, errorfs.InjectorFunc(crash))).SetAside()
	if err != nil || aside != dir+"/trial.old" || len(crashes) < 8 {
		t.Fatalf("got %q, %v and %d crashes", aside, err, len(crashes))
	}
	for i, disk := range append(crashes, disk) {
		t.Run(fmt.Sprint(i), func(t *testing.T) {
			if _, err := node.ReadGenesis(disk, dir); err == nil { // the next start finds the trial again
				_, err := replacement(t, disk).SetAside()
				must(t, err)
			}
			if n := nodetest.Open(t, config(disk, "next")); n.ID() != id {
				t.Errorf("the node's key has changed from %s to %s", id, n.ID())
			}
			if height := max(heightIn(t, disk, aside), heightIn(t, disk, aside+"-2")); height != 2 {
				t.Errorf("want two blocks set aside, got %d in\n%s", height, disk)
			}
			if _, err := disk.Stat(dir + "/max-hashrate.txt"); err == nil {
				t.Error("the next chain has inherited the limit of the trial's miner")
			}
		})
	}
}

func TestRunningNodeRemovesTheMarkOfATrialThatIsWanted(t *testing.T) {
	onTrial := func(disk vfs.FS) node.Config {
		cfg := config(disk, "")
		cfg.Params = node.LANParams()
		return cfg
	}
	for name, want := range map[string]func(*testing.T, node.Config){
		"bootstrap peer": func(t *testing.T, cfg node.Config) {
			cfg.Bootstrap = nodetest.Start(t, onTrial(vfs.NewMem())).Addrs()
			nodetest.Start(t, cfg)
		},
		"transaction": func(t *testing.T, cfg node.Config) {
			n := nodetest.Start(t, cfg)
			stranger := onTrial(vfs.NewMem())
			stranger.Bootstrap = n.Addrs()
			nodetest.AwaitPeers(t, 1, n, nodetest.Start(t, stranger))
			n.Stop()
			if !trial.IsMarked(cfg.FS, dir) {
				t.Fatal("a peer that the user has not named has removed the mark")
			}
			record(t, nodetest.Start(t, cfg).Node)
		},
		"member list": func(t *testing.T, cfg node.Config) {
			cfg.MembersOnly = true
			nodetest.Start(t, cfg)
		},
	} {
		t.Run(name, func(t *testing.T) {
			disk := vfs.NewMem()
			must(t, trial.Mark(disk, dir))
			want(t, onTrial(disk))
			nodetest.Await(t, "the removal of the mark", func() bool { return !trial.IsMarked(disk, dir) })
		})
	}
}
