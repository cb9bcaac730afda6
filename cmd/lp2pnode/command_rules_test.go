package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"github.com/lp2pnode/lp2pnode/api"
	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/chainview"
	"github.com/lp2pnode/lp2pnode/node"
)

// commandWalk runs each command of a tree beside a node that shows a recovery which nobody has named.
type commandWalk struct {
	*desk
	handler http.Handler
	lines   [][]string // for the commands that get to their node only with certain arguments
}

func newCommandWalk(t *testing.T) *commandWalk {
	useServiceDir(t)
	w := &commandWalk{desk: newDesk(t, func(cfg *node.Config) { cfg.Mine = true })} // so it needs no peers; it does not run
	t.Chdir(w.dir)
	write(t, "file", "a line\n")
	w.want("record file", exitSuccess, "pending")
	values := strings.NewReplacer("PEER", w.node.ID(), "HASH", w.last, "@", "", "\n", ";")
	w.mine(6)
	w.want("record file --receipt receipt", exitSuccess, "")
	for line := range strings.SplitSeq(values.Replace(commandsThatAsk), ";") {
		w.lines = append(w.lines, strings.Fields(line))
	}
	w.handler = api.New(w.node, api.Config{})
	w.env = append(w.env, "XDG_DATA_HOME="+t.TempDir(), "LP2P_MDNS=false", "LP2P_REACH=false", "LP2P_LISTEN=/ip4/127.0.0.1/tcp/0")
	return w
}

// argumentsOf returns the first line of a command in commandsThatAsk, or else one with a letter for each required argument.
func (w *commandWalk) argumentsOf(cmd *cobra.Command) []string {
	for _, args := range w.lines {
		if found, _, _ := cmd.Root().Find(args); found == cmd {
			return args
		}
	}
	args := strings.Fields(cmd.CommandPath())[1:]
	for _, name := range strings.Fields(cmd.Use)[1:] {
		if !strings.HasPrefix(name, "[") {
			args = append(args, "x")
		}
	}
	return args
}

// try runs a command of a tree, and returns what it has printed, and its requests in the form "GET /v1/status". Each run has
// a server of its own, so that a late request does not count for the next command.
func (w *commandWalk) try(newTree func(*cli) *cobra.Command, cmd *cobra.Command, variables ...string) (output string, requests []string) {
	ctx, cancel := context.WithTimeout(w.t.Context(), time.Minute) // A command that escapes a rule may never end.
	defer cancel()
	var mu sync.Mutex
	server := httptest.NewServer(http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
		mu.Lock()
		requests = append(requests, r.Method+" "+r.URL.Path)
		mu.Unlock()
		if r.URL.Path == "/v1/events" { // Neither would a command that watches.
			cancel()
			return
		}
		out.Header().Set(chainview.RecoveriesHeader, chain.Hash{1}.String())
		w.handler.ServeHTTP(out, r)
	}))
	address := server.Listener.Addr().String()
	args := w.argumentsOf(cmd)
	if asksNode(cmd) { // Some commands prefer the data directory to the variable.
		args = slices.Concat(args, []string{"--api", address})
	}
	var out lockedText
	c := newCLI(slices.Concat(w.env, variables, []string{"LP2P_API=" + address}), strings.NewReader("{}"), &out, &out)
	root := newTree(c)
	root.SetArgs(args)
	root.SetOut(c.out)
	err := root.ExecuteContext(ctx)
	fmt.Fprint(&out, errors.Join(err, c.out.flush()))
	server.Close()
	out.mu.Lock()
	defer out.mu.Unlock()
	return out.text.String(), requests
}

// checkVariables returns how a command escapes the rule for unknown variables, or "".
func (w *commandWalk) checkVariables(newTree func(*cli) *cobra.Command, cmd *cobra.Command) string {
	output, requests := w.try(newTree, cmd, "LP2P_DATADIR=ledger")
	takesNode := cmd.Flags().Lookup("api") != nil || len(requests) > 0
	switch {
	case takesNode && !strings.Contains(output, "the variable LP2P_DATADIR is not a setting"):
		return "ignores an unknown variable: " + output
	case len(requests) > 0 && cmd.CommandPath() != "lp2pnode doctor":
		return fmt.Sprintf("asks its node despite an unknown variable: %q", requests)
	}
	return ""
}

