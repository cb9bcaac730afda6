package compat_test

import (
	"fmt"

	"github.com/lp2pnode/lp2pnode/internal/testenv"
)

// useApplicant leaves the node of an organisation that has applied, with a file of settings in its data directory.
func (p *program) useApplicant() {
	const genesis, member = "scratch/member/new.json", "scratch/member"
	admin := p.newKey(member)
	p.run("genesis new", genesis, "--chain-id applicant --consensus authority --organisation north="+admin,
		"--validator", p.run("validator address --data-dir", member))
	port := "/tcp/" + testenv.FreePort()
	north := p.start(member, "--genesis", genesis, "--members-only --listen /ip4/127.0.0.1"+port, "--announce /dns4/localhost"+port)
	west := p.serve("join", north.ask("invite")["$.token"], "--organisation west --no-passphrase --data-dir applicant", onLoopback)
	west.dataDir = "applicant"
	west.await("/v1/status", "$.peers", "1")
	west.stop()
	north.stop()
	p.write("applicant/lp2pnode-settings.toml", "api-auth = \"token\"\n")
	p.checkApplicant()
}

// checkApplicant checks that the node of useApplicant still gets its name and its settings from its data directory.
func (p *program) checkApplicant() {
	list := p.json("config", "--data-dir applicant")
	settings := map[string]string{}
	for i := 0; list[fmt.Sprintf("$[%d].name", i)] != ""; i++ {
		settings[list[fmt.Sprintf("$[%d].name", i)]] = list[fmt.Sprintf("$[%d].value", i)]
	}
	if settings["name"] != "west" || settings["api-auth"] != "token" {
		p.t.Errorf("want the name west and api-auth token, got %q and %q", settings["name"], settings["api-auth"])
	}
}
