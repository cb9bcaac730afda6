package chain

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/lp2pnode/lp2pnode/chain/canonical"
)

// SystemAddress is the account that keeps the validators of a chain (protocol §12.2).
// Nobody has its key.
var SystemAddress = func() Address {
	key := sha256.Sum256([]byte("lp2p register"))
	return AddressOf(key[:])
}()

// SystemAccount is what the account of SystemAddress holds in its data (protocol §12.2). With
// consensus stake, the balance of the account is the sum of all bonds and unbonding amounts.
type SystemAccount struct {
	Ballots map[Address]Ballot `json:"ballots"` // by voter; not with stake
	Bonds   map[Address]uint64 `json:"bonds"`

	// On a chain with organisations: the open votes by voter, and the administration key by
	// name. A removed organisation has the empty address.
	OrganisationBallots map[Address]OrganisationBallot `json:"organisation_ballots,omitzero"`
	Organisations       map[string]Address             `json:"organisations,omitzero"`

	// Rules is the version of the rules that the validators have adopted, or 0 if they have adopted none.
	Rules uint64 `json:"rules,omitzero"`

	Slashed    []Address   `json:"slashed"`   // ascending
	Unbonding  []Unbonding `json:"unbonding"` // in the order of payment
	Validators Validators  `json:"validators"`
}

// Unbonding is a part of a bond that is paid out at a height.
type Unbonding struct {
	Address Address `json:"address"`
	Amount  uint64  `json:"amount"`
	Height  uint64  `json:"height"`
}

// ReadSystemAccount returns the system account at some block of a chain with validators. Where only
// the validators matter, ReadValidators is much cheaper.
func ReadSystemAccount(accounts Accounts) (*SystemAccount, error) {
	a, err := accounts(SystemAddress)
	if err != nil {
		return nil, fmt.Errorf("read the system account: %w", err)
	}
	return parseSystemAccount(a.Data)
}

func parseSystemAccount(data string) (*SystemAccount, error) {
	r := &SystemAccount{}
	if err := canonical.Unmarshal([]byte(data), r); err != nil {
		return nil, fmt.Errorf("read the system account: %w", err)
	}
	return r, nil
}

// ReadValidators returns the validators at some block of a chain that has them. It reads
// nothing else of the system account, which can hold thousands of bonds.
func ReadValidators(accounts Accounts) (Validators, error) {
	a, err := accounts(SystemAddress)
	if err != nil {
		return nil, fmt.Errorf("read the validators: %w", err)
	}
	const last = `"validators":` // the last field
	at := strings.LastIndex(a.Data, last)
	if at < 0 {
		return nil, errors.New("read the validators: the system account is empty")
	}
	var v Validators
	if err := canonical.Unmarshal([]byte(a.Data[at+len(last):len(a.Data)-1]), &v); err != nil {
		return nil, fmt.Errorf("read the validators: %w", err)
	}
	return v, nil
}

// Ballot is a validator's vote to give somebody another power. Power 0 removes.
type Ballot struct {
	Power     uint64  `json:"power"`
	Validator Address `json:"validator"`
}

// ProposeOrder returns the data of an order with which a validator votes to give somebody a
// power, or to remove it with power 0. Consensus is pow or authority.
//
// An order is a transaction to SystemAddress (protocol §12.2). Its amount is 0. With
// consensus stake, a transaction with an amount and without data adds to the sender's bond.
func ProposeOrder(validator Address, power uint64) string {
	return string(mustMarshal(Ballot{power, validator}))
}

// UnbondOrder returns the data of an order that takes units out of the sender's bond. They
// are paid out after Params.UnbondingBlocks.
func UnbondOrder(units uint64) string { return string(mustMarshal(unbond{units})) }

// EvidenceOrder returns the data of an order which proves that a validator cast two votes
// that contradict each other. validators is the hash of the set that made the decision.
func EvidenceOrder(a, b Vote, validators Hash) string {
	if string(a.Canonical()) > string(b.Canonical()) {
		a, b = b, a
	}
	return string(mustMarshal(evidence{[2]Vote{a, b}, validators}))
}