// checkRecoveries returns how a command escapes the rule for unnamed recoveries, or "".
func (w *commandWalk) checkRecoveries(newTree func(*cli) *cobra.Command, cmd *cobra.Command) string {
	startsNode := slices.Contains([]string{"lp2pnode", "lp2pnode run", "lp2pnode join", "lp2pnode found", "lp2pnode lab"}, cmd.CommandPath())
	reason := cmd.Annotations[anyRecoveryAnnotation]
	if startsNode || reason == becauseItManagesNode {
		return ""
	}
	output, requests := w.try(newTree, cmd)
	changes := slices.DeleteFunc(slices.Clone(requests), func(request string) bool {
		return strings.HasPrefix(request, "GET ") || slices.Contains([]string{"POST /v1/explain", "POST /v1/admin/backup", "POST /v1/admin/verify"}, request)
	})
	isRefused := strings.Contains(output, "has adopted a recovery that you have not named")
	switch {
	case len(changes) > 0:
		return fmt.Sprintf("writes despite an unnamed recovery: %q", changes)
	case reason == becauseItOnlyReads && isRefused:
		return "refuses a recovery although it only reads: " + output
	case reason == becauseItOnlyReads, len(requests) == 0 && !asksNode(cmd):
		return ""
	case len(requests) == 0:
		return "does not get to its node, so add a line to commandsThatAsk: " + output
	case !isRefused:
		return "accepts an unnamed recovery without declaring so: " + output
	case cmd.Flags().Lookup("recovery") == nil:
		return "has no flag with which to name a recovery"
	}
	return ""
}

func TestEveryCommandRefusesUnknownVariablesAndUnnamedRecoveries(t *testing.T) {
	w := newCommandWalk(t)
	eachCommand(newRoot(newCLI(nil, nil, nil, nil)), func(cmd *cobra.Command) {
		if strings.HasPrefix(cmd.CommandPath(), "lp2pnode completion") { // These are cobra's, and write to the test's own output.
			return
		}
		for _, escape := range []string{w.checkVariables(newRoot, cmd), w.checkRecoveries(newRoot, cmd)} {
			if escape != "" {
				t.Errorf("%s %s", cmd.CommandPath(), escape)
			}
		}
	})
}

func TestCheckOfAnAdoptionOnlyReads(t *testing.T) {
	w := newCommandWalk(t)
	w.lines = [][]string{{"validator", "adopt", "2", "--check"}}
	cmd, _, _ := newRoot(newCLI(nil, nil, nil, nil)).Find(w.lines[0])
	if output, requests := w.try(newRoot, cmd); len(requests) < 2 || strings.Contains(output, "recovery") {
		t.Errorf("want the check to go on beside an unnamed recovery, got %q and %s", requests, output)
	}
}

func TestWalkOfTheCommandsFindsOneThatEscapes(t *testing.T) {
	w := newCommandWalk(t)
	askStatus := func(ctx context.Context, node *client.Client, _ []string) error {
		_, err := node.Status(ctx)
		return err
	}
	for name, row := range map[string]struct {
		plant                 func(*cli, *cobra.Command)
		variables, recoveries string // how it escapes
	}{
		"an ordinary command": {plant: func(c *cli, cmd *cobra.Command) { c.withNode(cmd, askStatus) }},
		"one with a token":    {plant: func(c *cli, cmd *cobra.Command) { c.withAdmin(cmd, askStatus) }},
		"one with a client of its own": {func(c *cli, cmd *cobra.Command) {
			cmd.RunE = func(cmd *cobra.Command, _ []string) error {
				return askStatus(cmd.Context(), client.New(c.env.setting("api")), nil)
			}
		}, "ignores", "accepts"},
		"one that claims to start a node": {plant: func(c *cli, cmd *cobra.Command) {
			addRecoveryFlag(withPurpose(c.withNode(cmd, askStatus), toStart))
		}, variables: "ignores"},
		"a writer that claims to read": {plant: func(c *cli, cmd *cobra.Command) {
			c.withNode(onlyReads(cmd), func(ctx context.Context, node *client.Client, _ []string) error {
				_, err := node.SubmitBlock(ctx, []byte("{}"))
				return err
			})
		}, recoveries: "writes"},
	} {
		newTree := func(c *cli) *cobra.Command {
			planted := &cobra.Command{Use: "planted"}
			row.plant(c, planted)
			addRecoveryFlags(planted)
			return group(newRoot(c), planted)
		}
		cmd, _, _ := newTree(newCLI(nil, nil, nil, nil)).Find([]string{"planted"})
		variables, _, _ := strings.Cut(w.checkVariables(newTree, cmd), " ")
		recoveries, _, _ := strings.Cut(w.checkRecoveries(newTree, cmd), " ")
		if variables != row.variables || recoveries != row.recoveries {
			t.Errorf("%s: want %q and %q, got %q and %q", name, row.variables, row.recoveries, variables, recoveries)
		}
	}
}
