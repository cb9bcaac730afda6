package system_test

import (
	"fmt"
	"os/exec"
	"regexp"
	"strings"

	"github.com/lp2pnode/lp2pnode/node/nodetest"
)

const ownChainPage = "docs/own-chain.md"

// followOwnChain follows the tutorial with its program, and stops both nodes.
func (r *reader) followOwnChain() {
	t := r.t
	build := exec.CommandContext(t.Context(), "go", "build", "-buildvcs=false", "-ldflags=-w", "-o", r.dir, "../../examples/ownrule")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	printed := &lockedBuffer{}
	await := func(pattern string) string {
		wanted := regexp.MustCompile(pattern)
		nodetest.Await(t, pattern, func() bool { return wanted.MatchString(printed.String()) })
		return wanted.FindString(printed.String())
	}
	for _, c := range documentedCommands(t, ownChainPage) {
		switch arguments, isProgram := strings.CutPrefix(c.line, "go run . "); {
		case isProgram:
			program := r.shell(t.Context(), fmt.Sprint("exec ./ownrule ", arguments))
			program.Stdin = strings.NewReader("20.5 C\nwarm\n")
			program.Stdout = printed
			program.Stderr = printed
			if err := program.Start(); err != nil {
				t.Fatal(err)
			}
			r.peer = program
			await(`(?s)block 1 has 20.5 C\n.*refused: block \w+: rule own: .*"warm" is not a temperature`)
		case strings.Contains(c.line, "ADDRESS"):
			r.node = r.launch(strings.Replace(c.line, "ADDRESS", await(`/ip4/\S+/p2p/\w+`), 1))
			nodetest.Await(t, "the program's block", func() bool { return r.status("").Height == 1 })
		case strings.HasPrefix(c.line, "lp2pnode "):
			r.output(c.line)
		}
	}
	await(`WARN block breaks a rule height=2 .*rule own: .*Hello`)
	await(`peer penalized .*rule own`)
	r.stop()

	out, err := r.shell(t.Context(), "exec ./ownrule sensors.json plain").CombinedOutput()
	if warning := regexp.MustCompile(`at block 2: rule own: "Hello" .*chain rollback 1 --data-dir .*plain'?\n$`); err == nil || !warning.Match(out) {
		t.Errorf("want the program to stop with a warning about the plain node's block, got %v:\n%s", err, out)
	}
}
