package node_test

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

const trialDir = "/data"

func chainConfig(disk vfs.FS, chainID string) node.Config {
	cfg := nodetest.Config()
	cfg.Params.ChainID = chainID
	cfg.Params.Timestamp = 1
	cfg.Params.InitialDifficulty = 1
	cfg.FS = disk
	cfg.DataDir = trialDir
	return cfg
}

func rulesOf(t *testing.T, chainID string) *chain.Rules {
	rules, err := chain.NewRules(chainConfig(nil, chainID).Params)
	succeed(t, err)
	return rules
}

func replacement(t *testing.T, disk vfs.FS) trial.Replacement {
	return trial.Replacement{FS: disk, Dir: trialDir, Next: rulesOf(t, "next").Genesis().Hash}
}

// prepareTrial writes a marked trial, on whose node it calls the steps. It returns the node's ID.
func prepareTrial(t *testing.T, cfg node.Config, steps ...func(*testing.T, *node.Node)) string {
	succeed(t, trial.Mark(cfg.FS, trialDir))
	n := nodetest.Open(t, cfg)
	for _, step := range steps {
		step(t, n)
	}
	succeed(t, n.Close())
	return n.ID()
}

func mine(t *testing.T, n *node.Node) {
	block, _, err := n.Ledger().Template(chain.Address(n.ID()), "")
	succeed(t, err)
	block.Hash = block.ComputeHash()
	_, err = n.Ledger().AddBlocks(chain.Source{Origin: chain.FromMiner}, chain.NewBlock(block.Header, block.Transactions))
	succeed(t, err)
}

func newRecord(n *node.Node) *chain.Transaction {
	key := keys.Generate()
	return n.Rules().Sign(chain.Transaction{From: key.Address(), Data: "minutes"}, key.Private().Seed())
}

func record(t *testing.T, n *node.Node) { succeed(t, n.SubmitTransaction(t.Context(), newRecord(n))) }

// onTrial returns the settings for the real built-in chain.
func onTrial(disk vfs.FS) node.Config {
	cfg := chainConfig(disk, "")
	cfg.Params = node.LANParams()
	return cfg
}

func heightIn(t *testing.T, disk vfs.FS, path string) uint64 {
	if exists, _ := store.Exists(path, disk); !exists {
		return 0
	}
	cfg := chainConfig(disk, "trial")
	cfg.DataDir = path
	d, err := node.OpenDirectory(cfg, node.ReadOnly)
	succeed(t, err)
	defer d.Close()
	return d.Ledger().Tip().Tip.Height
}

