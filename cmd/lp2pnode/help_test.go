package main

import (
	"io/fs"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/lp2pnode/lp2pnode/cmd/internal/manual"
	"github.com/lp2pnode/lp2pnode/cmd/internal/screen"
	"github.com/lp2pnode/lp2pnode/docs"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

func TestHelpOfAllShowsTheNetworkFirstAndCoinsApart(t *testing.T) {
	_, help, _ := execute(t, nil, "help", "all")
	parts := strings.Split(help, "\n\n")
	coins := regexp.MustCompile(`(?i)\b(coins?|units|balance|rewards?|fees?|mine[rs]?|mining|forks?|branch(es)?)\b`)
	own := map[string]string{"Coins, mining and forks:": "  forks ", "Flags for producing blocks, mining and fees:": " --miner-threads "}
	for i, part := range parts {
		heading, lines, _ := strings.Cut(part, "\n")
		if want, ok := own[heading]; ok && strings.Contains(lines, want) {
			delete(own, heading)
		} else if word := coins.FindString(part); word != "" {
			t.Errorf("the part %q has the word %q", heading, word)
		}
		if heading == "Usage:" && !regexp.MustCompile(`^Run a network:\n  run .*\n  join `).MatchString(parts[i+1]) {
			t.Errorf("want run and join first, got %s", parts[i+1])
		}
	}
	if len(own) > 0 {
		t.Errorf("the help lacks %v:\n%s", own, help)
	}
	for _, cmd := range newRoot(newCLI(nil, nil, nil, nil)).Commands() {
		if !strings.Contains(help, "\n  "+cmd.Name()+" ") {
			t.Errorf("the help lacks the command %s", cmd.Name())
		}
	}
}

func TestFirstHelpFitsAScreen(t *testing.T) {
	_, help, _ := execute(t, nil, "--help")
	if lines := strings.Count(help, "\n"); lines > 40 || !strings.Contains(help, "lp2pnode help all") {
		t.Errorf("want at most 40 lines and the way to the rest, got %d:\n%s", lines, help)
	}
	for _, want := range []string{
		"libp2p", "mDNS", "mining", "multiaddr", "\n  lab ", "\nRun a network:\n", "\nKeep records:\n", "\nShare a ledger:\n",
		"\n  send ", "\n  account ", "\n  key ", "  --dev  ",
	} {
		if !strings.Contains(help, want) {
			t.Errorf("the first help lacks %q", want)
		}
	}
}

var commandsWithShortHelp = []string{"found", "join", "doctor", "config"}

// flagsIn returns the flags that begin a line in the output of a command.
func flagsIn(t *testing.T, args ...string) (flags []string) {
	_, out, _ := execute(t, nil, args...)
	for _, m := range regexp.MustCompile(`(?m)^ *(?:-\w, )?(--[\w-]+)`).FindAllStringSubmatch(out, -1) {
		flags = append(flags, m[1])
	}
	return flags
}

func TestShortHelpListsOwnFlagsAndPointsToTheRest(t *testing.T) {
	ofNode := flagsIn(t, "run", "--help")
	for _, command := range commandsWithShortHelp {
		_, help, _ := execute(t, nil, command, "--help")
		listed := flagsIn(t, command, "--help")
		if len(listed) > 20 || !strings.Contains(help, "lp2pnode run --help") {
			t.Errorf("%s: want at most 20 flags and the command that lists the rest, got %d flags", command, len(listed))
		}
		for _, flag := range flagsIn(t, "__complete", command, "--") {
			if !slices.Contains(listed, flag) && !slices.Contains(ofNode, flag) {
				t.Errorf("no help lists %s %s", command, flag)
			}
		}
	}
}

func TestShortHelpListsTheFlagsThatTheManualPasses(t *testing.T) {
	readme, err := os.ReadFile("../../README.md")
	if err != nil {
		t.Fatal(err)
	}
	pages := []string{string(readme)}
	names, _ := fs.Glob(docs.Pages(), "*.md") // the pattern is valid
	for _, name := range names {
		page, err := fs.ReadFile(docs.Pages(), name)
		if err != nil {
			t.Fatal(err)
		}
		pages = append(pages, string(page))
	}
	for _, command := range commandsWithShortHelp {
		_, help, _ := execute(t, nil, command, "--help") // for its examples
		uses := regexp.MustCompile("(lp2pnode |`)"+command+" [^`|;\n]*").FindAllString(strings.Join(pages, "\n")+help, -1)
		passed := regexp.MustCompile(`--[\w-]+`).FindAllString(strings.Join(uses, "\n"), -1)
		if len(passed) == 0 {
			t.Errorf("found no example of %s with a flag", command)
		}
		listed := flagsIn(t, command, "--help")
		for _, flag := range passed {
			if !slices.Contains(listed, flag) {
				t.Errorf("the manual passes %s to %s, so add it to listedSettings", flag, command)
			}
		}
	}
}

func TestFullHelpCompletionAndManPagesHaveEverySetting(t *testing.T) {
	lists := map[string][]string{"run --help": flagsIn(t, "run", "--help"), "help all": flagsIn(t, "help", "all")}
	for _, command := range commandsWithShortHelp {
		lists["the completion of "+command] = flagsIn(t, "__complete", command, "--")
		cmd, _, err := newRoot(newCLI(nil, nil, nil, nil)).Find([]string{command})
		if err != nil {
			t.Fatal(err)
		}
		page, err := manPage(cmd)
		if err != nil {
			t.Fatal(err)
		}
		lists["the man page of "+command] = regexp.MustCompile(`--[\w-]+`).FindAllString(page, -1)
	}
	for where, flags := range lists {
		for _, row := range newSettings(nil).table {
			if !slices.Contains(flags, "--"+row.name) {
				t.Errorf("%s lacks --%s", where, row.name)
			}
		}
	}
}

func eachCommand(cmd *cobra.Command, visit func(*cobra.Command)) {
	visit(cmd)
	for _, sub := range cmd.Commands() {
		eachCommand(sub, visit)
	}
}

// pflag would write [=true|false] after the switches that cobra adds, such as --help.
func TestNoHelpShowsValuesAfterASwitch(t *testing.T) {
	var out strings.Builder
	eachCommand(newRoot(newCLI(nil, nil, &out, &out)), func(cmd *cobra.Command) {
		out.Reset()
		cmd.InitDefaultHelpFlag()
		if err := cmd.Help(); err != nil {
			t.Fatal(err)
		}
		if flag := regexp.MustCompile(`--[\w-]+\[=\S*`).FindString(out.String()); flag != "" {
			t.Errorf("the help of %s has %s", cmd.CommandPath(), flag)
		}
	})
}

func TestHelpWrapsToTheTerminal(t *testing.T) {
	var out strings.Builder
	c := newCLI(nil, nil, &out, &out)
	c.out = newPrinter(screen.New(&out, screen.Terminal{Width: 80}))
	eachCommand(newRoot(c), func(cmd *cobra.Command) {
		out.Reset()
		if err := cmd.Help(); err != nil || !strings.Contains(out.String(), "Usage:") {
			t.Fatalf("%s: %v, %s", cmd.CommandPath(), err, &out)
		}
		for line := range strings.Lines(out.String()) {
			if isCommand := regexp.MustCompile(`^\s.*lp2pnode `).MatchString(line); !isCommand && utf8.RuneCountInString(line) > 81 {
				t.Errorf("%s: the line is too wide: %s", cmd.CommandPath(), line)
			}
		}
	})
}

func TestEachPageIsAHelpTopic(t *testing.T) {
	tier.Need(t, tier.Slow)
	for _, topic := range manual.Topics(docs.Pages()) {
		page, _ := manual.Page(docs.Pages(), topic, 0)
		if status, out, _ := execute(t, nil, "help", topic); status != exitSuccess || out != page {
			t.Errorf("help %s does not show its page: no page may have the name of a command", topic)
		}
	}
	if status, _, out := execute(t, nil, "help", "verifyng"); status != exitUsage || !strings.Contains(out, "did you mean verifying?") {
		t.Errorf("got %d, %s", status, out)
	}
}

// An installed program has no directory docs, so its texts name topics of lp2pnode help.
func TestTextsPointOnlyToHelpTopics(t *testing.T) {
	tier.Need(t, tier.Slow)
	known := append(manual.Topics(docs.Pages()), "all", "record")
	for _, page := range manualPages {
		if !slices.Contains(known, page) {
			t.Errorf("manualPages names %s", page)
		}
	}
	file, topic, comment := regexp.MustCompile(`[\s("]docs/[\w-]+\.md`), regexp.MustCompile(`lp2pnode help ([a-z][a-z-]*)`), regexp.MustCompile(`(?m)(^|\s)(//|/?\*+) .*`)
	err := fs.WalkDir(os.DirFS("../.."), ".", func(path string, d fs.DirEntry, err error) error {
		switch {
		case err == nil && d.IsDir() && (d.Name() == "test" || d.Name() == ".git" || d.Name() == "tests"):
			return fs.SkipDir
		case err != nil || !strings.HasSuffix(path, ".js") && (!strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go")):
			return err
		}
		raw, err := os.ReadFile("../../" + path)
		text := comment.ReplaceAllString(string(raw), "")
		if found := file.FindString(text); found != "" {
			t.Errorf("%s names%s", path, found)
		}
		for _, m := range topic.FindAllStringSubmatch(text, -1) {
			if !slices.Contains(known, m[1]) {
				t.Errorf("%s names the topic %s", path, m[1])
			}
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}

func TestEveryCommandWithAResultTakesJSON(t *testing.T) {
	without := []string{"lp2pnode", "run", "serve", "lab", "help"} // they run until they are stopped, or print a manual
	eachCommand(newRoot(newCLI(nil, nil, nil, nil)), func(cmd *cobra.Command) {
		name := strings.TrimPrefix(cmd.CommandPath(), "lp2pnode ")
		if cmd.Flags().Lookup("json") == nil && !cmd.HasSubCommands() && !slices.Contains(without, name) && !strings.HasPrefix(name, "completion") {
			t.Errorf("%s has no --json", name)
		}
	})
}

func TestHintForAnUnknownFlagNamesNoFlagWithAnotherMeaning(t *testing.T) {
	for line, want := range map[string]string{
		"send --data x":       "",
		"record --file x":     "",
		"approve --fees 1":    "",
		"status --data x":     "--data-dir",
		"run --data x":        "--data-dir",
		"send --data-dri x":   "--data-dir",
		"send --datadir x":    "--data-dir",
		"send --data-d x":     "--data-dir",
		"send --confi x":      "--config",
		"blocks --from 1":     "--from-height",
		"record --fees 1":     "--fee",
		"record --txet x":     "--text",
		"record --resiept x":  "",
		"record --recepit x":  "--receipt",
		"record --subjekts x": "--subject",
	} {
		status, _, errs := execute(t, nil, strings.Fields(line)...)
		_, hint, _ := strings.Cut(errs, "did you mean ")
		hint, _, _ = strings.Cut(hint, "?")
		if status != exitUsage || !strings.Contains(errs, "unknown flag") || hint != want {
			t.Errorf("%s: want the hint %q, got status %d and %s", line, want, status, errs)
		}
	}
}
