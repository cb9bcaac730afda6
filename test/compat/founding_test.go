package compat_test

import (
	"bufio"
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/lp2pnode/lp2pnode/internal/testenv"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

const onLoopback = "--mdns=false --reach=false --listen /ip4/127.0.0.1/tcp/0"

// signatureForRules is the member's consent to rules 2, which older releases do not write.
const signatureForRules = "founding/east/adoption.json"

// foundCommand returns the founder's command, with a free port.
func (p *program) foundCommand() string {
	port := "/tcp/" + testenv.FreePort()
	return "found founding --organisation north --with east --no-passphrase --data-dir founding/north --mdns=false --reach=false --listen /ip4/127.0.0.1" + port
}

// useFounding leaves a founder that has not confirmed the list, and a member that has. The order for
// the member's first writer waits.
func (p *program) useFounding() {
	founder := p.command(p.foundCommand(), "--api off")
	out, err := founder.StdoutPipe()
	check(p.t, err)
	check(p.t, founder.Start())
	invitation, token := regexp.MustCompile(`lp2pf1\w+`), ""
	for lines := bufio.NewScanner(out); token == "" && lines.Scan(); {
		token = invitation.FindString(lines.Text())
	}
	join := "join " + token + " --organisation east --no-passphrase --data-dir founding/east " + onLoopback
	confirm := regexp.MustCompile(`--confirm [0-9a-f]{64}`).FindString(p.run(join, "--api off"))
	check(p.t, founder.Wait())
	if p.facts["flag found --json"] { // both have the list, and only print it again
		p.noteOutput("join", p.run(join, "--api off --json"))
		founder = p.command(p.foundCommand(), "--api off --json")
		out, err := founder.StdoutPipe()
		check(p.t, errors.Join(err, founder.Start()))
		list, err := bufio.NewReader(out).ReadString('\n')
		check(p.t, errors.Join(err, founder.Process.Kill())) // it would wait until the other asks for the list
		_ = founder.Wait()
		p.noteOutput("found", list)
	}
	p.write("founding/confirm.txt", confirm)
	east := p.serve(join, confirm)
	if p.facts["command validator adopt"] {
		p.json("validator adopt", "2 --check --data-dir founding/east --api", east.hostPort())
	}
	east.stop()
}

// resumeFounding finishes the founding of useFounding, and records with the member's first writer.
func (p *program) resumeFounding() {
	_, err := os.Stat(filepath.Join(p.dir, signatureForRules))
	hasSignedForRules := err == nil
	north := p.serve(p.foundCommand(), readFile(p.t, p.dir, "founding/confirm.txt"))
	defer north.stop()
	north.dataDir = "founding/north"
	east := p.serve(onLoopback, "--data-dir founding/east --bootstrap", north.value("/v1/status", "$.addresses[0]"))
	defer east.stop()
	p.run("record --text founded --receipt founding/receipt.json --data-dir founding/east --api", east.hostPort())
	p.run("verify founding/receipt.json --from east --genesis founding/north/genesis.json --api off")
	if hasSignedForRules {
		north.await("/v1/status", "$.rules", "2")
	}
}

// The files of a release take the same way in readFiles.
func TestFoundingOfTheScenarioIsResumed(t *testing.T) {
	tier.Need(t, tier.Processes)
	t.Parallel()
	p := newProgram(t, todaysProgram(t), t.TempDir())
	p.useFounding()
	_, err := os.Stat(filepath.Join(p.dir, signatureForRules))
	check(t, err)
	p.resumeFounding()
}
