package sim

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
)

// signer is a key of an organisation, with the nonce of its next transaction.
type signer struct {
	organisation string
	address      chain.Address
	seed         []byte
	nonce        uint64
}

// organisations is what the administrators of a life know.
type organisations struct {
	keys           uint64 // made so far
	administrators map[string]*signer
	spare          []*signer              // admitted and unused
	inUse          map[*Node]*signer      // a key writes through one node, so no lost disk leaves a gap in another's nonces
	wrote          map[chain.Hash]*signer // of each record
	revoked        []*signer
}

func (o *organisations) newSigner(organisation string) *signer {
	o.keys++
	t, key := unsignedRecord(o.keys, "")
	return &signer{organisation: organisation, address: t.From, seed: key.Seed()}
}

// foundOrganisations names two organisations in a genesis.
func foundOrganisations(p *chain.Params) *organisations {
	o := &organisations{administrators: map[string]*signer{}, inUse: map[*Node]*signer{}, wrote: map[chain.Hash]*signer{}}
	p.Organisations = map[string]chain.Address{}
	for _, name := range []string{"north", "south"} {
		o.administrators[name] = o.newSigner(name)
		p.Organisations[name] = o.administrators[name].address
	}
	return o
}

func (l *life) organisationActions() []action {
	if l.organisations == nil {
		return nil
	}
	return []action{
		{"admit an organisation", 2, func() { l.appoint(fmt.Sprint("org-", l.keys)) }},
		{"lost administration key", 2, func() { l.appoint(l.anyOrganisation()) }},
		{"rotate a key", 3, l.rotateKey},
		{"stolen key", 3, l.revokeStolenKey},
		{"remove an organisation", 1, l.removeOrganisation},
	}
}

func (l *life) anyOrganisation() string {
	names := slices.Sorted(maps.Keys(l.administrators))
	return names[l.rng.IntN(len(names))]
}

func (l *life) submit(n *Node, s *signer, t chain.Transaction) (chain.Hash, error) {
	t.Nonce = s.nonce
	tx := l.rules.Sign(t, s.seed)
	err := n.Node.SubmitTransaction(l.t.Context(), tx)
	if err == nil {
		s.nonce++
	}
	return tx.ID(), err
}

// recordAsWriter returns false if n has no key, or lacks the block that admitted it.
func (l *life) recordAsWriter(n *Node) (chain.Hash, bool) {
	if l.inUse[n] == nil && len(l.spare) > 0 {
		l.inUse[n], l.spare = l.spare[0], l.spare[1:]
	}
	s := l.inUse[n]
	if s == nil || must(n.Ledger().Account(s.address)).Writer().Name() == "" {
		return chain.Hash{}, false
	}
	id := must(l.submit(n, s, chain.Transaction{Data: fmt.Sprint("from ", n)}))
	l.wrote[id] = s
	return id, true
}

// awaitFinal waits until a transaction is final at all validators.
func (l *life) awaitFinal(what string, id chain.Hash) {
	l.await(what, time.Minute, each(l.team, func(n *Node) bool {
		at, err := n.Node.Store().Transaction(id)
		return err == nil && at.Height <= n.Ledger().Final().Height
	}))
}

func (l *life) administer(n *Node, organisation, order string) chain.Hash {
	return must(l.submit(n, l.administrators[organisation], chain.Transaction{To: chain.SystemAddress, Data: order}))
}

// addWriters admits spare keys. The network has no faults.
func (l *life) addWriters() {
	var ids []chain.Hash
	for l.organisations != nil && len(l.spare) < 6 {
		s := l.newSigner(l.anyOrganisation())
		l.spare = append(l.spare, s)
		ids = append(ids, l.administer(l.team[0], s.organisation, chain.AddWriterOrder(l.rules.SignWriterRequest(s.organisation, s.seed))))
	}
	for _, id := range ids {
		l.awaitFinal("a new writer", id)
	}
}

// vote lets three of the four validators send an order.
func (l *life) vote(order string) {
	var ids []chain.Hash
	for _, n := range l.others(l.pick(l.team)) {
		voter := &signer{seed: n.seed(), nonce: must(n.Ledger().Account(n.address())).NextNonce}
		ids = append(ids, must(l.submit(n, voter, chain.Transaction{To: chain.SystemAddress, Data: order})))
	}
	for _, id := range ids {
		l.awaitFinal("a vote on an organisation", id)
	}
}

