package main

import (
	"go/scanner"
	"go/token"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/node"
)

// mayNameFlags has the files outside cmd whose strings may name a flag, as patterns of path.Match.
// Any other library returns an error that hints.go recognises.
var mayNameFlags = []string{
	// The advice of a verdict.
	"chain/record/*.go", "internal/recoveries/recoveries.go",
	// Advice that crosses HTTP, where the caller gets only the text.
	"api/admin.go", "api/auth.go", "api/organisations.go", "internal/gapadvice/gapadvice.go", "api/status.go", "api/lab/actions.go", "chain/writer.go",
	"node/admission.go", "internal/group/members/members.go", "node/mining_pause.go",
	// The fixes of health checks and of doctor, and lines of the node's log.
	"bootstrap/remembered.go", "bootstrap/wanted.go", "chain/ledger/template.go", "node/admission_files.go", "node/clock_advice.go", "node/doctor/*.go",
	"node/founding.go", "node/internal/health/*.go", "node/internal/condition/table.go", "internal/problems/problems.go",
	"node/internal/finalizer/ownvotes.go", "node/internal/finalizer/trust.go", "node/internal/hashlimit/hashlimit.go",
	"node/mining.go", "node/pin.go", "node/guests.go", "p2p/guests.go",
	// Command lines that are data.
	"internal/group/ballot/open.go", "internal/group/founding/state.go", "internal/records/sendhook/command.go", "node/nodetest/nodetest.go",
	// Errors of applications, which report does not see. They are about the node's flags.
	"node/app/app.go", "node/app/explain.go",
}

// TestAdvisedCommandsHaveTheirFlags looks at each command line in a string of the program, and
// checks that only the listed libraries name flags.
func TestAdvisedCommandsHaveTheirFlags(t *testing.T) {
	root := newRoot(newCLI(nil, nil, io.Discard, io.Discard))
	line := regexp.MustCompile(`lp2pnode((?: [a-z][a-z-]*)*)((?: (?:--[a-z-]+(?: [a-z0-9]+)?|[A-Z]+|%\S+))*)`)
	checked := 0
	anyFlag := regexp.MustCompile(`\B--[a-z][a-z-]+`)
	for file, texts := range stringsOfTheProgram(t) {
		name := strings.TrimPrefix(filepath.ToSlash(file), "../../")
		listed := strings.HasPrefix(name, "cmd/") || slices.ContainsFunc(mayNameFlags, func(pattern string) bool {
			matches, _ := path.Match(pattern, name)
			return matches
		})
		if flag := anyFlag.FindString(strings.Join(texts, "\n")); flag != "" && !listed {
			t.Errorf("%s names the flag %s: return an error with a code or a type, and add the advice in hints.go", name, flag)
		}
		for _, match := range line.FindAllStringSubmatch(strings.Join(texts, "\n"), -1) {
			cmd, _, _ := root.Find(strings.Fields(match[1]))
			for _, flag := range regexp.MustCompile(`--([a-z-]+)`).FindAllStringSubmatch(match[2], -1) {
				checked++
				if flag[1] != "help" && cmd.Flag(flag[1]) == nil {
					t.Errorf("%s advises %q, but %s has no %s", file, match[0], cmd.CommandPath(), flag[0])
				}
			}
		}
	}
	if checked < 50 {
		t.Errorf("found only %d flags", checked)
	}
}

// stringsOfTheProgram returns the string literals of the packages that talk to users, by file.
func stringsOfTheProgram(t *testing.T) map[string][]string {
	found := map[string][]string{}
	for _, dir := range []string{"api", "bootstrap", "chain", "cmd", "internal", "node", "p2p"} {
		err := filepath.WalkDir(filepath.Join("..", "..", dir), func(path string, _ fs.DirEntry, err error) error {
			if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
				return err
			}
			source, err := os.ReadFile(path)
			var s scanner.Scanner
			s.Init(token.NewFileSet().AddFile(path, -1, len(source)), source, nil, 0)
			for _, kind, literal := s.Scan(); kind != token.EOF; _, kind, literal = s.Scan() {
				if kind == token.STRING {
					text, _ := strconv.Unquote(literal)
					found[path] = append(found[path], text)
				}
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	return found
}

func TestAdviceAfterOverspendingLeadsToTheNodesKey(t *testing.T) {
	dir := t.TempDir()
	d := newDesk(t, func(cfg *node.Config) { cfg.DataDir = dir })
	d.mine(1)
	d.want("key new miner --no-passphrase", exitSuccess, "address") // as from another chain
	d.want("send default 5 --key miner", exitFailure, "send TO AMOUNT --node-key")
	d.want("send default 5 --node-key", exitSuccess, "pending")
	d.want("key import miner-2 --no-passphrase "+filepath.Join(dir, "node.key"), exitSuccess, "")
	d.want("send default 5000 --key miner-2", exitFailure, `too low: [^(\n]*\n`)
}
