package main

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

// TestPagesNameExistingCommands parses each line of the pages that calls lp2pnode, also at the end
// of a pipe. Of a command in a sentence, which may lack arguments, it checks the name and the flags.
// TestDocumentedCommands runs those of some pages.
func TestPagesNameExistingCommands(t *testing.T) {
	pages, err := filepath.Glob("../../docs/*.md")
	if err != nil {
		t.Fatal(err)
	}
	count := 0
	quoted, end := regexp.MustCompile(`"[^"]*"|'[^']*'`), regexp.MustCompile(`\s+[#|>&].*$`)
	words := func(args string) []string {
		args = strings.ReplaceAll(args, " ~/", " ./home/") // as a shell would expand it
		return strings.Fields(end.ReplaceAllString(quoted.ReplaceAllString(args, "TEXT"), ""))
	}
	whole, inSentence := regexp.MustCompile("(?m)^(?:[^`|\\n]+\\| )* *(?:sudo )?lp2pnode (.*)$"), regexp.MustCompile("`lp2pnode ([^`]+)`")
	for _, page := range append(pages, "../../README.md") {
		raw, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		for _, found := range whole.FindAllStringSubmatch(string(raw), -1) {
			count++
			cmd, err := parseCommand(words(found[1]))
			if err == nil {
				err = cmd.ValidateArgs(cmd.Flags().Args())
			}
			if err != nil {
				t.Errorf("%s: %s: %v", filepath.Base(page), found[0], err)
			}
		}
		for _, found := range inSentence.FindAllStringSubmatch(string(raw), -1) {
			if err := parseMention(words(found[1])); err != nil {
				t.Errorf("%s: %s: %v", filepath.Base(page), found[0], err)
			}
		}
	}
	if count < 50 {
		t.Errorf("found only %d commands", count)
	}
}

// parseCommand returns an error if there is no such command or flag.
func parseCommand(args []string) (*cobra.Command, error) {
	cmd, rest, err := newRoot(newCLI(nil, nil, nil, nil)).Find(args)
	if err != nil {
		return nil, err
	}
	return cmd, cmd.ParseFlags(rest)
}

// parseMention is parseCommand for a command whose flags may lack values or have placeholders.
func parseMention(args []string) error {
	names := slices.IndexFunc(append(args, "-"), func(word string) bool { return strings.HasPrefix(word, "-") })
	cmd, err := parseCommand(args[:names])
	if err != nil {
		return err
	}
	if left := cmd.Flags().Args(); len(left) > 0 && left[0] != "COMMAND" && cmd.HasSubCommands() && cmd.ValidateArgs(left) != nil {
		return fmt.Errorf("%s has no command %s", cmd.CommandPath(), left[0])
	}
	for _, word := range args[names:] {
		name, _, _ := strings.Cut(word, "=")
		if name, is := strings.CutPrefix(name, "--"); is && name != "help" && cmd.Flag(name) == nil {
			return fmt.Errorf("%s has no flag --%s", cmd.CommandPath(), name)
		}
	}
	return nil
}
