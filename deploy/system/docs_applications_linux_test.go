package system_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/deploy/tier"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
)

// TestApplicationOnItsPageWorks builds and tests the Go of docs/applications.md outside the repository,
// runs the commands that follow it, and compares the responses with the page.
func TestApplicationOnItsPageWorks(t *testing.T) {
	tier.Need(t, tier.Processes)
	t.Parallel()
	if !ownNetwork(t) {
		return
	}
	page := readPage(t, "applications.md")
	blocks := map[string]string{}
	for _, m := range regexp.MustCompile("(?s)```(go|json)\n(.*?)```").FindAllStringSubmatch(page, -1) {
		blocks[m[1]] += m[2]
	}
	program := buildApplication(t, blocks["go"])
	commands := documentedCommands(t, "docs/applications.md")
	first := slices.IndexFunc(commands, func(c documentedCommand) bool { return strings.Contains(c.line, "genesis new stock.json") })
	if first < 0 {
		t.Fatal("the page creates no chain")
	}
	r := newReader(t)
	var id, responses string
	for _, c := range commands[first:] {
		switch {
		case strings.HasPrefix(c.line, "lp2pnode --genesis "):
			r.do(c.line)
			r.peer = r.launch(program) // so that the reader ends it
			nodetest.Await(t, "the application", func() bool {
				return r.shell(t.Context(), "curl -fs http://127.0.0.1:8080/v1/state/range").Run() == nil
			})
		case c.line == "lp2pnode key new":
			r.do(c.line + " --no-passphrase")
		case strings.HasPrefix(c.line, "lp2pnode record "):
			id = r.field(c.line, "id")
		case strings.HasPrefix(c.line, "curl "):
			typed := strings.NewReplacer("/ID?", "/"+id+"?", "wait=10", "wait=60").Replace(c.line)
			responses += strings.ReplaceAll(r.output(typed), id, "ID")
		default:
			r.do(c.line)
		}
	}
	heights := regexp.MustCompile(`height":[1-9]\d*`)
	if responses == "" || heights.ReplaceAllString(responses, "") != heights.ReplaceAllString(blocks["json"], "") {
		t.Errorf("want the responses\n%sgot\n%s", blocks["json"], responses)
	}
	printed := regexp.MustCompile(`(?m)^result .*$`).FindString(r.log.String())
	if printed == "" || !strings.Contains(page, "prints `"+printed+"`") {
		t.Errorf("the page does not say that the program prints %q", printed)
	}
}

// buildApplication takes the text of a main.go followed by that of its test. It runs the test, and
// returns the path of the program.
func buildApplication(t *testing.T, code string) string {
	const clause = "package main\n"
	files := strings.Split(code, clause)[1:]
	if len(files) != 2 {
		t.Fatalf("want a program and its test, got %d files", len(files))
	}
	dir := t.TempDir()
	paths := []string{filepath.Join(dir, "main.go"), filepath.Join(dir, "main_test.go")}
	for i, path := range paths {
		if err := os.WriteFile(path, []byte(clause+files[i]), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	out, err := exec.CommandContext(t.Context(), "go", "test", "-v", "-vet=off", paths[0], paths[1]).CombinedOutput()
	if err != nil || !strings.Contains(string(out), "--- PASS") {
		t.Fatalf("go test: %v\n%s", err, out)
	}
	program := filepath.Join(dir, "stock")
	out, err = exec.CommandContext(t.Context(), "go", "build", "-ldflags=-w", "-o", program, paths[0]).CombinedOutput()
	if err != nil {
		t.Fatalf("go build: %v\n%s", err, out)
	}
	return program
}
