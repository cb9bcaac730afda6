package node

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/group/founding"
	"github.com/lp2pnode/lp2pnode/internal/group/invite"
	"github.com/lp2pnode/lp2pnode/internal/group/members"
	"github.com/lp2pnode/lp2pnode/internal/netif"
	"github.com/lp2pnode/lp2pnode/p2p"
)

// Admission decides who may join the network of a node. It has the node's invitations, and the
// members of its group. It is safe for concurrent use.
type Admission struct {
	node    *Node
	invited *invite.List
	members *members.List

	departures *departures
	founding   *founding.State // nil unless lp2pnode found or join has founded the chain here

	isNewlyFounded bool // there was a founding, and no block was final when the node was opened

	sharesGenesis atomic.Bool // the node hands out its genesis file
	admitsGuests  atomic.Bool // isPublic held at Open, and WithholdGenesis has not been called
	isWithheld    atomic.Bool // WithholdGenesis has been called

	updating     sync.Mutex  // held by updateInvited, so that older keys do not replace newer ones
	ignoredList  atomic.Bool // a configured peer or a validator counts this node as a member, and the node has not taken its list
	isRemoved    atomic.Bool // the log has said that the node's organisation was removed, and that still holds
	trustReached atomic.Bool // Config.Trust is final here
	otherOwners  *sync.Map   // has the ids of the configured peers whose last list was that of an unknown owner
}

// Admission returns the invitations and the members.
func (n *Node) Admission() *Admission { return n.admission }

// relaySearchTime is how long a node behind a router needs at most to find relays.
const relaySearchTime = time.Minute

// newAdmission reads the invitations and the group. firstRun says that no node has used the data
// directory yet.
func newAdmission(n *Node, firstRun bool) (*Admission, error) {
	cfg := &n.cfg
	a := &Admission{otherOwners: new(sync.Map), node: n, invited: invite.NewList(invite.Config{
		Invitations: loadList(cfg.FS, cfg.dir, inviteFile, n.log, decodeInvitations),
		Save:        func(list []invite.Invitation) error { return saveList(cfg.FS, cfg.dir, inviteFile, list) },
		Now:         cfg.Now,
	})}
	a.departures = loadDepartures(n)
	if err := a.loadFounding(); err != nil {
		return nil, err
	}
	return a, a.openMembers(firstRun)
}

// serve answers members, and nodes that join with an invitation.
func (a *Admission) serve(h host.Host) {
	joins := &invite.Server{List: a.invited, Params: a.node.cfg.rules.Params, Admit: a.admit, Logger: a.node.log}
	h.SetStreamHandler(invite.Protocol, joins.Serve)
	h.SetStreamHandler(members.Protocol, a.members.Serve)
	h.SetStreamHandler(members.StateProtocol, a.members.Serve)
	if a.founding != nil && a.founding.IsFounder() {
		h.SetStreamHandler(founding.Protocol, a.founding.Serve)
	}
}

// Members returns the list of the group that this node belongs to.
func (a *Admission) Members() *members.List { return a.members }

// NominateOwner makes this validator name a member or a validator as the owner of the group. That
// node takes over once validators with more than two thirds of the power have named it.
func (a *Admission) NominateOwner(owner chain.Address) error {
	return a.members.Nominate(owner, a.node.cfg.Now())
}

// noteIgnored believes only a configured peer or a validator, because anybody can sign a list that names this node.
func (a *Admission) noteIgnored(from peer.ID) {
	isValidator := a.node.ledger.Final().Validators[chain.Address(from.String())] > 0
	if isValidator || a.node.connector.Configured(from) {
		a.ignoredList.Store(true)
	}
}

// AdmitsOnlyMembers reports whether the node has a member list, or waits for one. That does not change until the node is closed.
func (a *Admission) AdmitsOnlyMembers() bool { return !a.isOpen() }

// isOpen reports whether the node admits everybody.
func (a *Admission) isOpen() bool { return !a.members.Waiting() && a.members.Document() == nil }

// finalValidators implements members.Config.Validators.
func (a *Admission) finalValidators() (chain.ProofStart, <-chan struct{}) {
	if a.node.cfg.Params.Validators == nil {
		return chain.ProofStart{}, nil
	}
	changed := a.node.ledger.Changed()
	if a.beforeTrusted() {
		return chain.ProofStart{}, changed
	}
	return a.node.ledger.Final().ProofStart, changed
}