// The other orders.
type (
	bond   uint64
	unbond struct {
		Units uint64 `json:"unbond"`
	}
	evidence struct {
		Votes      [2]Vote `json:"evidence"`
		Validators Hash    `json:"validators"`
	}
)

// VerifyOrder applies the conditions of an order that do not depend on the system account,
// signatures in evidence included. It accepts all transactions that are not orders. An error
// matches ErrInvalidState: no block can ever hold t.
func (r *Rules) VerifyOrder(t *Transaction) error {
	if !r.isOrder(t) {
		return nil
	}
	c := checker{kind: ErrInvalidState}
	order := r.decodeOrder(&c, t)
	if e, ok := order.(*evidence); ok {
		e.verify(&c, r.genesis.Hash)
	}
	r.verifyRequest(&c, order)
	return c.err
}

// CheckOrder applies the conditions of an order that depend on the system account, to one that
// VerifyOrder has accepted. An error matches ErrInvalidState. The orders about organisations
// depend on accounts too, so only Overlay.AdmitOrder checks them.
func (r *Rules) CheckOrder(t *Transaction, system *SystemAccount) error {
	c := checker{kind: ErrInvalidState}
	if order := r.decodeOrder(&c, t); order != nil {
		r.checkOrder(&c, system, t.From, order)
	}
	return c.err
}

// decodeOrder returns a bond, *unbond, *evidence, *Ballot, *adoption or organisationOrder; nil if t is not an
// order of this chain, or one that breaks a condition that depends neither on the system account nor on a
// signature.
func (r *Rules) decodeOrder(c *checker, t *Transaction) any {
	stake := r.Params.Consensus == "stake"
	want := `{"power":n,"validator":address} as data, to vote on a validator`
	if stake {
		want = `an amount without data, to bond it; or {"unbond":n} or {"evidence":[vote,vote],"validators":hash} as data`
	}
	var o any
	if r.Params.Organisations != nil {
		want += `, or a governance transaction about an organisation (protocol §12.11)`
		o = newOrganisationOrder(t.Data)
	}
	switch {
	case o != nil:
	case stake && t.Data == "" && t.Amount > 0:
		return bond(t.Amount)
	case stake && strings.HasPrefix(t.Data, `{"unbond":`):
		o = &unbond{}
	case stake && strings.HasPrefix(t.Data, `{"evidence":`):
		o = &evidence{}
	case !stake && strings.HasPrefix(t.Data, `{"power":`):
		o = &Ballot{}
	case r.Params.allowsPairs() && t.IsAdoption():
		o, want = &adoption{}, `{"rules":n,"signatures":{address:signature,…}} as data`
	default:
		c.holds(RuleSystemAccount, false, want, fmt.Sprintf("amount %d and data %q", t.Amount, t.Data))
		return nil
	}
	if err := canonical.Unmarshal([]byte(t.Data), o); err != nil {
		c.holds(RuleSystemAccount, false, want+", in canonical form", err)
		return nil
	}
	ok := c.holds(RuleSystemAccount, t.Amount == 0, "amount 0 in a governance transaction with data", t.Amount)
	switch o := o.(type) {
	case *Ballot:
		ok = ok && c.atMost(RuleSystemAccount, o.Power, MaxPower, "as power") &&
			c.holds(RuleSystemAccount, o.Validator != "" && o.Validator != SystemAddress, "the address of a node as validator", o.Validator)
	case *adoption:
		ok = ok && c.holds(RuleSystemAccount, o.Rules == PairRules, "rules 2, since this program knows no later ones", o.Rules)
	case *unbond:
		ok = ok && c.atLeast(RuleSystemAccount, o.Units, 1, "coin to unbond")
	case *evidence:
		ok = ok && o.checkForm(c)
	case organisationOrder:
		ok = ok && checkOrganisationForm(c, o)
	}
	if !ok {
		return nil
	}
	return o
}

