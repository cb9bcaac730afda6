package node

import (
	"sync"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/canonical"
	"github.com/lp2pnode/lp2pnode/internal/group/openchain"
)

// SharesGenesis reports whether the node hands out its genesis file now.
func (a *Admission) SharesGenesis() bool { return a.sharesGenesis.Load() }

// shareGenesis hands out the genesis file to new nodes, if the chain and the settings allow that.
func (a *Admission) shareGenesis(h host.Host) error {
	cfg := &a.node.cfg
	a.admitsGuests.Store(a.isPublic())
	if !a.isPublic() || cfg.hasOwnRules() { // With the file, a plain node would join a chain whose rules it lacks.
		return nil
	}
	answer := openchain.Answer{Genesis: cfg.rules.Params}
	if cfg.Mine && !cfg.Params.HasSchedule() {
		answer.MaxHashrate = uint64(min(cfg.MaxHashrate, canonical.MaxInteger))
	}
	if err := openchain.Serve(h, answer); err != nil {
		return err
	}
	a.sharesGenesis.Store(true)
	return nil
}

// isPublic reports whether the chain and the settings let everybody read the blocks.
func (a *Admission) isPublic() bool {
	return a.node.cfg.ShareGenesis && a.isOpen() && openchain.IsOpen(a.node.cfg.Params)
}

// WithholdGenesis keeps the node from handing out its genesis file and from admitting guests, whatever Config.ShareGenesis says.
// Package api calls it if reading needs a token.
func (a *Admission) WithholdGenesis() {
	a.isWithheld.Store(true)
	a.sharesGenesis.Store(false)
	a.admitsGuests.Store(false)
	a.node.host.RemoveStreamHandler(openchain.Protocol)
}

// maxMismatches bounds the peers of other chains that a node keeps. Anybody can connect with
// a new key each time.
const maxMismatches = 256

// mismatches keeps the chains of the peers that follow another one, and explains why the node
// does not dial a peer. It is safe for concurrent use.
type mismatches struct {
	host         host.Host
	rules        *chain.Rules
	joinCommand  func(address string, genesis chain.Hash) string
	isBanned     func(peer.ID) bool
	restartJoins func(peer.ID) bool

	mu    sync.Mutex
	peers map[peer.ID]openchain.Mismatch // guarded by mu
}

func newMismatches(h host.Host, cfg *settings, isBanned, restartJoins func(peer.ID) bool) *mismatches {
	m := &mismatches{
		host: h, rules: cfg.rules, joinCommand: cfg.JoinCommand, isBanned: isBanned, restartJoins: restartJoins,
		peers: map[peer.ID]openchain.Mismatch{},
	}
	if m.joinCommand == nil {
		m.joinCommand = openchain.JoinCommand
	}
	return m
}

// add implements p2p.Config.OnOtherChain.
func (m *mismatches) add(id peer.ID, genesis chain.Hash) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(m.peers) >= maxMismatches {
		clear(m.peers)
	}
	m.peers[id] = openchain.Mismatch{Ours: m.rules, Theirs: genesis}
}

// explain implements bootstrap.Config.ExplainRefusal.
func (m *mismatches) explain(id peer.ID, address string) (problem, fix string) {
	if m.isBanned(id) {
		return "it is banned", "lp2pnode ban list says why, and lp2pnode ban remove lifts the ban"
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	mismatch, found := m.peers[id]
	if !found {
		return "it has another chain", "compare the genesis hash in lp2pnode status on both machines"
	}
	if offered, known := openchain.IsOffered(m.host, id); known {
		mismatch.Offered = offered
		m.peers[id] = mismatch
	}
	mismatch.Command = m.joinCommand(address, mismatch.Theirs)
	mismatch.IsProvisional = m.restartJoins(id)
	return "it " + mismatch.Problem(), mismatch.Fix()
}
