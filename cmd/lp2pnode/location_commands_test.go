package main

import (
	"encoding/json"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/group/trial"
	"github.com/lp2pnode/lp2pnode/internal/userdir"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/keys"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
)

// useServiceDir hides the services of this machine from a test, and returns the directory that replaces theirs.
func useServiceDir(t *testing.T) string {
	original := serviceDir
	t.Cleanup(func() { serviceDir = original })
	serviceDir = filepath.Join(t.TempDir(), "lp2pnode")
	return serviceDir
}

// forgetAPI removes the variable by which a desk names a node.
func (d *desk) forgetAPI() {
	d.env = slices.DeleteFunc(d.env, func(entry string) bool { return strings.HasPrefix(entry, "LP2P_API=") })
}

func TestListShowsTheStateOfEachChain(t *testing.T) {
	useServiceDir(t)
	d, usual := newHome(t)
	putChain(t, usual+"-earlier", "earlier")
	markEnded(t, usual+"-earlier")
	d.serveUnion(usual+"-union", keys.Generate())
	d.want("chain list", exitSuccess, `^CHAIN +STATE +GENESIS +DATA DIRECTORY\nlan \* +stopped, trial +\w{12} .*lp2pnode\n`+
		`earlier +stopped, ended .*lp2pnode-earlier\nunion +running +\w{12} .*lp2pnode-union\n$`)

	d.want("chain use earlier", exitSuccess, "the ended chain earlier")
	if err := os.RemoveAll(usual + "-earlier"); err != nil {
		t.Fatal(err)
	}
	_, stdout, _ := execute(t, d.env, "chain", "list", "--json")
	var list []listedChain
	want := listedChain{DataDir: usual + "-earlier", State: stateMissing, IsDefault: true, IsChosen: true}
	if err := json.Unmarshal([]byte(stdout), &list); err != nil || len(list) != 3 || list[0].IsDefault || list[2] != want {
		t.Errorf("want the chosen directory as missing, got %v\n%s", err, stdout)
	}
	d.want("chain forget "+usual+"-earlier", exitSuccess, "^Forgot.*\nIt was your default. No chain is chosen")
	d.want("chain list", exitSuccess, `\nlan \* `)
}

func TestChosenNodeIsFoundAtAnyAddress(t *testing.T) {
	d, usual := newHome(t)
	ledger, writer, clerk := filepath.Join(d.dir, "union"), keys.Generate(), keys.Generate()
	addKey(t, usual, "default", keys.Generate())
	addKey(t, usual, "clerk", clerk)
	addKey(t, ledger, "default", writer)
	server := d.serveUnion(ledger, writer, clerk)
	d.forgetAPI()
	d.want("chain use @union", exitSuccess, "chain union")

	d.want("account", exitSuccess, "^address +"+string(writer.Address()))
	d.want("account clerk", exitSuccess, "^Using key clerk from "+regexp.QuoteMeta(usual)+".\naddress +"+string(clerk.Address()))
	d.want("key new archive --no-passphrase", exitSuccess, "^name.*"+regexp.QuoteMeta(filepath.Join(ledger, "keys", "archive.json")))
	d.want("config", exitSuccess, `data-dir +\S+union" +lp2pnode chain use`)

	server.Close()
	d.want("status", exitFailure, "^lp2pnode: no node with an API runs your default, chain union in ")
}

func TestSettingsWinOverTheChoice(t *testing.T) {
	d, usual, ledger := newHomeWithAStoppedLedger(t)
	trial := "^" + string(nodeAddressIn(usual))
	d.want("chain use union", exitSuccess, "chain union")
	d.want("validator address", exitSuccess, "^"+string(nodeAddressIn(ledger)))
	d.want("validator address --data-dir "+usual, exitSuccess, trial)
	d.want("config --genesis "+filepath.Join(usual, node.GenesisFile), exitSuccess, `data-dir +\S+lp2pnode" +default`)
	d.env = append(d.env, "LP2P_DATA_DIR="+usual)
	d.want("validator address", exitSuccess, trial)
	d.want("chain use union", exitSuccess, "^warning: LP2P_DATA_DIR is set, so commands use ")
}

