package chain

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/lp2pnode/lp2pnode/chain/canonical"
)

// OrganisationBallot is a validator's vote to admit an organisation, or to replace its
// administration key. Without an Administrator, it is a vote to remove the organisation.
type OrganisationBallot struct {
	Administrator Address `json:"administrator"`
	Organisation  string  `json:"organisation"`
}

// AddWriterOrder returns the data of an order with which an administration key adds a writer.
// Like all orders, it goes to SystemAddress with amount 0 (protocol §12.11).
func AddWriterOrder(q WriterRequest) string {
	return string(mustMarshal(addWriter{q.Key, q.Organisation, q.Signature}))
}

// RevokeWriterOrder returns the data of an order with which an administration key revokes a key:
// as retired if stolenSince is 0, and otherwise as stolen since that height.
func RevokeWriterOrder(key Address, stolenSince uint64) string {
	return string(mustMarshal(revokeWriter{key, stolenSince}))
}

// AdministratorOrder returns the data of an order with which a validator votes for the
// administration key of an organisation, which may be new.
func AdministratorOrder(q WriterRequest) string {
	return string(mustMarshal(voteAdministrator{q.Key, q.Organisation, q.Signature}))
}

// RemoveOrganisationOrder returns the data of an order with which a validator votes to remove an
// organisation for ever.
func RemoveOrganisationOrder(name string) string { return string(mustMarshal(voteRemoval{name})) }

// organisationOrder is an order of protocol §12.11.
type organisationOrder interface {
	// key returns the key that the order is about, or "".
	key() Address
	// check applies the conditions that depend on the system account and on the account of key.
	check(c *checker, r *SystemAccount, from Address, key Account) bool
	// apply executes the order, and returns the Writer of key after it.
	apply(o *Overlay, from Address, w Writer) (Writer, error)
}

type (
	addWriter struct {
		Key          Address   `json:"add"`
		Organisation string    `json:"organisation"`
		Signature    Signature `json:"signature"`
	}
	revokeWriter struct {
		Key         Address `json:"revoke"`
		StolenSince uint64  `json:"stolen_since,omitzero"`
	}
	voteAdministrator struct {
		Key          Address   `json:"administrator"`
		Organisation string    `json:"organisation"`
		Signature    Signature `json:"signature"`
	}
	voteRemoval struct {
		Organisation string `json:"remove"`
	}
)

// newOrganisationOrder returns an empty order of the kind with which data begins, or nil.
func newOrganisationOrder(data string) organisationOrder {
	switch {
	case strings.HasPrefix(data, `{"add":`):
		return &addWriter{}
	case strings.HasPrefix(data, `{"revoke":`):
		return &revokeWriter{}
	case strings.HasPrefix(data, `{"administrator":`):
		return &voteAdministrator{}
	case strings.HasPrefix(data, `{"remove":`):
		return &voteRemoval{}
	}
	return nil
}

// requestOf returns the request that an order carries.
func requestOf(order any) (q WriterRequest, ok bool) {
	switch order := order.(type) {
	case *addWriter:
		return WriterRequest{order.Organisation, order.Key, order.Signature}, true
	case *voteAdministrator:
		return WriterRequest{order.Organisation, order.Key, order.Signature}, true
	}
	return q, false
}

// requestIn returns the request that a transaction carries, if it is such an order.
func requestIn(t *Transaction) (q WriterRequest, ok bool) {
	order := newOrganisationOrder(t.Data)
	if t.To != SystemAddress || order == nil || canonical.Unmarshal([]byte(t.Data), order) != nil {
		return q, false
	}
	q, ok = requestOf(order)
	return q, ok && CheckOrganisation(q.Organisation) == nil
}

// checkOrganisationForm applies the conditions that depend neither on the state nor on a signature.
func checkOrganisationForm(c *checker, order organisationOrder) bool {
	if removal, ok := order.(*voteRemoval); ok {
		return c.holds(RuleSystemAccount, CheckOrganisation(removal.Organisation) == nil, "the name of an organisation", removal.Organisation)
	}
	q, named := requestOf(order)
	return c.holds(RuleSystemAccount, order.key() != "" && order.key() != SystemAddress, "the address of a key", order.key()) &&
		(!named || c.holds(RuleSystemAccount, CheckOrganisation(q.Organisation) == nil, "the name of an organisation", q.Organisation))
}

