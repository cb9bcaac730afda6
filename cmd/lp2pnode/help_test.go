package main

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

func TestMainHelpShowsRecordsFirstAndCoinsApart(t *testing.T) {
	_, help, _ := execute(t, nil, "--help")
	parts := strings.Split(help, "\n\n")
	coins := regexp.MustCompile(`(?i)\b(coins?|units|balance|rewards?|fees?|mine[rs]?|mining|forks?|branch(es)?)\b`)
	own := map[string]string{"Coins, mining and forks:": "  forks ", "Flags for making blocks, mining and fees:": " --miner-threads "}
	for i, part := range parts {
		heading, lines, _ := strings.Cut(part, "\n")
		if want, ok := own[heading]; ok && strings.Contains(lines, want) {
			delete(own, heading)
		} else if word := coins.FindString(part); word != "" {
			t.Errorf("the part %q has the word %q", heading, word)
		}
		if heading == "Examples:" && !regexp.MustCompile(`^Keep records:\n  record .*\n  verify `).MatchString(parts[i+1]) {
			t.Errorf("want record and verify first, got %s", parts[i+1])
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

func TestHelpCitesPagesThatExist(t *testing.T) {
	page := regexp.MustCompile(`docs/[\w-]+\.md`)
	var visit func(*cobra.Command)
	visit = func(cmd *cobra.Command) {
		for _, path := range page.FindAllString(cmd.Long+cmd.Flags().FlagUsages(), -1) {
			if _, err := os.Stat("../../" + path); err != nil {
				t.Errorf("%s: %v", cmd.CommandPath(), err)
			}
		}
		for _, sub := range cmd.Commands() {
			visit(sub)
		}
	}
	visit(newRoot(newCLI(nil, nil, nil, nil)))
}
