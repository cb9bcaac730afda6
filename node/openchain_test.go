package node_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/api"
	"github.com/lp2pnode/lp2pnode/bootstrap"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/group/openchain"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/keys"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

func startOpenChain(t *testing.T, chainID string, change func(*node.Config)) *nodetest.Node {
	cfg := nodetest.Config()
	cfg.Params.ChainID = chainID
	change(&cfg)
	return nodetest.Start(t, cfg)
}

func unchanged(*node.Config) {}

func decline(cfg *node.Config) { cfg.ShareGenesis = false }

func fetchGenesis(t *testing.T, within time.Duration, addresses ...string) (openchain.Found, error) {
	entries, err := bootstrap.ParseEntries(addresses)
	if err != nil {
		t.Fatal(err)
	}
	return openchain.Fetch(t.Context(), entries, "test", within)
}

func TestFirstEntryThatHandsOutAChainDecides(t *testing.T) {
	declining := startOpenChain(t, "declining", decline)
	second := startOpenChain(t, "second", unchanged)
	third := startOpenChain(t, "third", unchanged)
	withoutID, _, _ := strings.Cut(second.Addrs()[0], "/p2p/")
	found, err := fetchGenesis(t, time.Minute, declining.Addrs()[0], withoutID, third.Addrs()[0])
	if err != nil || found.Params.ChainID != "second" || found.Peer.ID.String() != second.ID() {
		t.Errorf("want the chain and the id of the second node, got %+v, %v", found, err)
	}
}

func TestOnlyOpenChainsAreHandedOut(t *testing.T) {
	tier.Need(t, tier.Slow)
	withToken := startOpenChain(t, "token", unchanged)
	api.New(withToken.Node, api.Config{Auth: api.AuthToken})
	withOrganisations := startOpenChain(t, "union", func(cfg *node.Config) {
		cfg.Params.Validators = chain.Validators{keys.Generate().Address(): 1}
		cfg.Params.Organisations = map[string]chain.Address{"north": keys.Generate().Address()}
	})
	for _, n := range []*nodetest.Node{startOpenChain(t, "declining", decline), withToken, withOrganisations} {
		if _, err := fetchGenesis(t, time.Minute, n.Addrs()[0]); !errors.Is(err, openchain.ErrDeclined) {
			t.Errorf("chain %s: want a refusal, got %v", n.Rules().Params.ChainID, err)
		}
	}
	group := startOpenChain(t, "group", func(cfg *node.Config) { cfg.MembersOnly = true })
	if found, err := fetchGenesis(t, time.Second, group.Addrs()[0]); err == nil {
		t.Errorf("a permissioned network has handed out %+v", found)
	}
}

func TestBootstrapPeerOfAnotherChainIsExplained(t *testing.T) {
	tier.Need(t, tier.Slow)
	open := startOpenChain(t, "open", unchanged)
	declining := startOpenChain(t, "declining", decline)
	n := startOpenChain(t, "ours", func(cfg *node.Config) { cfg.Bootstrap = []string{open.Addrs()[0], declining.Addrs()[0]} })
	for peer, fix := range map[*nodetest.Node]string{open: "run: lp2pnode join " + open.Addrs()[0], declining: openchain.InvitationAdvice} {
		nodetest.Await(t, "both genesis hashes, and the advice "+fix, func() bool {
			for _, m := range n.MissingPeers() {
				namesBoth := strings.Contains(m.Error, peer.Rules().Genesis().Hash.String()) && strings.Contains(m.Error, n.Rules().Genesis().Hash.String())
				if namesBoth && strings.HasSuffix(m.Fix, fix) {
					return true
				}
			}
			return false
		})
	}
}