func (e *evidence) checkForm(c *checker) bool {
	a, b := &e.Votes[0], &e.Votes[1]
	if err := cmp.Or(a.checkForm(), b.checkForm()); err != nil {
		return c.holds(RuleSystemAccount, false, "two votes of the right form", err)
	}
	return c.holds(RuleSystemAccount, a.Contradicts(b), "two votes that contradict each other", "others") &&
		c.holds(RuleSystemAccount, string(a.Canonical()) < string(b.Canonical()), "the votes in ascending order of their bytes", "the other order")
}

func (e *evidence) verify(c *checker, genesis Hash) bool {
	got := "valid signatures"
	err := cmp.Or(e.Votes[0].Verify(genesis, e.Validators), e.Votes[1].Verify(genesis, e.Validators))
	if err != nil {
		got = err.Error()
	}
	return c.holds(RuleSystemAccount, err == nil, "two votes signed for this chain and for the set of validators in the evidence", got)
}

// openSystemAccount returns the system account and its data, which it parses once.
func (o *Overlay) openSystemAccount() (Account, error) {
	a, err := o.get(SystemAddress)
	if err == nil && o.system == nil {
		o.system, err = parseSystemAccount(a.Data)
	}
	return a, err
}

// changeSystemAccount sets the system account. Its data is written by flush, so that a block
// with many orders writes thousands of bonds only once.
func (o *Overlay) changeSystemAccount(old, now Account) {
	o.set(SystemAddress, old, now)
	o.stale = true
}

// applyOrder executes a transaction to the system account. from is its sender before, and paid
// after it.
func (o *Overlay) applyOrder(c *checker, t *Transaction, from, paid Account) error {
	order := o.rules.decodeOrder(c, t)
	if order == nil {
		return nil
	}
	old, err := o.openSystemAccount()
	if err != nil {
		return err
	}
	if order, ok := order.(organisationOrder); ok {
		own := *c // it escapes through the interface; c would make every transaction allocate
		err := o.applyOrganisationOrder(&own, t, order, from, paid)
		*c = own
		return err
	}
	r, now := o.system, old
	if !o.rules.checkOrder(c, r, t.From, order) || c.err != nil {
		return nil
	}
	switch order := order.(type) {
	case *adoption:
		r.Rules = order.Rules
	case *Ballot:
		r.vote(t.From, *order)
	case *unbond:
		r.setBond(t.From, r.Bonds[t.From]-order.Units)
		r.Unbonding = append(r.Unbonding, Unbonding{t.From, order.Units, o.height + o.rules.Params.UnbondingBlocks})
	case *evidence:
		lost := r.holdings(order.Votes[0].From)
		now.Balance -= lost
		paid.Balance += lost / 20
		if !order.verify(c, o.rules.genesis.Hash) || !c.atMost(RuleOverflow, paid.Balance, canonical.MaxInteger, "coins on an account") {
			return nil
		}
		r.slash(order.Votes[0].From)
	case bond:
		now.Balance += t.Amount
		if !c.atMost(RuleOverflow, now.Balance, canonical.MaxInteger, "coins in the system account") {
			return nil
		}
		r.setBond(t.From, r.Bonds[t.From]+t.Amount)
	}
	o.set(t.From, from, paid)
	o.changeSystemAccount(old, now)
	return nil
}

// checkOrder applies the conditions of a decoded order that depend on the system account.
func (r *Rules) checkOrder(c *checker, system *SystemAccount, from Address, order any) bool {
	if a, ok := order.(*adoption); ok {
		return r.checkAdoption(c, system, from, a)
	}
	return system.check(c, from, order)
}