// verifyRequest is the condition that the key of an order has signed its request, if it has one.
func (r *Rules) verifyRequest(c *checker, order any) bool {
	q, ok := requestOf(order)
	return !ok || c.holds(RuleSystemAccount, q.Verify(r.genesis.Hash) == nil,
		fmt.Sprintf("the signature of %s over this chain and the name %s", q.Key, q.Organisation), "another one")
}

func (a *addWriter) key() Address         { return a.Key }
func (v *revokeWriter) key() Address      { return v.Key }
func (v *voteAdministrator) key() Address { return v.Key }
func (*voteRemoval) key() Address         { return "" }

func (r *SystemAccount) checkAdministrator(c *checker, from Address, organisation string) bool {
	return c.holds(RuleSystemAccount, r.Organisations[organisation] == from, "the administration key of "+organisation+" as sender", from)
}

// checkNewKey is the condition that a key has never written, and belongs to no other organisation.
func checkNewKey(c *checker, w Writer, organisation string) bool {
	return c.holds(RuleSystemAccount, w.Organisation == "" || w.State == WriterProposed && w.Organisation == organisation,
		"a new key, because a key is admitted only once", fmt.Sprintf("a key of %s (%s)", w.Organisation, w.State))
}

func (a *addWriter) check(c *checker, r *SystemAccount, from Address, key Account) bool {
	return r.checkAdministrator(c, from, a.Organisation) && checkNewKey(c, key.Writer(), a.Organisation)
}

func (a *addWriter) apply(o *Overlay, _ Address, w Writer) (Writer, error) {
	return o.bind(w, a.Organisation, WriterActive), nil
}

// bind gives a key its organisation, if it has none, and a state.
func (o *Overlay) bind(w Writer, organisation string, state WriterState) Writer {
	if w.Organisation == "" {
		w = Writer{Organisation: organisation, Added: o.height}
	}
	w.State = state
	return w
}

func (v *revokeWriter) check(c *checker, r *SystemAccount, from Address, key Account) bool {
	w := key.Writer()
	return c.holds(RuleSystemAccount, w.Name() != "", "a key that an organisation has admitted", v.Key) &&
		r.checkAdministrator(c, from, w.Organisation) &&
		c.holds(RuleSystemAccount, w.State != WriterAdministrator, "another key than the administration key, which only the validators replace", v.Key) &&
		c.holds(RuleSystemAccount, w.State == WriterActive || w.StolenSince != v.StolenSince, "another revocation than the key has already", w.State)
}

func (v *revokeWriter) apply(o *Overlay, _ Address, w Writer) (Writer, error) {
	if w.State == WriterActive {
		w.Revoked = o.height
	}
	if w.State, w.StolenSince = WriterRetired, v.StolenSince; v.StolenSince > 0 {
		w.State = WriterStolen
	}
	return w, nil
}

// check also accepts an unused key of the organisation. A request is public, so the thief of an
// administration key could otherwise add each successor as a writer, and never be replaced.
func (v *voteAdministrator) check(c *checker, r *SystemAccount, from Address, key Account) bool {
	w := key.Writer()
	unused := w.Organisation == v.Organisation && w.State != WriterAdministrator && key.Nonce == 0
	present, known := r.Organisations[v.Organisation]
	return r.checkVoter(c, from, OrganisationBallot{v.Key, v.Organisation}) &&
		c.holds(RuleSystemAccount, !known || present != "", "another name, because that of a removed organisation is never used again", v.Organisation) &&
		(known || c.atMost(RuleSystemAccount, uint64(len(r.Organisations))+1, MaxOrganisations, "names of organisations")) &&
		(unused || checkNewKey(c, w, v.Organisation))
}

// apply binds the key with the first vote. So any vote in the chain proves the name of the key.
func (v *voteAdministrator) apply(o *Overlay, from Address, w Writer) (Writer, error) {
	former := o.system.Organisations[v.Organisation]
	decided, err := o.voteOnOrganisation(from, OrganisationBallot{v.Key, v.Organisation})
	if err != nil || !decided {
		return o.bind(w, v.Organisation, cmp.Or(w.State, WriterProposed)), err
	}
	w.Revoked, w.StolenSince = 0, 0
	if former != "" {
		err = o.changeWriter(former, func(w Writer) (Writer, error) {
			w.State, w.Revoked = WriterRetired, o.height
			return w, nil
		})
	}
	return o.bind(w, v.Organisation, WriterAdministrator), err
}

func (v *voteRemoval) check(c *checker, r *SystemAccount, from Address, _ Account) bool {
	return r.checkVoter(c, from, OrganisationBallot{"", v.Organisation}) &&
		c.holds(RuleSystemAccount, r.Organisations[v.Organisation] != "", "an organisation of this chain that is not removed yet", v.Organisation)
}

