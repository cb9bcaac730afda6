package main

import (
	"context"
	"fmt"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/lp2pnode/lp2pnode/api"
	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/app"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// runMember runs a validator and the registry in this process. It first prints the node's address
// and the URL of its API.
func runMember(dir, genesis string, peers []string) {
	cfg := nodetest.Config()
	cfg.DataDir, cfg.Params = filepath.Join(dir, "node"), must(chain.ParseParams(must(os.ReadFile(genesis))))
	cfg.Bootstrap, cfg.Mine, cfg.Reach = peers, true, false
	n := must(node.Open(cfg))
	go func() { log.Fatal(n.Run(context.Background())) }()
	<-n.Ready()
	server := api.New(n, api.Config{})
	fmt.Println("member", n.Addrs()[0], httptest.NewServer(server).URL)
	serve(context.Background(), server.Client(), dir, "127.0.0.1:0", app.HandlerConfig{})
}

// network is four processes, each with a validator and the registry.
type network struct {
	t       *testing.T
	genesis string
	dirs    [4]string
	members [4]atomic.Pointer[process]
}

func startNetwork(t *testing.T) *network {
	n := &network{t: t, genesis: filepath.Join(t.TempDir(), "genesis.json")}
	var validators []chain.Address
	for i := range n.dirs {
		n.dirs[i] = t.TempDir()
		validators = append(validators, must(node.Address(node.Config{DataDir: filepath.Join(n.dirs[i], "node")})))
	}
	check(t, os.WriteFile(n.genesis, authority(200, validators...).Canonical(), 0o600))
	for i := range n.members {
		n.start(i)
	}
	return n
}

// node returns the multiaddr and the API of a member's node.
func (p *process) node() (addr string, c *client.Client) {
	_, line, _ := strings.Cut(p.output, "member ")
	fields := strings.Fields(line)
	return fields[0], client.New(fields[1])
}

func (n *network) start(i int) {
	args := []string{n.dirs[i], n.genesis}
	for j := range n.members {
		if p := n.members[j].Load(); p != nil && j != i {
			addr, _ := p.node()
			args = append(args, addr)
		}
	}
	n.members[i].Store(start(n.t, "member", args...))
}

// claim claims a name at a member. If that is killed, it claims the name again after the restart.
func (n *network) claim(i int, name string) (o app.Outcome, interrupted int) {
	for ctx := n.t.Context(); ctx.Err() == nil; interrupted++ {
		p := n.members[i].Load()
		status, err := p.call(ctx, "POST /names/"+name, &o)
		if err == nil {
			var owner string
			_, err := p.call(ctx, "GET /names/"+name, &owner)
			if (status == http.StatusOK) != (o.Refusal == "") || err == nil && !strings.HasSuffix(o.Result+o.Refusal, owner) {
				n.t.Errorf("%s: got %d with %+v, and then read %q", name, status, o, owner)
			}
			break
		}
		if status != http.StatusServiceUnavailable { // else its node is catching up
			nodetest.Await(n.t, "a restart", func() bool { return n.members[i].Load() != p || ctx.Err() != nil })
		}
	}
	return o, interrupted
}

// readChain returns the true outcomes and owners up to a height, without package app.
func readChain(t *testing.T, c *client.Client, height uint64) (outcomes map[chain.Hash]app.Outcome, owners map[string]string) {
	outcomes, owners = map[chain.Hash]app.Outcome{}, map[string]string{}
	for h := uint64(1); h <= height; h++ {
		b, err := c.Block(t.Context(), fmt.Sprint(h))
		check(t, err)
		for _, tx := range b.Transactions {
			name, o := strings.TrimPrefix(tx.Data, "lp2p.app:registry:claim "), app.Outcome{ID: tx.ID(), Height: h}
			if owners[name] == "" {
				owners[name], o.Result = string(tx.From), string(tx.From)
			} else {
				o.Refusal = name + " belongs to " + owners[name]
			}
			outcomes[o.ID] = o
		}
	}
	return outcomes, owners
}

// TestCompetingClaimsHaveOneOwnerAcrossKills claims each name at all four processes, and kills them
// in turn meanwhile.
func TestCompetingClaimsHaveOneOwnerAcrossKills(t *testing.T) {
	tier.Need(t, tier.Processes)
	names, callers, kills := 30, 6, 4 // callers of each process
	if tier.Asked(tier.Long) {
		names, callers, kills = 250, 10, 8
	}
	n, answers := startNetwork(t), make([]app.Outcome, 4*names)
	var answered, interrupted atomic.Int64
	var calls sync.WaitGroup
	t.Cleanup(calls.Wait)
	for caller := range 4 * callers {
		calls.Go(func() {
			for i := caller; i < len(answers); i += 4 * callers {
				o, again := n.claim(i%4, fmt.Sprint("name-", i/4))
				answers[i] = o
				interrupted.Add(int64(again))
				answered.Add(1)
			}
		})
	}
	for k := range kills {
		nodetest.Await(t, "more answers", func() bool { return int(answered.Load()) >= (k+1)*len(answers)/(kills+2) })
		n.members[k%4].Load().kill()
		n.start(k % 4)
	}
	calls.Wait()
	var height uint64
	for _, o := range answers {
		height = max(height, o.Height)
	}

	_, c := n.members[0].Load().node()
	fresh := run(t, must(app.Open(t.Context(), c, app.Config{Name: "registry", Apply: apply})))
	_, err := fresh.Hash(t.Context(), height)
	check(t, err)
	outcomes, owners := readChain(t, c, height)
	t.Logf("%d answers, %d interrupted calls, %d transactions in %d blocks", len(answers), interrupted.Load(), len(outcomes), height)
	if len(owners) != names || interrupted.Load() == 0 {
		t.Errorf("want %d names and interrupted calls, got %d and %d", names, len(owners), interrupted.Load())
	}
	for i, o := range answers {
		owner := owners[fmt.Sprint("name-", i/4)]
		if o != outcomes[o.ID] || !strings.HasSuffix(o.Result+o.Refusal, owner) || o.Refusal == "" && owner != n.members[i%4].Load().owner {
			t.Errorf("claim %d: got %+v, want %+v", i, o, outcomes[o.ID])
		}
		delete(outcomes, o.ID) // no two callers share a transaction
	}
	for i := range n.members {
		p := n.members[i].Load()
		if at, err := fresh.Compare(t.Context(), p.hash); at != 0 || err != nil {
			t.Errorf("process %d differs from a new instance at block %d, %v", i, at, err)
		}
		for name, owner := range owners {
			p.want(t, "GET /names/"+name, http.StatusOK, owner)
		}
	}
}
