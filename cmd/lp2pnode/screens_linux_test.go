package main

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/rivo/uniseg"
	"github.com/spf13/cobra"

	"github.com/lp2pnode/lp2pnode/internal/testenv"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// TestEveryCommandFitsATerminal requires an example of each command, and runs the examples on a colour
// terminal and on a dumb one. If LP2P_TEST_SCREENS names a directory, the test saves the screens there.
func TestEveryCommandFitsATerminal(t *testing.T) {
	t.Run("each command has an example", requireExamples)
	t.Run("screens", func(t *testing.T) {
		tier.Need(t, tier.Processes)
		// The scenes mostly wait, so they all run at once, whatever -parallel says.
		var scenes sync.WaitGroup
		for _, term := range []string{"xterm-256color", "dumb"} {
			for name, examples := range screenScenes {
				scenes.Go(func() {
					t.Run(term+"/"+name, func(t *testing.T) { playScene(newStage(t, term), name, examples) })
				})
			}
		}
		scenes.Wait()
	})
}

func commandTree() *cobra.Command { return newRoot(newCLI(nil, nil, nil, nil)) }

func requireExamples(t *testing.T) {
	root := commandTree()
	hasExample := map[*cobra.Command]bool{}
	for _, examples := range screenScenes {
		for _, e := range examples {
			if e.line == "" {
				continue
			}
			words := strings.Fields(e.line)
			if flag := slices.IndexFunc(words, func(word string) bool { return word[0] == '-' }); flag >= 0 {
				words = words[:flag]
			}
			cmd, args, err := root.Find(words)
			takesArguments := strings.Contains(cmd.Use, " ")
			if err != nil || len(args) > 0 && !takesArguments {
				t.Errorf("the example %q names no command", e.line)
			}
			isSuccess := e.status == exitSuccess || e.status == exitInterrupted
			// A refusal or the help is not the command's real output.
			if isSuccess && !strings.Contains(e.line, "--help") {
				hasExample[cmd] = true
			}
		}
	}
	eachCommand(root, func(cmd *cobra.Command) {
		if !hasExample[cmd] {
			t.Errorf("%s has no example: add one to screenScenes", cmd.CommandPath())
		}
	})
}

// playScene runs examples in their order, and judges each screen when its command has ended.
func playScene(s *stage, name string, examples []screenExample) {
	t, root := s.t, commandTree()
	var transcript strings.Builder
	if dir := os.Getenv("LP2P_TEST_SCREENS"); dir != "" {
		defer func() { write(t, filepath.Join(dir, name+"."+s.term+".txt"), transcript.String()) }()
	}
	finish := func(r *terminalRun, piped string) {
		if r.mode == untilShown || r.mode == inBackground {
			_ = r.cmd.Process.Signal(os.Interrupt) // If it has ended too early, its exit status shows that.
		}
		defer func() {
			fmt.Fprintf(&transcript, "%s$ lp2pnode %s\n%s\n", r.user, r.line, strings.ReplaceAll(r.screen(), "\r\n", "\n"))
		}()
		testenv.Await(t, "the end of "+r.line, r.hasEnded)
		if got := r.cmd.ProcessState.ExitCode(); got != r.status {
			t.Errorf("lp2pnode %s: want status %d, got %d:\n%s", r.line, r.status, got, visibleText(r.screen()))
		}
		judge := screenJudge{root: root, isDumb: s.term == "dumb", isSource: r.mode == printsSource, known: piped + " " + s.knownValues()}
		faults := judge.judge(r.screen())
		if r.mode == printsSource && visibleText(r.screen()) != visibleText(piped) {
			t.Errorf("lp2pnode %s prints another text to a terminal than to a pipe", r.line)
		}
		if lines := heightOf(r.screen()); r.mode == query && lines > 23 && r.isTall == "" {
			t.Errorf("lp2pnode %s takes %d lines, which leaves none for the prompt:\n%s", r.line, lines, visibleText(r.screen()))
		}
		if len(faults) > 0 {
			t.Errorf("faulty screen of lp2pnode %s:%s", r.line, describeFaults(faults))
		}
	}

	background := map[string]*terminalRun{} // by user
	defer func() {
		for _, r := range background { // The scene has failed before it ended them.
			t.Logf("lp2pnode %s was still running:\n%s", r.line, visibleText(r.screen()))
		}
	}()
	for _, e := range examples {
		e.user = cmp.Or(e.user, "anna")
		if e.prepare != nil {
			e.prepare(s)
		}
		if e.line == "" {
			r := background[e.user]
			s.see(r, e.shows)
			if e.mode == untilShown {
				finish(r, "")
				delete(background, e.user)
			}
			continue
		}
		piped := ""
		// Both terminals get the same layout, so one comparison saves a process for each query.
		isCompared := e.mode == printsSource || e.mode == query && s.term != "dumb"
		if isCompared || e.awaits != "" {
			piped = s.toPipe(e)
		}
		r := s.start(e)
		if e.mode == inBackground {
			s.see(r, e.shows)
			background[e.user] = r
			continue
		}
		if e.mode == untilShown {
			s.see(r, e.shows)
		}
		finish(r, piped)
		match := s.see(r, e.shows)
		if e.saveAs != "" {
			write(t, filepath.Join(s.dir, e.saveAs), match)
		}
	}
	for user, r := range background {
		finish(r, "")
		delete(background, user)
	}
}

// heightOf returns the lines that some output takes on a terminal of 80 columns.
func heightOf(raw string) (lines int) {
	for line := range strings.Lines(visibleText(raw)) {
		lines += max(1, (uniseg.StringWidth(line)+79)/80)
	}
	return lines
}

// describeFaults returns the first fault of each kind.
func describeFaults(faults []screenFault) (text string) {
	seen := map[string]bool{}
	for _, f := range faults {
		if !seen[f.kind] {
			text += fmt.Sprintf("\n%s: %q", f.kind, f.text)
		}
		seen[f.kind] = true
	}
	return text
}