// check is checkOrder for the orders that need nothing but the system account. It leaves out
// signatures, which are expensive. (With a method for each type of order, every transaction
// of a chain without validators would allocate a checker.)
func (r *SystemAccount) check(c *checker, from Address, order any) bool {
	switch order := order.(type) {
	case *Ballot:
		return r.checkBallot(c, from, *order)
	case *unbond:
		return c.atMost(RuleSystemAccount, order.Units, r.Bonds[from], "coins, which are the sender's bond")
	case *evidence:
		accused := order.Votes[0].From
		return c.holds(RuleSystemAccount, !r.isSlashed(accused), "evidence against somebody who was not slashed before", accused) &&
			c.holds(RuleSystemAccount, r.holdings(accused) > 0, "evidence against somebody with a bond or an unbonding amount", accused)
	case bond:
		return c.holds(RuleSystemAccount, !r.isSlashed(from), "a sender who was never slashed: bond from another account", from) &&
			c.atMost(RuleSystemAccount, r.Bonds[from]+uint64(order), MaxPower, "coins as the sender's bond")
	}
	return false
}

func (r *SystemAccount) checkBallot(c *checker, from Address, b Ballot) bool {
	size := uint64(len(r.Validators))
	if r.Validators[b.Validator] > 0 {
		size--
	}
	if b.Power > 0 {
		size++
	}
	return c.holds(RuleSystemAccount, r.Validators[from] > 0, "a validator as sender: only they vote", from) &&
		c.holds(RuleSystemAccount, b.Power != r.Validators[b.Validator], "another power than the validator has already", b.Power) &&
		c.atLeast(RuleSystemAccount, size, 1, "validators after the change") &&
		c.atMost(RuleSystemAccount, size, MaxValidators, "validators after the change") &&
		c.holds(RuleSystemAccount, r.Ballots[from] != b, "another ballot than the sender's open one: wait for the other validators", "the same")
}

// vote replaces the sender's ballot. If more than two thirds of the power agree, the
// validators change and all ballots are void.
func (r *SystemAccount) vote(from Address, b Ballot) {
	r.Ballots[from] = b
	var power uint64
	for voter, other := range r.Ballots {
		if other == b {
			power += r.Validators[voter]
		}
	}
	if !r.Validators.HasQuorum(power) {
		return
	}
	if r.Validators[b.Validator] = b.Power; b.Power == 0 {
		delete(r.Validators, b.Validator)
	}
	r.voidBallots()
}

// voidBallots follows a change of the validators.
func (r *SystemAccount) voidBallots() {
	clear(r.Ballots)
	r.OrganisationBallots = nil
}

func (r *SystemAccount) isSlashed(a Address) bool {
	_, slashed := slices.BinarySearch(r.Slashed, a)
	return slashed
}

func (r *SystemAccount) setBond(a Address, units uint64) {
	if r.Bonds[a] = units; units == 0 {
		delete(r.Bonds, a)
	}
}

// holdings returns the bond and all unbonding amounts of an address.
func (r *SystemAccount) holdings(a Address) uint64 {
	sum := r.Bonds[a]
	for _, u := range r.Unbonding {
		if u.Address == a {
			sum += u.Amount
		}
	}
	return sum
}

func (r *SystemAccount) slash(a Address) {
	r.setBond(a, 0)
	r.Unbonding = slices.DeleteFunc(r.Unbonding, func(u Unbonding) bool { return u.Address == a })
	at, _ := slices.BinarySearch(r.Slashed, a)
	r.Slashed = slices.Insert(r.Slashed, at, a)
}

// endBlock pays unbonding amounts and begins epochs on a chain with stake (protocol §12.2).
// The block's transactions and its reward were executed before.
func (o *Overlay) endBlock() error {
	p := &o.rules.Params
	a, err := o.get(SystemAddress)
	if err != nil {
		return err
	}
	epoch := o.height%p.EpochBlocks == 0
	// Most blocks need nothing of the system account. Looking for the height in its text is much
	// cheaper than parsing thousands of bonds.
	if !epoch && o.system == nil && !strings.Contains(a.Data, fmt.Sprintf(`"height":%d}`, o.height)) {
		return nil
	}
	if _, err := o.openSystemAccount(); err != nil {
		return err
	}
	if err := o.payUnbonding(a); err != nil || !epoch {
		return err
	}
	if next := o.system.Elect(p.MinBond); len(next) > 0 && !maps.Equal(next, o.system.Validators) {
		o.system.Validators = next
		if a, err = o.get(SystemAddress); err == nil {
			o.changeSystemAccount(a, a)
		}
	}
	return err
}

