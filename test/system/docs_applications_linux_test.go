package system_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/node/nodetest"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

const applicationsPage = "docs/applications.md"

// TestApplicationOnItsPageWorks builds and tests the Go of docs/applications.md outside the repository, and
// runs it and the registry with the page's commands on each chain that a reader may have.
func TestApplicationOnItsPageWorks(t *testing.T) {
	tier.Need(t, tier.Processes)
	t.Parallel()
	if !ownNetwork(t) {
		return
	}
	page := applicationPage{text: readPage(t, "applications.md"), blocks: map[string]string{}}
	for _, m := range regexp.MustCompile("(?s)```(go|json)\n(.*?)```").FindAllStringSubmatch(page.text, -1) {
		page.blocks[m[1]] += m[2]
	}
	page.stock = buildApplication(t, page.blocks["go"])
	page.registry = filepath.Join(t.TempDir(), "registry")
	build := exec.CommandContext(t.Context(), "go", "build", "-buildvcs=false", "-ldflags=-w", "-o", page.registry, "../../examples/registry")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	var commands []string
	for _, c := range documentedCommands(t, applicationsPage) {
		commands = append(commands, c.line)
	}
	besideNode := slices.IndexFunc(commands, func(line string) bool { return strings.Contains(line, "> registry.token") })
	ofStock := slices.IndexFunc(commands, func(line string) bool { return strings.Contains(line, "> stock.token") })
	if besideNode < 1 || ofStock < besideNode {
		t.Fatalf("want the registry alone, the registry beside a node, and then the stock, got %q", commands)
	}

	t.Run("trial chain", func(t *testing.T) {
		p := &programmer{reader: newReader(t), isMined: true}
		p.startTrialChain()
		page.followRegistry(p, commands[:besideNode])
		p.prepareKey()
		p.output(commands[ofStock])
		p.expect("! "+page.stock+" 2>&1", "has no validators")
		p.stop()
	})
	t.Run("test ledger", func(t *testing.T) {
		p := &programmer{reader: newReader(t)}
		p.startTestLedger()
		page.followStock(p, commands[ofStock:])
		p.stop()
	})
	t.Run("founded ledger", func(t *testing.T) {
		p := &programmer{reader: foundOnDefaultPorts(t)}
		p.expect("! "+page.registry+" -node http://127.0.0.1:9471 -dir refused 2>&1", "set REGISTRY_TOKEN")
		p.output(commands[besideNode])
		page.followRegistry(p, commands[besideNode+1:ofStock])
		page.followStock(p, commands[ofStock:])
	})
}

// applicationPage is docs/applications.md with its compiled programs.
type applicationPage struct {
	text            string
	blocks          map[string]string // the code of each language
	stock, registry string            // paths
}

// startApplication runs a program until it serves its state, and returns its output and a function that ends it.
func startApplication(p *programmer, line string) (out *lockedBuffer, stop func()) {
	out, stop = p.background("env " + line) // The line may begin with a variable.
	nodetest.Await(p.t, line, func() bool {
		return p.shell(p.t.Context(), "curl -fs http://127.0.0.1:8080/readyz").Run() == nil
	})
	return out, stop
}

// followRegistry starts the registry with the first command, and runs the others, of which the last claims a name.
func (a applicationPage) followRegistry(p *programmer, commands []string) {
	_, stop := startApplication(p, strings.Replace(commands[0], "go run ./examples/registry", a.registry, 1))
	defer stop()
	last := len(commands) - 1
	for _, line := range commands[1:last] {
		if strings.HasPrefix(line, "lp2pnode key import ") {
			line += " --no-passphrase"
		}
		p.output(line)
	}
	p.expect(commands[last]+" --fail", `12D3KooW\w+`)
}

// followStock creates the token with the first command, and runs the page's own application and the commands that call it.
// It compares the responses with the page.
func (a applicationPage) followStock(p *programmer, commands []string) {
	p.prepareKey()
	p.output(commands[0])
	out, stop := startApplication(p, a.stock)
	defer stop()
	p.expect("curl -s http://127.0.0.1:8080/v1/state/range", `"status":401`)
	id := p.field(commands[1], "id")
	responses := ""
	for _, line := range commands[2:] {
		typed := strings.NewReplacer("/ID?", "/"+id+"?", "wait=10", "wait=60").Replace(line)
		responses += strings.ReplaceAll(p.output(typed), id, "ID")
	}
	heights := regexp.MustCompile(`height":[1-9]\d*`)
	if responses == "" || heights.ReplaceAllString(responses, "") != heights.ReplaceAllString(a.blocks["json"], "") {
		p.t.Errorf("want the responses\n%sgot\n%s", a.blocks["json"], responses)
	}
	printed := regexp.MustCompile(`(?m)^result .*$`).FindString(out.String())
	if printed == "" || !strings.Contains(a.text, "prints `"+printed+"`") {
		p.t.Errorf("the page does not say that the program prints %q", printed)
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
