package main

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/ending"
	"github.com/lp2pnode/lp2pnode/internal/testenv"
	"github.com/lp2pnode/lp2pnode/internal/userdir"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/keys"
)

// remember notes a directory, as a start there does.
func (d *desk) remember(dir string) {
	(&options{env: d.env, node: node.Config{DataDir: dir}}).rememberDirectory()
}

// newHomeWithAStoppedLedger is newHome with a ledger in ~/union. Both chains have a key, and no node runs.
func newHomeWithAStoppedLedger(t *testing.T) (d *desk, usual, ledger string) {
	d, usual = newHome(t)
	d.env = append(d.env, "LP2P_API="+testenv.FreeAddress())
	ledger = filepath.Join(d.dir, "union")
	putChain(t, ledger, "union")
	addKey(t, usual, "default", keys.Generate())
	addKey(t, ledger, "default", keys.Generate())
	d.remember(ledger)
	return d, usual, ledger
}

// interruptingOutput ends a service once it logs that it waits for a node.
type interruptingOutput struct {
	strings.Builder
	interrupt func()
}

func (o *interruptingOutput) Write(text []byte) (int, error) {
	if strings.Contains(string(text), "waiting for the node") {
		o.interrupt()
	}
	return o.Builder.Write(text)
}

// runEveryCommand runs each command that can use a data directory without starting a node, and passes its
// output to check. hasStopped means that the command has failed, or waits for a node.
func (d *desk) runEveryCommand(check func(line, output string, hasStopped bool)) {
	t := d.t
	t.Chdir(d.dir)
	if err := os.WriteFile("file", []byte("{}"), 0o600); err != nil {
		t.Fatal(err)
	}
	hash, address := strings.Repeat("a", 64), string(keys.Generate().Address())
	values := map[string]string{
		"ADDRESS": address, "PEER": address, "TO": address, "KEY": address, "KEY|LINE": address, "INVITATION": address,
		"ID": hash, "HASH": hash, "FILE|HASH": hash, "BLOCK": "0", "HEIGHT": "0", "AMOUNT": "1", "VERSION": "2",
		"NAME": "north", "FILE": "file", "DIR": "copy", "BACKUP": "copy", "LINE": "north:" + address,
	}
	arguments := map[string]string{
		"record": "--text tea", "validator recover": "--clock --out recovery", "key add": "clerk --ssh-agent clerk",
		"checkpoint publish": "copy --once --origin north.example.org/union", "serve": "--token-file token --address 127.0.0.1:0",
		"doctor": "--mdns=false --listen /ip4/127.0.0.1/tcp/0",
	}
	eachCommand(newRoot(newCLI(nil, nil, nil, nil)), func(cmd *cobra.Command) {
		name := strings.TrimPrefix(cmd.CommandPath(), "lp2pnode ")
		needsReceipt := purposeOf(cmd) == toVerify || name == "receipt pack" // These take a chain only from a file or a node.
		startsNode := purposeOf(cmd) == toStart || purposeOf(cmd) == toJoin
		if cmd.Flags().Lookup("data-dir") == nil || startsNode || needsReceipt {
			return
		}
		line := name + " " + arguments[name]
		for _, placeholder := range strings.Fields(cmd.Use)[1:] {
			if arguments[name] == "" && !strings.HasPrefix(placeholder, "[") {
				line += " " + values[placeholder]
			}
		}
		ctx, interrupt := context.WithCancel(t.Context())
		defer interrupt()
		out := &interruptingOutput{interrupt: interrupt}
		status := run(ctx, strings.Fields(line), d.env, strings.NewReader(""), out, out)
		check(line, out.String(), status != exitSuccess || ctx.Err() != nil)
	})
}

// wantEveryCommandToAsk checks that no command goes on without the user's choice, and that each offers the ledger.
func (d *desk) wantEveryCommandToAsk(ledger string) {
	offer := regexp.MustCompile(regexp.QuoteMeta(ledger) + `'? for chain union`)
	d.runEveryCommand(func(line, output string, hasStopped bool) {
		if !hasStopped || !offer.MatchString(output) || !strings.Contains(output, "lp2pnode chain use") {
			d.t.Errorf("%s: want a failure that names the ledger and the command that chooses, got\n%s", line, output)
		}
	})
}

// wantEveryCommandToIgnore checks that no command asks for a choice, or names or changes a directory. Some have to
// show the key of the directory that they use instead.
func (d *desk) wantEveryCommandToIgnore(ignored, used string) {
	t := d.t
	keyOf := func(dir string) string {
		entry, err := keysIn(dir).Get("default")
		if err != nil {
			t.Fatal(err)
		}
		return string(entry.Address)
	}
	forbidden := []string{ignored, keyOf(ignored), string(nodeAddressIn(ignored)), "chain " + describeChain(ignored).ID, "chain use"}
	key := keyOf(used)
	before := filesBelow(t, ignored)
	shown := 0
	d.runEveryCommand(func(line, output string, _ bool) {
		for _, text := range forbidden {
			if strings.Contains(output, text) {
				t.Errorf("%s: want no word of %s, got\n%s", line, text, output)
			}
		}
		if strings.Contains(output, key) {
			shown++
		}
	})
	if after := filesBelow(t, ignored); !maps.Equal(before, after) || shown == 0 {
		t.Errorf("want the key of %s, and no change of %s, got it %d times, and the files %v", used, ignored, shown, slices.Sorted(maps.Keys(after)))
	}
}

