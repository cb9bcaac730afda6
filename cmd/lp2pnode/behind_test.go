package main

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"

	"github.com/lp2pnode/lp2pnode/api"
	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// laggingNode returns the URL of a node that lacks the desk's blocks. If catchesUp, it has lost its
// peer, and gets the blocks after its first denial. Otherwise it knows no peer.
func (d *desk) laggingNode(catchesUp bool) string {
	cfg := nodetest.Config()
	cfg.Params = d.node.Rules().Params
	n := nodetest.Start(d.t, cfg)
	if catchesUp {
		cfg.Bootstrap = n.Addrs()
		peer := nodetest.Start(d.t, cfg)
		nodetest.AwaitPeers(d.t, 1, n, peer)
		peer.Stop()
		nodetest.Await(d.t, "the loss of the peer", func() bool { return len(n.Network().NodesAndReaders()) == 0 })
	}
	catchUp := sync.OnceFunc(func() {
		blocks, err := d.node.Ledger().ExportSource().Blocks(d.t.Context(), 1, 100)
		if err == nil {
			_, err = n.Ledger().AddBlocks(chain.Source{Origin: chain.FromSync}, blocks...)
		}
		if err != nil {
			d.t.Error(err)
		}
	})
	routes := api.New(n.Node, api.Config{})
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		routes.ServeHTTP(w, r)
		if catchesUp && w.Header().Get(client.BehindCodeHeader) != "" {
			catchUp()
		}
	}))
	d.t.Cleanup(server.Close)
	return server.URL
}

// lookupCommand is a command that needs a record of recordedDesk.
type lookupCommand struct {
	line   string
	found  string // matches the output if the node has the record
	status int    // if it does not
}

func recordedDesk(t *testing.T) (*desk, []lookupCommand) {
	d := newDesk(t, func(cfg *node.Config) { cfg.Mine = true })
	d.want("record --text one --subject policy --wait=false", exitSuccess, "")
	id := d.last
	d.mine(8)
	d.want("receipt "+id+" --out @one.json", exitSuccess, "wrote")
	d.mine(6)
	return d, []lookupCommand{
		{"tx " + id, "included", exitFailure},
		{"tx " + id[:12], "included", exitFailure},
		{"receipt " + id, "tx_proof", exitFailure},
		{"block 3", "height +3", exitFailure},
		{"blocks --from-height 3", "\n3 ", exitFailure},
		{"chain export - --to-height 3", `"height":3`, exitFailure},
		{"history policy", `text "one"`, exitFailure},
		{"history " + id, `text "one"`, exitFailure},
		{"verify @one.json", "^VALID", exitUsage},
		{"withdraw " + id + " --wait=false", "[0-9a-f]{64}", exitFailure},
	}
}

func TestLookupsWaitForANodeThatIsBehind(t *testing.T) {
	tier.Need(t, tier.Slow)
	d, commands := recordedDesk(t)
	var running sync.WaitGroup
	for _, c := range commands {
		own := *d
		url := d.laggingNode(true)
		running.Go(func() { own.want(c.line+" --api "+url, exitSuccess, c.found) })
	}
	running.Wait()
}

func TestLookupsSayNotYetIfTheNodeStaysBehind(t *testing.T) {
	d, commands := recordedDesk(t)
	url := d.laggingNode(false)
	for _, c := range commands {
		d.want(c.line+" --api "+url, c.status, " yet[^\n]*because it has no peers|because it has no peers.* yet")
	}
	d.want("record --text two --wait=false --subject "+strings.Repeat("ab", 32)+" --api "+url, exitFailure, "may be a transaction")
}