// payUnbonding credits the amounts that are due, in the order of their requests. What would
// lift a balance above MaxInteger is destroyed.
func (o *Overlay) payUnbonding(account Account) error {
	r, now := o.system, account
	for len(r.Unbonding) > 0 && r.Unbonding[0].Height <= o.height {
		u := r.Unbonding[0]
		r.Unbonding = r.Unbonding[1:]
		owner, err := o.get(u.Address)
		if err != nil {
			return err
		}
		paid := owner
		paid.Balance = min(paid.Balance+u.Amount, canonical.MaxInteger)
		o.set(u.Address, owner, paid)
		now.Balance -= u.Amount
	}
	if now.Balance != account.Balance {
		o.changeSystemAccount(account, now)
	}
	return nil
}

// Elect returns the validators of the next epoch on a chain with stake: the largest bonds. If no
// bond has minBond, it returns none, and the present validators stay.
func (r *SystemAccount) Elect(minBond uint64) Validators {
	var most []Address
	for a, units := range r.Bonds {
		if units >= minBond {
			most = append(most, a)
		}
	}
	slices.SortFunc(most, func(a, b Address) int {
		present := func(a Address) uint64 { return min(r.Validators[a], 1) }
		return cmp.Or(cmp.Compare(r.Bonds[b], r.Bonds[a]), cmp.Compare(present(b), present(a)), cmp.Compare(a, b))
	})
	next := Validators{}
	for _, a := range most[:min(len(most), MaxValidators)] {
		next[a] = r.Bonds[a]
	}
	return next
}

// genesisSystemAccount returns the system account at height 0.
func (p Params) genesisSystemAccount() Account {
	r := SystemAccount{Validators: p.Validators, Organisations: p.Organisations}
	var sum uint64
	if p.Consensus == "stake" {
		r.Bonds, sum = p.Validators, p.Validators.Total()
	}
	return Account{Balance: sum, Data: string(mustMarshal(r))}
}

// recover replaces the validators after a block (protocol §12.9).
func (o *Overlay) recover(recovery *Recovery) error {
	p, v, c := &o.rules.Params, recovery.Validators, checker{kind: ErrInvalidState}
	if !c.holds(RuleSystemAccount, len(p.Validators) > 0, "a chain with validators", p.ChainID) ||
		!c.equal(RuleSystemAccount, recovery.Height, o.height) ||
		!c.holds(RuleSystemAccount, v[SystemAddress] == 0, "nodes as validators", SystemAddress) {
		return c.err
	}
	if err := v.Check(); err != nil {
		return InvalidState(RuleSystemAccount, "validators within the limits", err)
	}
	a, err := o.openSystemAccount()
	if err != nil {
		return err
	}
	r := o.system
	if p.Consensus == "stake" {
		for _, a := range slices.Sorted(maps.Keys(v)) {
			if !c.holds(RuleSystemAccount, v[a] == r.Bonds[a], fmt.Sprintf("the bond %d as the power of %s", r.Bonds[a], a), v[a]) {
				return c.err
			}
		}
		for _, a := range slices.Sorted(maps.Keys(r.Bonds)) {
			if v[a] == 0 {
				r.Unbonding = append(r.Unbonding, Unbonding{a, r.Bonds[a], o.height + p.UnbondingBlocks})
				r.setBond(a, 0)
			}
		}
	}
	r.Validators = v
	r.voidBallots()
	o.changeSystemAccount(a, a)
	return nil
}