// beforeTrusted reports whether the node has a trusted block that is not final here yet.
func (a *Admission) beforeTrusted() bool {
	n := a.node
	if n.cfg.Trust == (chain.Hash{}) || a.trustReached.Load() {
		return false
	}
	if info, err := n.store.BlockInfo(n.cfg.Trust); err != nil || info.Header.Height > n.ledger.Final().Height {
		return true
	}
	a.trustReached.Store(true)
	return false
}

// trustedHash returns the newest block that this node knows to be final, or zero.
func (a *Admission) trustedHash() chain.Hash {
	if a.node.cfg.Params.Validators != nil && a.beforeTrusted() { // An invitation passes on no pin, which is not final.
		return a.node.cfg.Trust
	}
	return a.node.ledger.Final().Hash
}

// RemoveMember removes a member, and reports whether there was one. It first revokes the
// invitations that the member has used, with which it could join again under any key.
func (a *Admission) RemoveMember(member chain.Address) (bool, error) {
	if id, err := peer.Decode(string(member)); err == nil && a.ownsGroup() {
		if err := errors.Join(a.invited.RevokeUsedBy(id), a.updateInvited()); err != nil {
			return false, err
		}
	}
	return a.members.Remove(member)
}

func (a *Admission) ownsGroup() bool {
	doc := a.members.Document()
	return doc != nil && doc.Owner == a.node.key.address
}

// admit makes a node that has joined a member, if the group admits only members.
func (a *Admission) admit(joiner chain.Address) error {
	if a.isOpen() {
		return nil
	}
	return a.members.Add(joiner)
}

// updateInvited puts the keys of valid invitations into the member list, if this node owns a group.
func (a *Admission) updateInvited() error {
	if !a.ownsGroup() {
		return nil
	}
	a.updating.Lock()
	defer a.updating.Unlock()
	keys := []chain.Address{}
	for _, id := range a.invited.Keys() {
		keys = append(keys, chain.Address(id.String()))
	}
	return a.members.SetInvited(keys)
}

// Invitations returns the invitations of this node.
func (a *Admission) Invitations() *invite.List { return a.invited }

// RevokeInvitation ends an invitation, and reports whether there was one. Nodes that have joined
// stay.
func (a *Admission) RevokeInvitation(id peer.ID) (bool, error) {
	revoked, err := a.invited.Revoke(id)
	if err == nil {
		err = a.updateInvited()
	}
	return revoked, err
}

// ErrUnreachable means that nobody could use an invitation. Its text says what to do.
var ErrUnreachable = errors.New("nobody could reach this node")

// Invite makes an invitation. local reports that it works only in the local network.
func (a *Admission) Invite(validFor time.Duration, uses int) (token string, i invite.Invitation, local bool, err error) {
	if a.members.Waiting() {
		return "", i, false, members.ErrWaiting
	}
	if doc := a.members.Document(); doc != nil && !a.ownsGroup() {
		return "", i, false, fmt.Errorf("%w: ask %s", members.ErrNotOwner, doc.Owner)
	}
	reach, addrs := a.node.net.Reachability()
	switch {
	case reach == p2p.ReachNone && a.node.cfg.Now().Sub(a.node.started) < relaySearchTime:
		return "", i, false, fmt.Errorf("%w yet: it is looking for a node that relays for it; try again in a minute", ErrUnreachable)
	case reach == p2p.ReachNone:
		return "", i, false, fmt.Errorf("%w: forward TCP and UDP port %d of your router to this machine, or start a node of your chain at a public address and connect this one to it",
			ErrUnreachable, DefaultPort)
	case reach == p2p.ReachLocal:
		addrs = ma.FilterAddrs(a.node.host.Addrs(), func(a ma.Multiaddr) bool { return !manet.IsIPLoopback(a) })
		local = !slices.ContainsFunc(addrs, manet.IsPublicAddr)
	}
	if len(addrs) == 0 {
		return "", i, local, fmt.Errorf("%w: it listens only for programs on its own machine; start it without --listen and --announce, and connect this machine to a network", ErrUnreachable)
	}
	if len(a.node.cfg.Announce) == 0 {
		addrs = netif.Reachable(addrs)
	}
	t, i, err := a.invited.Add(validFor, uses)
	if err == nil {
		err = a.updateInvited()
	}
	if err != nil {
		return "", i, local, err
	}
	t.Genesis, t.Inviter, t.Addrs = a.node.cfg.rules.Genesis().Hash, a.node.host.ID(), founding.OnePerHost(addrs)
	t.Trust = a.trustedHash()
	return t.String(), i, local, nil
}
