package node

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/group/members"
)

const (
	departureFile = "departures.json"
	// departureTime limits how long a scheduled removal waits, so that a vote which has failed does
	// not take effect with an unrelated one much later.
	departureTime  = 30 * 24 * time.Hour
	departureEvery = time.Second
)

// departure is a node that this node's operator has voted to expel.
type departure struct {
	Node         chain.Address `json:"node"`
	Organisation string        `json:"organisation,omitempty"` // which has to be removed first
	Until        time.Time     `json:"until"`

	removedBy uint64 // height of a tip in which the organisation was removed, or 0
}

// departures are the scheduled removals of members.
type departures struct {
	mu    sync.Mutex
	list  []departure   // guarded by mu
	added chan struct{} // has a value after the list has grown

	shown atomic.Pointer[[]departure] // a copy of list for readers, because a removal holds mu while it is signed
}

// set replaces the list. The caller holds mu.
func (d *departures) set(list []departure) {
	d.list = list
	d.shown.Store(new(slices.Clone(list)))
}

func loadDepartures(n *Node) *departures {
	decode := func(raw []byte) ([]departure, error) {
		return decodeList(raw, members.MaxMembers, func(d departure) bool { return d.Node == "" })
	}
	d := &departures{added: make(chan struct{}, 1)}
	d.set(loadList(n.cfg.FS, n.cfg.dir, departureFile, n.log, decode))
	return d
}

// ScheduleRemoval makes this node remove a member as soon as three things hold: this node owns the
// group, the member is no validator, and the organisation is removed, unless that is "". So an
// operator need not come back when the others have voted. The node forgets it after 30 days.
func (a *Admission) ScheduleRemoval(member chain.Address, organisation string) error {
	switch {
	case a.members.Waiting():
		return members.ErrWaiting
	case a.isOpen():
		return members.ErrOpen
	case !a.admits(member):
		return nil
	}
	d, cfg := a.departures, &a.node.cfg
	d.mu.Lock()
	defer d.mu.Unlock()
	next := slices.DeleteFunc(slices.Clone(d.list), func(old departure) bool { return old.Node == member })
	next = append(next, departure{Node: member, Organisation: organisation, Until: cfg.Now().Add(departureTime)})
	if err := saveList(cfg.FS, cfg.dir, departureFile, next); err != nil {
		return err
	}
	d.set(next)
	select {
	case d.added <- struct{}{}:
	default:
	}
	return nil
}

// CancelRemoval undoes ScheduleRemoval. It is no error if the member's removal is not scheduled.
func (a *Admission) CancelRemoval(member chain.Address) error {
	d, cfg := a.departures, &a.node.cfg
	d.mu.Lock()
	defer d.mu.Unlock()
	next := slices.DeleteFunc(slices.Clone(d.list), func(old departure) bool { return old.Node == member })
	if len(next) == len(d.list) {
		return nil
	}
	if err := saveList(cfg.FS, cfg.dir, departureFile, next); err != nil {
		return err
	}
	d.set(next)
	return nil
}

// Affiliation returns the organisation of a node, if the founding or ScheduleRemoval has named it,
// and reports whether its removal is scheduled.
func (a *Admission) Affiliation(member chain.Address) (organisation string, leaving bool) {
	for _, d := range *a.departures.shown.Load() {
		if d.Node == member {
			return cmp.Or(d.Organisation, a.founderOf(member)), true
		}
	}
	return a.founderOf(member), false
}

func (a *Admission) admits(member chain.Address) bool {
	id, err := peer.Decode(string(member))
	return err == nil && a.members.Admits(id)
}

// runDepartures carries out the scheduled removals until ctx ends.
func (a *Admission) runDepartures(ctx context.Context) {
	for logged := ""; ; {
		waiting, err := a.settleDepartures()
		if err != nil && err.Error() != logged {
			logged = err.Error()
			a.node.log.Warn("cannot remove an expelled member yet", "error", err)
		}
		var again <-chan time.Time
		if waiting {
			again = time.After(departureEvery)
		}
		select {
		case <-ctx.Done():
			return
		case <-a.departures.added:
		case <-again:
		}
	}
}

// settleDepartures removes the members that are due, and reports whether others still wait.
func (a *Admission) settleDepartures() (waiting bool, err error) {
	d, cfg := a.departures, &a.node.cfg
	d.mu.Lock()
	defer d.mu.Unlock()
	if a.members.Waiting() {
		return len(d.list) > 0, nil
	}
	isOver := func(one departure) bool { return !a.admits(one.Node) || cfg.Now().After(one.Until) }
	for i := range d.list {
		if !isOver(d.list[i]) {
			err = cmp.Or(err, a.removeIfDue(&d.list[i]))
		}
	}
	if slices.ContainsFunc(d.list, isOver) {
		d.set(slices.DeleteFunc(d.list, isOver))
		err = cmp.Or(err, saveList(cfg.FS, cfg.dir, departureFile, d.list))
	}
	return len(d.list) > 0, err
}

// removeIfDue removes a member if this node can, and the votes on it are final.
func (a *Admission) removeIfDue(d *departure) error {
	n := a.node
	if !a.ownsGroup() || d.Node == n.key.address || a.members.State().Validators[d.Node] > 0 {
		return nil
	}
	if d.Organisation != "" {
		system, err := chain.ReadSystemAccount(n.store.Account)
		if err != nil {
			return fmt.Errorf("read the organisations: %w", err)
		}
		if key, known := system.Organisations[d.Organisation]; !known || key != "" {
			d.removedBy = 0
			return nil
		}
		d.removedBy = cmp.Or(d.removedBy, n.ledger.Tip().Tip.Height)
		if n.ledger.Final().Height < d.removedBy {
			return nil
		}
	}
	removed, err := a.RemoveMember(d.Node)
	if removed {
		n.log.Info("an expelled node is no longer a member", "peer", d.Node)
	}
	return err
}
