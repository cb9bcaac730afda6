package compat_test

import (
	"crypto/ed25519"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"path/filepath"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/api"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/app"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
)

// applicationAnswers is what examples/registry of a release said about its state.
type applicationAnswers struct {
	Outcomes []app.Outcome     `json:"outcomes"`
	Owners   map[string]string `json:"owners"` // by name
	Hash     chain.Hash        `json:"hash"`   // at the last outcome
}

// useRegistry leaves the state of an application with results and a refusal, and its node. The
// program is examples/registry, which has no other end than a kill.
func (p *program) useRegistry() {
	registry := p.launch("-dir application -listen 127.0.0.1:0")
	call := func(method, path string, want int, answer any) {
		status, body := request(p.t, method, registry.url+path, "")
		if status != want {
			p.t.Fatalf("%s %s: want status %d, got %d %s", method, path, want, status, body)
		}
		check(p.t, json.Unmarshal([]byte(body), answer))
	}
	kept := applicationAnswers{Outcomes: make([]app.Outcome, 4), Owners: map[string]string{}}
	call("POST", "/names/ada", http.StatusOK, &kept.Outcomes[0])
	call("POST", "/names/ada", http.StatusConflict, &kept.Outcomes[1])
	call("POST", "/names/bob", http.StatusOK, &kept.Outcomes[2])
	call("POST", "/names/bob/to/"+stranger, http.StatusOK, &kept.Outcomes[3])
	call("GET", fmt.Sprint("/hashes/", kept.Outcomes[3].Height), http.StatusOK, &kept.Hash)
	for _, name := range []string{"ada", "bob"} {
		var owner string
		call("GET", "/names/"+name, http.StatusOK, &owner)
		kept.Owners[name] = owner
	}
	check(p.t, registry.cmd.Process.Kill())
	<-registry.ended
	raw, err := json.MarshalIndent(kept, "", " ")
	check(p.t, err)
	p.write("application/answers.json", string(raw))
}

// TestApplicationsOfReleasesKeepTheirState gives the state other rules than it was built with. So
// an application that builds it again from the chain has other answers.
func TestApplicationsOfReleasesKeepTheirState(t *testing.T) {
	t.Parallel()
	// Earlier releases have no applications.
	eachReleaseSince(t, "868503c", func(t *testing.T, r release) {
		dir, _ := r.unpack(t)
		var kept applicationAnswers
		check(t, json.Unmarshal([]byte(readFile(t, dir, "application/answers.json")), &kept))
		var applied atomic.Int64
		a := runApplication(t, filepath.Join(dir, "application"), func(app.State, app.Transaction) (string, error) {
			applied.Add(1)
			return "new", nil
		})
		last, err := a.Submit(t.Context(), ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)), "claim carol")
		if err != nil || last.Result != "new" || applied.Load() != 1 {
			t.Fatalf("want only the new transaction applied, got %d, %+v, %v", applied.Load(), last, err)
		}
		for _, want := range kept.Outcomes {
			if got, err := a.Outcome(t.Context(), want.ID); err != nil || got != want {
				t.Errorf("want the outcome %+v, got %+v, %v", want, got, err)
			}
		}
		if got, err := a.Hash(t.Context(), kept.Outcomes[len(kept.Outcomes)-1].Height); err != nil || got != kept.Hash {
			t.Errorf("want the hash %s, got %s, %v", kept.Hash, got, err)
		}
		check(t, a.Read(func(v app.View) error {
			if got := maps.Collect(v.Range("", "")); !maps.Equal(got, kept.Owners) {
				t.Errorf("want the state %v, got %v", kept.Owners, got)
			}
			return nil
		}))
	})
}

// runApplication runs the node and the state in a directory of examples/registry.
func runApplication(t *testing.T, dir string, apply func(app.State, app.Transaction) (string, error)) *app.App {
	cfg := nodetest.Config()
	cfg.DataDir, cfg.Reach = filepath.Join(dir, "node"), false
	cfg.Mine, cfg.MineAlone, cfg.MineEmpty = true, true, false
	var err error
	cfg.Params, err = node.ReadGenesis(vfs.Default, cfg.DataDir)
	check(t, err)
	c := api.New(nodetest.Start(t, cfg).Node, api.Config{}).Client()
	a, err := app.Open(t.Context(), c, app.Config{Name: "registry", Apply: apply, Dir: filepath.Join(dir, "state")})
	check(t, err)
	ended := make(chan error, 1)
	go func() { ended <- a.Run(t.Context()) }()
	t.Cleanup(func() { check(t, errors.Join(<-ended, a.Close())) })
	return a
}