func TestChoiceOutlivesTheListAndCanBeUndone(t *testing.T) {
	d, _, ledger := newHomeWithAStoppedLedger(t)
	d.want("chain use union", exitSuccess, "chain union")
	if err := os.Remove(userdir.ListFile(environment(d.env).get)); err != nil {
		t.Fatal(err)
	}
	d.want("validator address", exitSuccess, "^"+string(nodeAddressIn(ledger)))
	d.remember(ledger)
	d.want("chain use --none", exitSuccess, "^No chain is chosen")
	d.want("validator address", exitUsage, "several to choose from")
}

func TestEndedLedgerCanBeChosenAgain(t *testing.T) {
	d, usual, _ := newHomeWithAStoppedLedger(t)
	putChain(t, usual, "earlier")
	d.want("chain use earlier", exitSuccess, "now chain earlier")
	markEnded(t, usual)
	d.want("validator address", exitUsage, "for chain union, or .* for the ended chain earlier\n$")
	d.want("chain use earlier", exitSuccess, "now the ended chain earlier")
	d.want("validator address", exitSuccess, "^Using the ended chain earlier in .* for chain union.*\n"+string(nodeAddressIn(usual)))
}

func TestDirectoryBesideTheDefaultStaysForgottenUntilItStarts(t *testing.T) {
	d, usual := newHome(t)
	putChain(t, usual+"-union", "union")
	d.remember(usual + "-union")
	d.want("chain forget union", exitSuccess, "Nothing was deleted.\n$")
	d.want("validator address", exitSuccess, "^12D3KooW")
	d.remember(usual + "-union")
	d.want("validator address", exitUsage, "several to choose from")
}

func TestMistakenChoiceChangesNothing(t *testing.T) {
	d, usual, ledger := newHomeWithAStoppedLedger(t)
	putChain(t, usual+"-drill", "union")
	d.want("chain use union", exitUsage, "several directories have a chain union.*lp2pnode-drill'?, or .*"+regexp.QuoteMeta(ledger))
	d.want("chain use onion", exitUsage, `"onion" is neither .* lp2pnode chain list`)
	d.want("chain forget onion", exitUsage, `"onion" is neither `)
	d.want("chain use", exitUsage, "NAME or DIR is missing")
	d.want("chain use lan --none", exitUsage, "takes no chain")
	d.want("chain forget lan", exitUsage, "is the default data directory")
	if file := userdir.ChoiceFile(environment(d.env).get); exists(file) {
		t.Errorf("want no file %s", file)
	}
}