// filesBelow returns the content of each file below a directory.
func filesBelow(t *testing.T, dir string) map[string]string {
	files := map[string]string{}
	err := filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		content, err := os.ReadFile(path)
		files[path] = string(content)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return files
}

// markEnded leaves in a directory what the node of an ended ledger leaves there.
func markEnded(t *testing.T, dir string) {
	t.Helper()
	if err := os.WriteFile(filepath.Join(dir, ending.MarkerFile), ending.Block{Height: 9, Hash: chain.Hash{1}}.Marker(), 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestNoCommandTakesTheTrialForAStoppedLedger(t *testing.T) {
	d, _, ledger := newHomeWithAStoppedLedger(t)
	d.wantEveryCommandToAsk(ledger)
}

func TestEveryCommandTakesTheChosenLedger(t *testing.T) {
	d, usual, ledger := newHomeWithAStoppedLedger(t)
	d.want("chain use union", exitSuccess, "^Your default is now chain union in ")
	d.wantEveryCommandToIgnore(usual, ledger)
}

func TestNoCommandOffersAForgottenLedger(t *testing.T) {
	d, usual, ledger := newHomeWithAStoppedLedger(t)
	d.want("chain forget union", exitSuccess, "^Forgot ")
	d.wantEveryCommandToIgnore(ledger, usual)
}

func TestNoCommandTakesAnEndedLedgerForItsSuccessor(t *testing.T) {
	for _, name := range []string{"default", "chosen"} {
		t.Run(name, func(t *testing.T) {
			d, ended, ledger := newHomeWithAStoppedLedger(t)
			if name == "chosen" {
				ended = filepath.Join(d.dir, "earlier")
				addKey(t, ended, "default", keys.Generate())
			}
			putChain(t, ended, "earlier")
			if name == "chosen" {
				d.want("chain use @earlier", exitSuccess, "chain earlier")
			}
			markEnded(t, ended)
			d.wantEveryCommandToAsk(ledger)
		})
	}
}

func TestNoCommandReplacesAChosenDirectoryThatHasVanished(t *testing.T) {
	d, usual, ledger := newHomeWithAStoppedLedger(t)
	d.want("chain use union", exitSuccess, "chain union")
	if err := os.Rename(ledger, ledger+".away"); err != nil {
		t.Fatal(err)
	}
	before := filesBelow(t, usual)
	d.runEveryCommand(func(line, output string, hasStopped bool) {
		asksOnlyTheNamedNode := strings.Contains(output, "no node answers at")
		if !hasStopped || !asksOnlyTheNamedNode && !strings.Contains(output, ledger+", has no chain any more") {
			t.Errorf("%s: want a failure that names the directory, got\n%s", line, output)
		}
	})
	d.want("run", exitUsage, "has no chain any more")
	if exists(ledger) || !maps.Equal(before, filesBelow(t, usual)) {
		t.Error("a command has created the chosen directory, or changed the default one")
	}
}

func TestDefaultDirectoryWinsUnlessItHasOnlyTheTrial(t *testing.T) {
	d, usual, ledger := newHomeWithAStoppedLedger(t)
	d.want("validator address --data-dir "+usual, exitSuccess, "^12D3KooW")
	putChain(t, usual, "lab")
	d.want("validator address", exitSuccess, "^Using chain lab in .*, unless you pass --data-dir .* for chain union")

	putChain(t, usual, "lan")
	putChain(t, ledger, "lan")
	d.want("validator address", exitSuccess, "^Using chain lan in ")
	if err := os.RemoveAll(ledger); err != nil {
		t.Fatal(err)
	}
	d.want("validator address", exitSuccess, "^12D3KooW")
}

func TestNewDefaultKeySignsAlthoughTheTrialHasSeveral(t *testing.T) {
	d, usual := newHome(t)
	ledger, alice := filepath.Join(d.dir, "union"), keys.Generate()
	addKey(t, usual, "alice", alice)
	addKey(t, usual, "miner", keys.Generate())
	d.serveUnion(ledger, alice)
	d.want("key new --no-passphrase", exitSuccess, regexp.QuoteMeta(filepath.Join(ledger, "keys", "default.json")))
	d.want("account", exitSuccess, "Using key default from the directory of the running node")
}

func TestHomeThatCannotBeWrittenIsNoError(t *testing.T) {
	d, _, ledger := newHomeWithAStoppedLedger(t)
	list := userdir.ListFile(environment(d.env).get)
	if err := errors.Join(os.Remove(list), os.Mkdir(list, 0o700)); err != nil {
		t.Fatal(err)
	}
	d.want("chain import - --data-dir @new --genesis "+filepath.Join(ledger, node.GenesisFile), exitFailure, "^Created the data directory .*new for chain union.\n")
	d.want("backup @copy --data-dir @new", exitSuccess, "has chain union")
	d.want("restore @copy --data-dir @restored", exitSuccess, "^[^\n]*restored has chain union")
	d.want("validator address", exitSuccess, "^12D3KooW")
}

func TestRestoreNotesItsDirectory(t *testing.T) {
	d, _ := newHome(t)
	d.want("genesis new @union.json --chain-id union", exitSuccess, "wrote")
	d.want("chain import - --data-dir @new --genesis @union.json", exitFailure, "^Created")
	d.want("backup @copy --data-dir @new", exitSuccess, "has chain union")
	d.want("restore @copy --data-dir @restored", exitSuccess, "has chain union")
	d.want("chain verify", exitUsage, "restored'? for chain union")
}

func TestRelativeVariableThatMissesAKnownNodeGetsAWarning(t *testing.T) {
	d, _, ledger := newHomeWithAStoppedLedger(t)
	t.Chdir(t.TempDir())
	d.env = append(d.env, "LP2P_DATA_DIR=union")
	d.want("status", exitFailure, "^warning: the relative path in LP2P_DATA_DIR ")
	d.want("doctor --api off --listen /ip4/127.0.0.1/tcp/0 --mdns=false", exitSuccess, "^warning: the relative path in LP2P_DATA_DIR ")
	d.want("validator address", exitSuccess, "^warning: the relative path in LP2P_DATA_DIR .* chain union in "+regexp.QuoteMeta(ledger)+".*\nCreated ")
	d.want("validator address", exitSuccess, "^12D3KooW")
	d.want("validator address --data-dir east", exitSuccess, "^Created the data directory .+east, which has no chain yet.\n12D3KooW")
	t.Chdir(d.dir)
	d.want("validator address", exitSuccess, "^12D3KooW")
}

func TestRelativePathOfAFileThatMissesAKnownNodeIsRefused(t *testing.T) {
	d, _, ledger := newHomeWithAStoppedLedger(t)
	t.Chdir(t.TempDir())
	file := filepath.Join(t.TempDir(), "node.toml")
	if err := os.WriteFile(file, []byte(`data-dir = "union"`), 0o600); err != nil {
		t.Fatal(err)
	}
	d.env = append(d.env, "LP2P_CONFIG="+file)
	d.want("validator address", exitUsage, "data-dir: the relative path .* has chain union in "+regexp.QuoteMeta(ledger))
}

func TestAllocationToAnUnknownAddressGetsAWarning(t *testing.T) {
	d, _, ledger := newHomeWithAStoppedLedger(t)
	own, err := keysIn(ledger).Get("default")
	if err != nil {
		t.Fatal(err)
	}
	unknown := string(keys.Generate().Address())
	d.want("genesis new --allocate "+string(own.Address)+"=5,"+unknown+"=5", exitSuccess, "^warning: "+unknown+" is none of your keys[^\n]*\n{")
}

func TestInvitationIsNeverTakenForAHostName(t *testing.T) {
	token := strings.Repeat("x", 150)
	for text, want := range map[string]bool{
		"miner1": true, "lp2pnode": true, "lp2p1.example.org": true, "192.0.2.7:9480": true, "[::1]:9470": true,
		"/ip4/192.0.2.7/tcp/9470/p2p/" + string(keys.Generate().Address()): true,
		"lp2p1" + token: false, "lp2pf1" + token: false, "lp2p1short": false, "lp2p1" + token + ".": false, token: false, " ": false, "12D3KooW": false,
	} {
		if got := isPeerAddress(text); got != want {
			t.Errorf("%.40q: want %t, got %t", text, want, got)
		}
	}
}

func TestJoinFindsARememberedDirectoryOfItsChain(t *testing.T) {
	d, _, ledger := newHomeWithAStoppedLedger(t)
	if got := d.placeOf("union"); got != ledger {
		t.Errorf("want %s, got %s", ledger, got)
	}
}

func TestNewKeyNamesTheDirectoryThatItCreates(t *testing.T) {
	d, _ := newHome(t)
	d.want("key new --no-passphrase --data-dir @typo", exitSuccess, "Created the data directory .+typo")
	d.want("genesis new @lab.json --chain-id lab", exitSuccess, "wrote")
	d.want("chain import - --data-dir @lab --genesis @lab.json", exitFailure, "^Created")
	d.want("key new --no-passphrase --data-dir @lab", exitSuccess, `^name(?s:.*)--miner-address \w+ --data-dir .+lab'?\n$`)
}

func TestNewTrialAtThePathOfAVanishedChainGetsAWarning(t *testing.T) {
	d, _, ledger := newHomeWithAStoppedLedger(t)
	if err := os.RemoveAll(ledger); err != nil {
		t.Fatal(err)
	}
	s := newSettings(d.env)
	s.flags["data-dir"].given = &ledger
	o, err := s.options()
	if err != nil {
		t.Fatal(err)
	}
	var log strings.Builder
	o.warnOfNewTrial(slog.New(slog.NewTextHandler(&log, nil)))
	if !strings.Contains(log.String(), "had a chain before") {
		t.Errorf("want a warning, got %q", log.String())
	}
}
