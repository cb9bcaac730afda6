package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/api"
	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/app"
	"github.com/lp2pnode/lp2pnode/node/keys"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// TestMain lets the test binary be the program, or a member of a network.
func TestMain(m *testing.M) {
	switch os.Getenv("REGISTRY_TEST_ROLE") {
	case "program":
		main()
	case "member":
		runMember(os.Args[1], os.Args[2], os.Args[3:])
	}
	for _, entry := range os.Environ() { // Your own settings must not reach the nodes that the tests start.
		name, _, _ := strings.Cut(entry, "=")
		if strings.HasPrefix(name, "LP2P_") && !strings.HasPrefix(name, "LP2P_TEST") {
			_ = os.Unsetenv(name) // The name is valid, since it is in the environment.
		}
	}
	os.Exit(m.Run())
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// process is a running registry.
type process struct {
	url    string
	owner  string
	output string // until it listened
	kill   func()

	host, token string // of requests, unless empty
}

var greeting = regexp.MustCompile(`listening on (\S+) as (\S+)\n`)

func start(t *testing.T, role string, args ...string) *process {
	t.Helper()
	log, err := os.Create(filepath.Join(t.TempDir(), "log"))
	check(t, err)
	defer log.Close()
	cmd := exec.Command(os.Args[0], args...)
	cmd.Env, cmd.Stdout, cmd.Stderr = append(os.Environ(), "REGISTRY_TEST_ROLE="+role), log, log
	check(t, cmd.Start())
	exited := make(chan struct{})
	go func() {
		_ = cmd.Wait() // it is killed
		close(exited)
	}()
	p := &process{kill: func() {
		_ = cmd.Process.Kill() // it may have ended
		<-exited
	}}
	t.Cleanup(func() {
		if p.kill(); t.Failed() {
			t.Logf("%s:\n%s", args, must(os.ReadFile(log.Name())))
		}
	})
	nodetest.Await(t, "the greeting", func() bool {
		select {
		case <-exited:
			t.Fatal("the process has ended")
		default:
		}
		p.output = string(must(os.ReadFile(log.Name())))
		return greeting.MatchString(p.output)
	})
	m := greeting.FindStringSubmatch(p.output)
	p.url, p.owner = m[1], m[2]
	return p
}

// call sends a request such as "GET /names/ada", and parses the answer.
func (p *process) call(ctx context.Context, request string, answer any) (status int, err error) {
	method, path, _ := strings.Cut(request, " ")
	r := must(http.NewRequestWithContext(ctx, method, p.url+path, nil))
	r.Host = p.host
	if p.token != "" {
		r.Header.Set("Authorization", "Bearer "+p.token)
	}
	response, err := http.DefaultClient.Do(r)
	if err != nil {
		return 0, err
	}
	defer response.Body.Close()
	raw, err := io.ReadAll(response.Body)
	if err == nil && json.Unmarshal(raw, answer) != nil {
		err = fmt.Errorf("%s: %s: %s", request, response.Status, raw)
	}
	return response.StatusCode, err
}

func (p *process) want(t *testing.T, request string, status int, text string) {
	t.Helper()
	var answer json.RawMessage
	if got, err := p.call(t.Context(), request, &answer); err != nil || got != status || !bytes.Contains(answer, []byte(text)) {
		t.Fatalf("%s: got %d %s, %v; want %d with %q", request, got, answer, err, status, text)
	}
}

// hash is App.Hash over HTTP.
func (p *process) hash(ctx context.Context, height uint64) (hash chain.Hash, err error) {
	_, err = p.call(ctx, fmt.Sprint("GET /hashes/", height), &hash)
	return hash, err
}

func TestOnlyTheOwnerTransfersAName(t *testing.T) {
	ann, bob := keys.Generate().Address(), keys.Generate().Address()
	names := map[string]string{}
	for _, step := range []struct {
		from    chain.Address
		data    string
		refusal string
		owner   chain.Address
	}{
		{ann, "claim ada", "", ann},
		{bob, "claim ada", "ada belongs to " + string(ann), ann},
		{bob, "transfer ada " + string(bob), "ada belongs to " + string(ann), ann},
		{ann, "transfer eve " + string(bob), "nobody owns eve", ann},
		{ann, "transfer ada " + string(bob), "", bob},
	} {
		o := app.ApplyToMap(apply, names, app.Transaction{From: step.from, Data: step.data})
		if o.Refusal != step.refusal || len(names) != 1 || names["ada"] != string(step.owner) {
			t.Fatalf("%s: got %+v and the state %v", step.data, o, names)
		}
	}
}

func TestAllRoutesCheckTheHostAndTheToken(t *testing.T) {
	tier.Need(t, tier.Processes)
	t.Setenv("REGISTRY_TOKEN", "secret")
	p := start(t, "program", "-dir", t.TempDir(), "-listen", "127.0.0.1:0", "-host", "registry.example.org")
	for _, request := range []string{"POST /names/ada", "GET /names/ada", "GET /v1/state/range"} {
		p.host, p.token = "registry.example.org", ""
		p.want(t, request, 401, "unauthorized")
		p.host, p.token = "other.example.org", "secret"
		p.want(t, request, 403, "unknown_host")
		p.host = "registry.example.org"
		p.want(t, request, 200, p.owner)
	}
}

func TestNamesAreClaimedTransferredAndKeptOnAnOwnChain(t *testing.T) {
	tier.Need(t, tier.Processes)
	t.Parallel()
	args, bob := []string{"-dir", t.TempDir(), "-listen", "127.0.0.1:0"}, string(keys.Generate().Address())
	p := start(t, "program", args...)
	owner := p.owner
	p.want(t, "GET /names/ada", 404, "nobody owns ada")
	p.want(t, "POST /names/ada/to/"+bob, 409, "nobody owns ada")
	p.want(t, "POST /names/ada", 200, `"result":"`+owner)
	p.want(t, "POST /names/ada", 409, "ada belongs to "+owner)
	p.want(t, "POST /names/Ada%20L", 409, "want claim NAME")
	p.want(t, "POST /names/ada/to/nobody", 409, "nobody")
	p.want(t, "GET /hashes/x", 400, "height")
	p.kill()
	p = start(t, "program", args...)
	p.want(t, "GET /names/ada", 200, owner)
	p.want(t, "POST /names/ada/to/"+bob, 200, bob)
	p.want(t, "GET /names/ada", 200, bob)
	p.want(t, "POST /names/ada/to/"+owner, 409, "ada belongs to "+bob)
}

func TestRegistriesRunBesideAStockNode(t *testing.T) {
	tier.Need(t, tier.Processes)
	t.Parallel()
	dir, genesis := t.TempDir(), filepath.Join(t.TempDir(), "genesis.json")
	check(t, os.WriteFile(genesis, authority(100, must(node.Address(node.Config{DataDir: dir}))).Canonical(), 0o600))
	n := &nodetest.Process{Program: []string{nodetest.Build(t)}, Dir: dir, Args: []string{"--genesis", genesis, "--mine-alone"}}
	n.Start(t)
	first := start(t, "program", "-dir", t.TempDir(), "-listen", "127.0.0.1:0", "-node", n.API.URL())
	first.want(t, "POST /names/ada", 200, first.owner)
	second := start(t, "program", "-dir", t.TempDir(), "-listen", "127.0.0.1:0", "-node", n.API.URL())
	second.want(t, "POST /names/ada", 409, "ada belongs to "+first.owner)
	second.want(t, "GET /names/ada", 200, first.owner)

	// A client with a key of its own sends its claims to the node, and learns their outcomes from a registry.
	key := keys.Generate()
	sender := client.NewSender(n.API, key.Private(), client.SenderConfig{})
	for name, want := range map[string]string{"ada": `"refusal":"ada belongs to ` + first.owner, "eve": `"status":"accepted"`} {
		sent, err := sender.Send(t.Context(), client.SendOptions{}, chain.Transaction{Data: "lp2p.app:registry:claim " + name})
		check(t, err)
		second.want(t, fmt.Sprintf("GET /v1/outcomes/%s?wait=60", sent[0].Transaction.ID()), 200, want)
	}
	second.want(t, "GET /v1/state/value?key=eve", 200, string(key.Address()))
}

// authority returns a chain whose validators take turns.
func authority(intervalMS uint64, validators ...chain.Address) chain.Params {
	p := nodetest.Config().Params
	p.Consensus, p.InitialDifficulty, p.BlockIntervalMS, p.Timestamp = "authority", 1, intervalMS, 0
	p.Validators = chain.Validators{}
	for _, a := range validators {
		p.Validators[a] = 1
	}
	return p
}

// serveAPI serves a node's API on a free port, and returns its URL.
func serveAPI(t testing.TB, n *node.Node) string {
	server := httptest.NewServer(api.New(n, api.Config{}))
	t.Cleanup(server.Close)
	return server.URL
}

// run runs an open registry until the test ends.
func run(t testing.TB, a *app.App) *app.App {
	ended := make(chan error, 1)
	go func() { ended <- a.Run(t.Context()) }()
	t.Cleanup(func() {
		check(t, <-ended)
		check(t, a.Close())
	})
	return a
}