func TestDamagedChoiceIsAnErrorUntilTheUserChoosesAgain(t *testing.T) {
	d, usual := newHome(t)
	if err := os.WriteFile(userdir.ChoiceFile(environment(d.env).get), []byte("\nuse union\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, line := range []string{"validator address", "run", "chain rollback 0", "chain forget lan"} {
		d.want(line, exitUsage, "lp2pnode.choice: line 2: want use or forget and an absolute path")
	}
	d.want("validator address --data-dir "+usual, exitSuccess, "^12D3KooW")
	d.want("chain use lan", exitSuccess, "chain lan")
	d.want("validator address", exitSuccess, "^12D3KooW")
}

func TestServicesCountOnceOneOfTheirLedgersHasEnded(t *testing.T) {
	service := useServiceDir(t)
	d, _ := newHome(t)
	putChain(t, service, "earlier")
	putChain(t, service+"@union", "union")
	putChain(t, service+"-serve", "other")
	d.want("chain list", exitSuccess, "\nearlier [^\n]*\nunion [^\n]*lp2pnode@union\n$")
	d.want("validator address", exitSuccess, "^12D3KooW")
	markEnded(t, service)
	d.want("validator address", exitUsage, "lp2pnode@union'? for chain union")
}

func TestJoinNamesItsDirectoryIfAnotherChainIsChosen(t *testing.T) {
	d, usual, _ := newHomeWithAStoppedLedger(t)
	d.want("chain use union", exitSuccess, "chain union")
	c := &cli{env: d.env, settings: newSettings(d.env), options: new(options)}
	if err := c.locateChain(t.Context(), "lan", func(dir string) bool { return dir == usual }); err != nil {
		t.Fatal(err)
	}
	var banner strings.Builder
	c.options.location.printOtherChains(newPrinter(&banner))
	if c.startFlags() != " --data-dir "+shellQuote(usual) || !strings.Contains(banner.String(), "chain use "+shellQuote(usual)) {
		t.Errorf("want commands with the default directory, got %q and\n%s", c.startFlags(), &banner)
	}
}

func TestPlainStartOfAnEndedLedgerSaysSoAndNamesTheSuccessor(t *testing.T) {
	d, usual := newHome(t)
	putChain(t, usual, "earlier")
	putChain(t, usual+"-union", "union")
	banner := func() string {
		c := &cli{env: d.env, settings: newSettings(d.env)}
		c.locate(t.Context(), toStart, nil)
		var text strings.Builder
		c.settings.location.printOtherChains(newPrinter(&text))
		return text.String()
	}
	if got := banner(); !strings.HasPrefix(got, "\nThis machine also has chain union.") {
		t.Errorf("beside a live ledger, got %s", got)
	}
	markEnded(t, usual)
	if got := banner(); !regexp.MustCompile(`^\nThe ledger earlier has ended.*\n.*also has chain union\.`).MatchString(got) {
		t.Errorf("beside an ended ledger, got %s", got)
	}
}

func TestStartWarnsOfANewerCopyOfItsNode(t *testing.T) {
	d, _ := newHome(t)
	cfg := nodetest.Config()
	cfg.FS = vfs.Default
	cfg.DataDir = filepath.Join(d.dir, "large")
	cfg.Mine = true
	cfg.MineAlone = true
	cfg.MaxHashrate = 10_000
	n := nodetest.Start(t, cfg)
	nodetest.AwaitHeight(t, 1, n)
	d.remember(cfg.DataDir)
	rules, self := n.Rules(), chain.Address(n.ID())
	want := func(dir string, self chain.Address, height uint64, warning string) {
		t.Helper()
		var log strings.Builder
		o := &options{env: d.env, node: node.Config{DataDir: dir}}
		o.warnOfNewerCopies(rules, self, height, slog.New(slog.NewTextHandler(&log, nil)))
		if !regexp.MustCompile(warning).MatchString(log.String()) {
			t.Errorf("at height %d: want %s, got %q", height, warning, &log)
		}
	}
	small := filepath.Join(d.dir, "small")
	want(small, self, 0, "already running a copy of this node.*large")
	want(cfg.DataDir, self, 0, "^$")
	n.Stop()

	height, err := storedHeight(cfg.DataDir, rules)
	if err != nil || height == 0 {
		t.Fatalf("want the mined blocks, got height %d, %v", height, err)
	}
	want(small, self, height-1, "has a newer copy of this node.*large.*lp2pnode chain use ")
	want(small, self, height, "^$")
	want(small, keys.Generate().Address(), 0, "^$")

	key, err := os.ReadFile(filepath.Join(cfg.DataDir, "node.key"))
	if err = errors.Join(err, os.Mkdir(small, 0o700), os.WriteFile(filepath.Join(small, "node.key"), key, 0o600)); err != nil {
		t.Fatal(err)
	}
	cfg.DataDir = small
	cfg.Mine = false
	nodetest.Start(t, cfg).Stop()
	d.want("doctor --data-dir @small --listen /ip4/127.0.0.1/tcp/0 --mdns=false", exitSuccess,
		"directory +note +the start will warn: this machine has a newer copy of this node in .*large")
}

func TestChoosingTheTrialEndsItsMark(t *testing.T) {
	d, usual, _ := newHomeWithAStoppedLedger(t)
	if err := trial.Mark(vfs.Default, usual); err != nil {
		t.Fatal(err)
	}
	d.want("chain use union", exitSuccess, "chain union")
	if !hasMarkedTrial(usual) {
		t.Fatal("the choice of another chain has ended the mark")
	}
	d.want("chain use lan", exitSuccess, "chain lan")
	if hasMarkedTrial(usual) {
		t.Error("the chosen trial can still be replaced")
	}
}