func TestTrialThatIsWantedIsKept(t *testing.T) {
	for name, row := range map[string]struct {
		prepareTrial func(*testing.T, node.Config)
		reason       string
	}{
		"own record": {func(t *testing.T, cfg node.Config) { prepareTrial(t, onTrial(cfg.FS), record) }, "used"},
		"members": {func(t *testing.T, cfg node.Config) {
			cfg.MembersOnly = true
			prepareTrial(t, cfg)
		}, "a member list"},
		"unmarked": {func(t *testing.T, cfg node.Config) {
			prepareTrial(t, cfg)
			succeed(t, trial.Unmark(cfg.FS, trialDir))
		}, "was chosen"},
	} {
		t.Run(name, func(t *testing.T) {
			disk := vfs.NewMem()
			row.prepareTrial(t, chainConfig(disk, "trial"))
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
	succeed(t, trial.Mark(disk, trialDir))
	nodetest.Open(t, chainConfig(disk, "trial"))
	if _, err := replacement(t, disk).SetAside(); !errors.As(err, new(*store.LockedError)) {
		t.Errorf("want an error for a directory in use, got %v", err)
	}
}

func TestRestoredMemberListOfTheNextChainIsNoObstacle(t *testing.T) {
	disk := vfs.NewMem()
	prepareTrial(t, chainConfig(disk, "trial"))
	owner := chainConfig(vfs.NewMem(), "next")
	owner.MembersOnly = true
	list := nodetest.Open(t, owner).Admission().Members().Document().Line()
	succeed(t, datadir.Replace(disk, trialDir+"/members.json", list))
	aside, err := replacement(t, disk).SetAside()
	succeed(t, err)
	if names, _ := disk.List(trialDir); aside != trialDir+"/trial.old" || !slices.Contains(names, "members.json") {
		t.Errorf("want the list kept and the trial set aside, got %q and %q", aside, names)
	}
}

// TestReplacementSurvivesACrashAtEachStep ends the process, and cuts the power, before each operation on the disk.
func TestReplacementSurvivesACrashAtEachStep(t *testing.T) {
	disk := vfs.NewCrashableMem()
	id := prepareTrial(t, chainConfig(disk, "trial"), mine, mine)
	succeed(t, datadir.Replace(disk, trialDir+"/max-hashrate.txt", []byte("5\n")))
	var crashes []*vfs.MemFS
	var last string
	keep := func(clone *vfs.MemFS) {
		if listing := clone.String(); listing != last {
			last = listing
			crashes = append(crashes, clone)
		}
	}
	crash := func(op errorfs.Op) error {
		if op.Kind.ReadOrWrite() == errorfs.OpIsWrite {
			keep(disk.CrashClone(vfs.CrashCloneCfg{}))
			everything := vfs.NewMem()
			_, err := vfs.Clone(disk, everything, trialDir, trialDir)
			succeed(t, err)
			keep(everything)
		}
		return nil
	}
	aside, err := replacement(t, errorfs.Wrap(disk, errorfs.InjectorFunc(crash))).SetAside()
	if err != nil || aside != trialDir+"/trial.old" || len(crashes) < 8 {
		t.Fatalf("got %q, %v and %d crashes", aside, err, len(crashes))
	}
	for i, disk := range append(crashes, disk) {
		t.Run(fmt.Sprint(i), func(t *testing.T) {
			if _, err := node.ReadGenesis(disk, trialDir); err == nil { // the next start finds the trial again
				_, err := replacement(t, disk).SetAside()
				succeed(t, err)
			}
			if n := nodetest.Open(t, chainConfig(disk, "next")); n.ID() != id {
				t.Errorf("the node's key has changed from %s to %s", id, n.ID())
			}
			if height := max(heightIn(t, disk, aside), heightIn(t, disk, aside+"-2")); height != 2 {
				t.Errorf("want two blocks set aside, got %d in\n%s", height, disk)
			}
			if _, err := disk.Stat(trialDir + "/max-hashrate.txt"); err == nil {
				t.Error("the next chain has inherited the limit of the trial's miner")
			}
		})
	}
}

func TestNothingFromAPeerEndsTheMark(t *testing.T) {
	disk := vfs.NewMem()
	succeed(t, trial.Mark(disk, trialDir))
	peer := nodetest.Start(t, onTrial(vfs.NewMem()))
	record(t, peer.Node)
	cfg := onTrial(disk)
	cfg.Bootstrap = peer.Addrs()
	n := nodetest.Start(t, cfg)
	nodetest.Await(t, "the peer's record", func() bool { return n.Ledger().Pool().Len() == 1 })
	n.Stop()
	_, err := replacement(t, disk).SetAside()
	succeed(t, err)
}

func TestOnlyAnAcceptedTransactionEndsTheMark(t *testing.T) {
	disk := vfs.NewMem()
	succeed(t, trial.Mark(disk, trialDir))
	n := nodetest.Open(t, onTrial(disk))
	key := keys.Generate()
	unfunded := n.Rules().Sign(chain.Transaction{From: key.Address(), To: keys.Generate().Address(), Amount: 1}, key.Private().Seed())
	if err := n.SubmitTransaction(t.Context(), unfunded); err == nil || !trial.IsMarked(disk, trialDir) {
		t.Fatalf("want a refusal that leaves the mark, got %v", err)
	}
	succeed(t, n.SubmitTransactions(t.Context(), unfunded, newRecord(n))[1])
	if trial.IsMarked(disk, trialDir) {
		t.Error("the node has answered before it removed the mark")
	}
}

// An earlier release accepts a record without removing the mark.
func TestRecordOnAMarkedTrialMovesAsideWithItsBlock(t *testing.T) {
	disk := vfs.NewMem()
	prepareTrial(t, chainConfig(disk, "trial"), record, mine)
	succeed(t, trial.Mark(disk, trialDir))
	aside, err := replacement(t, disk).SetAside()
	succeed(t, err)
	if height := heightIn(t, disk, aside); height != 1 {
		t.Errorf("want one block set aside, got %d", height)
	}
}

func TestProvisionalTrialTakesNoTransactionMeantForAPeersChain(t *testing.T) {
	withholding := chainConfig(vfs.NewMem(), "lab")
	withholding.ShareGenesis = false
	lab := nodetest.Start(t, withholding)
	for _, isInMemory := range []bool{false, true} {
		disk := vfs.NewMem()
		cfg := onTrial(disk)
		cfg.Bootstrap = lab.Addrs()
		if isInMemory {
			cfg.DataDir = ""
			cfg.Provisional = true
		} else {
			succeed(t, trial.Mark(disk, trialDir))
		}
		n := nodetest.Start(t, cfg)
		stranger := onTrial(vfs.NewMem())
		stranger.Bootstrap = n.Addrs()
		nodetest.Start(t, stranger)
		nodetest.Await(t, "the stranger", func() bool { return len(n.Network().Nodes()) == 1 })
		err := n.SubmitTransaction(t.Context(), newRecord(n.Node))
		if !errors.Is(err, chain.ErrInvalidState) || n.Ledger().Pool().Len() > 0 {
			t.Fatalf("in memory %v: want a refusal, got %v", isInMemory, err)
		}
		if !isInMemory {
			succeed(t, trial.Unmark(disk, trialDir)) // as chain use does
			record(t, n.Node)
		}
	}
}

func TestProvisionalTrialTakesTransactionsOnceABootstrapPeerIsOnIt(t *testing.T) {
	peer := nodetest.Start(t, onTrial(vfs.NewMem()))
	cfg := onTrial(vfs.NewMem())
	succeed(t, trial.Mark(cfg.FS, trialDir))
	cfg.Bootstrap = peer.Addrs()
	n := nodetest.Start(t, cfg)
	nodetest.Await(t, "the peer", func() bool { return len(n.Network().Nodes()) == 1 })
	record(t, n.Node)
}