func (v *voteRemoval) apply(o *Overlay, from Address, w Writer) (Writer, error) {
	_, err := o.voteOnOrganisation(from, OrganisationBallot{"", v.Organisation})
	return w, err
}

func (r *SystemAccount) checkVoter(c *checker, from Address, b OrganisationBallot) bool {
	return c.holds(RuleSystemAccount, r.Validators[from] > 0, "a validator as sender: only they vote", from) &&
		c.holds(RuleSystemAccount, r.OrganisationBallots[from] != b, "another ballot than the sender's open one: wait for the other validators", "the same")
}

// voteOnOrganisation replaces the sender's ballot. If more than two thirds of the power agree, the
// organisation changes and all ballots on it are void.
func (o *Overlay) voteOnOrganisation(from Address, b OrganisationBallot) (decided bool, err error) {
	account, err := o.openSystemAccount()
	if err != nil {
		return false, err
	}
	r := o.system
	if r.OrganisationBallots == nil {
		r.OrganisationBallots = map[Address]OrganisationBallot{}
	}
	r.OrganisationBallots[from] = b
	var power uint64
	for voter, other := range r.OrganisationBallots {
		if other == b {
			power += r.Validators[voter]
		}
	}
	if decided = r.Validators.HasQuorum(power); decided {
		r.Organisations[b.Organisation] = b.Administrator
		maps.DeleteFunc(r.OrganisationBallots, func(_ Address, other OrganisationBallot) bool { return other.Organisation == b.Organisation })
	}
	if len(r.OrganisationBallots) == 0 {
		r.OrganisationBallots = nil // so that equal states have equal bytes
	}
	o.changeSystemAccount(account, account)
	return decided, nil
}

// changeWriter changes what the account of a key says about its organisation.
func (o *Overlay) changeWriter(key Address, change func(Writer) (Writer, error)) error {
	old, err := o.get(key)
	if err != nil {
		return err
	}
	w, err := change(old.Writer())
	if err == nil {
		now := old
		now.Data = w.data()
		o.set(key, old, now)
	}
	return err
}

// checkOrganisationOrder applies the conditions that depend on the state. The system account is open.
func (o *Overlay) checkOrganisationOrder(c *checker, from Address, order organisationOrder) (ok bool, err error) {
	var account Account
	if order.key() != "" {
		if account, err = o.get(order.key()); err != nil {
			return false, err
		}
	}
	return order.check(c, o.system, from, account), nil
}

// applyOrganisationOrder is applyOrder for the orders of this file. The system account is open.
func (o *Overlay) applyOrganisationOrder(c *checker, t *Transaction, order organisationOrder, from, paid Account) error {
	if ok, err := o.checkOrganisationOrder(c, t.From, order); !ok || !o.rules.verifyRequest(c, order) || c.err != nil {
		return err
	}
	o.set(t.From, from, paid)
	if order.key() == "" {
		_, err := order.apply(o, t.From, Writer{})
		return err
	}
	return o.changeWriter(order.key(), func(w Writer) (Writer, error) { return order.apply(o, t.From, w) })
}

// checkOrganisations applies the limits of protocol §12.11.
func (p Params) checkOrganisations() error {
	switch {
	case p.Organisations == nil:
		return nil
	case p.Validators == nil:
		return fmt.Errorf(`field "organisations": only a chain with "validators" has it, because they admit organisations`)
	case p.Consensus == "stake":
		return fmt.Errorf(`field "organisations": a chain with consensus "stake" cannot have it, because everybody may bond there; use "authority"`)
	case len(p.Organisations) == 0 || len(p.Organisations) > MaxOrganisations:
		return fmt.Errorf(`field "organisations": want 1 to %d entries, got %d`, MaxOrganisations, len(p.Organisations))
	}
	names := map[Address]string{}
	for _, name := range slices.Sorted(maps.Keys(p.Organisations)) {
		key := p.Organisations[name]
		if err := CheckOrganisation(name); err != nil {
			return fmt.Errorf(`field "organisations": %w`, err)
		}
		if _, err := key.Key(); err != nil {
			return fmt.Errorf(`field "organisations": %s: %w`, name, err)
		}
		if key == SystemAddress {
			return fmt.Errorf(`field "organisations": %s: %s is the system account, which nobody owns`, name, key)
		}
		if other := names[key]; other != "" {
			return fmt.Errorf(`field "organisations": %s and %s have the same administration key; give each its own`, other, name)
		}
		names[key] = name
	}
	return nil
}
