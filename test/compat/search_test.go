package compat_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/node/nodetest"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// useSearch leaves a node that was stopped while it searched for certificates, which its catch-up.json says.
// Its only peer has imported nothing but the last certificate, so the search cannot succeed.
func (p *program) useSearch() {
	const genesis, export = "--genesis search/genesis.json", "scratch/search.jsonl"
	check(p.t, os.Mkdir(filepath.Join(p.dir, "search"), 0o700))
	p.newKey("scratch/search-validator")
	p.run("genesis new search/genesis.json --chain-id search --consensus authority --interval 100ms --validator",
		p.run("validator address --data-dir scratch/search-validator"))
	validator := p.start("scratch/search-validator", genesis)
	for _, text := range []string{"first", "second", "third"} {
		validator.ask("record", "--wait --text", text)
	}
	validator.stop()
	p.run("chain export", export, "--data-dir", validator.dataDir)
	lines := slices.Collect(strings.Lines(readFile(p.t, p.dir, export+".finality")))
	header, lastCertificate := lines[0], lines[len(lines)-1]
	p.write(export+".finality", header+lastCertificate)
	p.run("chain import", export, genesis, "--data-dir scratch/search-peer")

	peer := p.start("scratch/search-peer", genesis)
	n := p.start("search/node", genesis, "--bootstrap", peer.value("/v1/status", "$.addresses[0]"))
	nodetest.Await(p.t, "the note of a search", func() bool {
		note, _ := os.ReadFile(filepath.Join(p.dir, "search/node/catch-up.json")) // It is missing until then.
		return strings.Contains(string(note), `"searching"`)
	})
	n.stop()
	peer.stop()
}

// resumeSearch checks that the node of useSearch goes on with its search.
func (p *program) resumeSearch() {
	// Another program may have the port of its peer by now.
	check(p.t, os.Remove(filepath.Join(p.dir, "search/node/peers.json")))
	n := p.start("search/node", "--reach=false")
	n.await("/v1/status", "$.fetching_certificates", "true")
	n.stop()
}

// The files of a release take the same way in readFiles.
func TestSearchOfTheScenarioIsResumed(t *testing.T) {
	tier.Need(t, tier.Processes)
	t.Parallel()
	p := newProgram(t, todaysProgram(t), t.TempDir())
	p.listCommands("", "run")
	p.listCommands("", "record")
	p.useSearch()
	check(t, os.RemoveAll(filepath.Join(p.dir, "scratch")))
	p.resumeSearch()
}
