package main

import (
	"go/scanner"
	"go/token"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
)

// TestAdvisedCommandsHaveTheirFlags looks at each command line in a string of the program.
func TestAdvisedCommandsHaveTheirFlags(t *testing.T) {
	root := newRoot(newCLI(nil, nil, io.Discard, io.Discard))
	line := regexp.MustCompile(`lp2pnode((?: [a-z][a-z-]*)*)((?: (?:--[a-z-]+(?: [a-z0-9]+)?|[A-Z]+|%\S+))*)`)
	checked := 0
	for file, texts := range stringsOfTheProgram(t) {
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
