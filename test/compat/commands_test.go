package compat_test

import (
	"bufio"
	"cmp"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

var (
	helpCommand = regexp.MustCompile(`(?m)^  ([a-z][a-z-]*) +\S`)
	helpAliases = regexp.MustCompile(`(?m)^Aliases:\n(.*)`)
	helpFlag    = regexp.MustCompile(`(?m)^  (?:(-\w), |    )(--[\w-]+)( \S+)?  `)
	helpOther   = regexp.MustCompile(`(?s:^.*\nUsage:\n)(.+\n)*|(Examples|Aliases):\n(.+\n)*`)

	// sometimes matches the fields that a command prints or not, depending on the moment or the
	// build. The OpenAPI document or an exported Go type has all of them but those of version.
	sometimes = regexp.MustCompile(`^(peers \$\[\]\.(latency_ms|mesh|pause|events\[)|doctor \$\[\]\.fix|status \$\.(mining_|notes|problems|sync_|store\.(days_left|organisations))|validator list \$\.validators\[\]\.missing|version \$\.(commit|changed|date))`)
)

// listCommands notes the flags of a command and of all below it, as the help shows them.
func (p *program) listCommands(parent, name string) {
	command := strings.TrimSpace(parent + " " + name)
	help := p.run(command, "--help")
	if all, err := p.command("help all").Output(); command == "" && err == nil && strings.Contains(string(all), "Keep records:") {
		help = "\n" + string(all) // the first help has only the everyday commands
	}
	flags := helpFlag.FindAllStringSubmatch(help, -1)
	if strings.Contains(help, "lp2pnode run --help") { // it points there for the rest
		flags = append(flags, p.nodeFlagsOf(command)...)
	}
	for _, m := range flags {
		for flag := range strings.FieldsSeq(m[1] + " " + m[2]) {
			if m[3] != "" {
				flag += " VALUE"
			}
			p.facts.add("flag %s", strings.TrimSpace(command+" "+flag))
		}
	}
	if m := helpAliases.FindStringSubmatch(help); m != nil {
		for alias := range strings.FieldsSeq(strings.ReplaceAll(m[1], ",", "")) {
			p.facts.add("command %s", strings.TrimSpace(parent+" "+alias))
		}
	}
	for _, m := range helpCommand.FindAllStringSubmatch(helpOther.ReplaceAllString(help, ""), -1) {
		p.facts.add("command %s", strings.TrimSpace(command+" "+m[1]))
		p.listCommands(command, m[1])
	}
}

// nodeFlagsOf returns the matches of helpFlag for those flags of a node that completion offers for a command.
func (p *program) nodeFlagsOf(command string) [][]string {
	offered := "\n" + p.run("__complete", command, "--")
	return slices.DeleteFunc(helpFlag.FindAllStringSubmatch(p.run("run --help"), -1), func(m []string) bool {
		return !strings.Contains(offered, "\n"+m[2]+"\t")
	})
}

// hasHidden reports whether the fact is a command or flag that works although the help omits it.
func (p *program) hasHidden(fact string) bool {
	switch kind, rest, _ := strings.Cut(fact, " "); kind {
	case "command": // for an unknown one, the program may print the help of the parent
		help, err := p.command(rest, "--help").Output()
		parent, _ := p.command(rest[:strings.LastIndex(rest, " ")+1], "--help").Output()
		return err == nil && string(help) != string(parent)
	case "flag":
		rest, hasValue := strings.CutSuffix(rest, " VALUE")
		at := strings.LastIndex(rest, " ") + 1
		accepts := func(value string) bool { return p.command(rest[:at], "--help", rest[at:]+value).Run() == nil }
		if hasValue {
			return accepts("=0") && !accepts("")
		}
		return accepts("")
	}
	return false
}

// json runs a command with --json, notes the fields of its output, and returns their values.
func (p *program) json(command string, args ...string) map[string]string {
	p.t.Helper()
	out := p.run(command, "--json", strings.Join(args, " "))
	p.noteOutput(command, out)
	return values(p.t, out)
}

func (p *program) noteOutput(command, out string) {
	p.t.Helper()
	for field := range fieldTypes(p.t, out) {
		if !sometimes.MatchString(command + " " + field) {
			p.facts.add("output %s %s", command, field)
		}
	}
}

// watch notes the fields of the events up to the first block.
func (n *process) watch() {
	cmd := n.command("watch --json --from-height 1 --api", n.url)
	out, err := cmd.StdoutPipe()
	check(n.t, err)
	check(n.t, cmd.Start())
	for lines := bufio.NewScanner(out); lines.Scan(); {
		if n.noteOutput("watch", lines.Text()); values(n.t, lines.Text())["$.event"] == "block" {
			break
		}
	}
	check(n.t, cmd.Process.Kill())
	_ = cmd.Wait() // it was killed
}

type setting struct {
	Name, Source string
	Value        json.RawMessage
}

// listSettings gives the program each setting in a file and as a variable, and notes those that it reads.
func (p *program) listSettings(address string) {
	read := func(flags string, env ...string) (list []setting) {
		cmd := p.command("config --json", flags)
		cmd.Env = append(cmd.Env, env...)
		check(p.t, json.Unmarshal([]byte(output(p.t, cmd)), &list))
		return list
	}
	variable := func(s setting) string { return "LP2P_" + strings.ToUpper(strings.ReplaceAll(s.Name, "-", "_")) }
	const multiaddr = "/ip4/127.0.0.1/tcp/9470"
	examples := map[string]string{ // for settings that are empty by default
		"bootstrap": multiaddr, "listen": multiaddr, "announce": multiaddr, "genesis": "pow/genesis.json",
		"miner-address": address, "block-data": "text", "name": "node", "hosts": "localhost",
		"cors-origins": "https://app.example.org",
	}
	var keys, env []string
	for _, s := range read("") {
		keys = append(keys, fmt.Sprintf("%s = %s\n", s.Name, s.Value))
		env = append(env, variable(s)+"="+cmp.Or(strings.Trim(string(s.Value), `"[]`), examples[s.Name]))
	}
	p.write("scratch/all.toml", strings.Join(keys, ""))
	for _, s := range read("--config scratch/all.toml") {
		if s.Source != "default" {
			p.facts.add("setting %s%s", s.Name, fieldTypes(p.t, string(s.Value)).sorted()[0][1:])
		}
	}
	for _, s := range read("", env...) {
		if s.Source != "default" {
			p.facts.add("variable %s", variable(s))
		}
	}
}