// appoint gives an organisation, which may be new, an administration key.
func (l *life) appoint(name string) {
	l.settle()
	s := l.newSigner(name)
	l.vote(chain.AdministratorOrder(l.rules.SignWriterRequest(name, s.seed)))
	if former := l.administrators[name]; former != nil {
		l.requireRefused(former)
	}
	l.administrators[name] = s
}

// takeKey returns a key that writes no more records from now on.
func (l *life) takeKey() *signer {
	n := l.pick(l.team)
	s := l.inUse[n]
	if delete(l.inUse, n); s == nil {
		s, l.spare = l.spare[0], l.spare[1:]
	}
	return s
}

func (l *life) rotateKey() {
	l.settle()
	s := l.takeKey()
	l.requireRecordsOnce()
	l.awaitFinal("a retired key", l.administer(l.pick(l.team), s.organisation, chain.RevokeWriterOrder(s.address, 0)))
	l.requireRefused(s)
}

// revokeStolenKey revokes a key in a partition, while its thief writes through every node.
func (l *life) revokeStolenKey() {
	l.settle()
	s := l.takeKey()
	l.requireRecordsOnce()
	l.split()
	order := l.administer(l.pick(l.team), s.organisation, chain.RevokeWriterOrder(s.address, l.Height()+1))
	for range 20 {
		for _, n := range l.team {
			thief := *s
			_, _ = l.submit(n, &thief, chain.Transaction{Data: "forged"}) // some nodes refuse it already
		}
		s.nonce++
		time.Sleep(200 * time.Millisecond)
	}
	l.Heal()
	l.awaitFinal("a revocation", order)
	l.requireRefused(s)
}

func (l *life) removeOrganisation() {
	if len(l.administrators) < 2 {
		return
	}
	l.settle()
	l.requireRecordsOnce()
	name := l.anyOrganisation()
	l.vote(chain.RemoveOrganisationOrder(name))
	l.requireRefused(l.administrators[name])
	delete(l.administrators, name)
	l.spare = slices.DeleteFunc(l.spare, func(s *signer) bool { return s.organisation == name })
	maps.DeleteFunc(l.inUse, func(_ *Node, s *signer) bool { return s.organisation == name })
}

// requireRefused requires that no validator holds or takes a record of a key.
func (l *life) requireRefused(s *signer) {
	for _, n := range l.team {
		account := must(n.Ledger().Account(s.address))
		s.nonce = account.Nonce
		_, err := l.submit(n, s, chain.Transaction{Data: "too late"})
		if broken, ok := errors.AsType[*chain.RuleError](err); !ok || broken.Rule != chain.RuleWriter || account.Pending > 0 {
			l.t.Fatalf("%s: a revoked key of %s has %d waiting transactions, and another one got: %v", n, s.organisation, account.Pending, err)
		}
	}
	l.revoked = append(l.revoked, s)
}

// requireNames checks that every receipt has the name that its record was written in, and that no
// revoked key has written since.
func (l *life) requireNames() {
	if l.organisations == nil {
		return
	}
	l.awaitNewFinal(time.Minute, l.team...)
	n := l.pick(l.team)
	for id := range l.holders {
		receipt := must(chain.DecodeReceipt(must(n.Ledger().Receipt(id)).Canonical()))
		if name, err := l.rules.Organisation(receipt); err != nil || name != l.wrote[id].organisation {
			l.t.Fatalf("receipt of %s: got the name %q and %v, want %s", id, name, err, l.wrote[id].organisation)
		}
	}
	for _, s := range l.revoked {
		if got := must(n.Ledger().Account(s.address)).Nonce; got != s.nonce {
			l.t.Fatalf("a key of %s wrote %d transactions after its revocation", s.organisation, got-s.nonce)
		}
	}
	if len(l.holders) == 0 {
		l.t.Fatal("no writer has written")
	}
	l.t.Logf("%d organisations, %d keys, %d of them revoked", len(l.administrators), l.keys, len(l.revoked))
}
