package main

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// TestPagesNameExistingCommands parses each line of the pages that calls lp2pnode.
// TestDocumentedCommands runs those of some pages.
func TestPagesNameExistingCommands(t *testing.T) {
	pages, err := filepath.Glob("../../docs/*.md")
	if err != nil {
		t.Fatal(err)
	}
	count := 0
	quoted, end := regexp.MustCompile(`"[^"]*"|'[^']*'`), regexp.MustCompile(`\s+[#|>&].*$`)
	for _, page := range append(pages, "../../README.md") {
		raw, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		for line := range strings.Lines(string(raw)) {
			args, ok := strings.CutPrefix(strings.TrimSpace(line), "lp2pnode ")
			if !ok {
				continue
			}
			count++
			if err := parseCommand(strings.Fields(end.ReplaceAllString(quoted.ReplaceAllString(args, "TEXT"), ""))); err != nil {
				t.Errorf("%s: %s%v", filepath.Base(page), line, err)
			}
		}
	}
	if count < 50 {
		t.Errorf("found only %d commands", count)
	}
}

// parseCommand returns an error if there is no such command or flag, or if it needs other
// arguments.
func parseCommand(args []string) error {
	cmd, rest, err := newRoot(newCLI(nil, nil, nil, nil)).Find(args)
	if err == nil {
		err = cmd.ParseFlags(rest)
	}
	if err == nil {
		err = cmd.ValidateArgs(cmd.Flags().Args())
	}
	return err
}
