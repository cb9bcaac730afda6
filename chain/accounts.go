package chain

import (
	"bytes"
	"fmt"
	"maps"
	"slices"

	"github.com/mr-tron/base58"

	"github.com/lp2pnode/lp2pnode/chain/canonical"
)

// addressPrefix precedes the public key in the 38 bytes of an address: an
// identity multihash of a libp2p Ed25519 public key (protocol §2).
var addressPrefix = []byte{0x00, 0x24, 0x08, 0x01, 0x12, 0x20}

const (
	keySize     = 32
	addressSize = 52 // characters of base58btc
)

// Address names an account or a node: 52 characters that contain its Ed25519
// public key (protocol §2). The empty Address names nobody.
type Address string

// AddressOf returns the address of an Ed25519 public key of 32 bytes.
func AddressOf(publicKey []byte) Address {
	return Address(base58.Encode(append(bytes.Clone(addressPrefix), publicKey...)))
}

// ParseAddress checks that s is an address. It does not check that the key is a
// point of the curve; signature checks do.
func ParseAddress(s string) (Address, error) {
	_, err := Address(s).Key()
	return Address(s), err
}

// Key returns the public key, 32 bytes. It fails if a is not an address.
func (a Address) Key() ([]byte, error) {
	if len(a) != addressSize {
		return nil, fmt.Errorf("want an address of %d characters (12D3KooW…), got %d: %.60q", addressSize, len(a), a)
	}
	raw, err := base58.Decode(string(a))
	if err != nil {
		return nil, fmt.Errorf("address %q: %w", a, err)
	}
	key, ok := bytes.CutPrefix(raw, addressPrefix)
	if !ok || len(key) != keySize {
		return nil, fmt.Errorf("address %q is not an Ed25519 peer id (12D3KooW…)", a)
	}
	return key, nil
}

// UnmarshalText implements encoding.TextUnmarshaler. It accepts the empty address.
func (a *Address) UnmarshalText(text []byte) (err error) {
	if *a = Address(text); *a != "" {
		_, err = a.Key()
	}
	return err
}

// scanAddress reads an address or the empty string.
func scanAddress(s *canonical.Scanner) Address {
	if s.Try(`""`) {
		return ""
	}
	a := Address(s.Plain(addressSize))
	if s.Err() == nil && !a.inRange() {
		if _, err := a.Key(); err != nil {
			s.Fail("%w", err)
		}
	}
	return a
}

var (
	lowestAddress  = AddressOf(make([]byte, keySize))
	highestAddress = AddressOf(bytes.Repeat([]byte{0xff}, keySize))
	isBase58Digit  = byteSet("123456789ABCDEFGHJKLMNPQRSTUVWXYZabcdefghijkmnopqrstuvwxyz")
)

// inRange reports whether Key would succeed, without decoding: the digits of base58 are in the order of
// ASCII, so addresses sort as their keys do.
func (a Address) inRange() bool {
	for i := range len(a) {
		if !isBase58Digit[a[i]] {
			return false
		}
	}
	return len(a) == addressSize && a >= lowestAddress && a <= highestAddress
}

// Account is the state of one address. An unused address has the zero Account.
type Account struct {
	Balance uint64 `json:"balance"`
	Nonce   uint64 `json:"nonce"` // number of transactions sent
	// Data is the canonical JSON of a SystemAccount on the system account. On the account of an
	// organisation's key, it is what Writer reads.
	Data string `json:"data,omitzero"`
}

// Accounts reads the accounts at some block. Its errors are the store's.
type Accounts func(Address) (Account, error)

// AccountChange is one account before and after a block.
type AccountChange struct {
	Address  Address
	Old, New Account
}

// Diff lists the changed accounts, each address once. Setting every account to
// Old undoes it.
type Diff []AccountChange

// GenesisAccounts returns the accounts of height 0, sorted by address.
func (r *Rules) GenesisAccounts() Diff {
	accounts := map[Address]Account{}
	for a, units := range r.Params.Allocations {
		accounts[a] = Account{Balance: units}
	}
	for name, a := range r.Params.Organisations {
		accounts[a] = Account{Balance: accounts[a].Balance, Data: Writer{Organisation: name, State: WriterAdministrator}.data()}
	}
	if len(r.Params.Validators) > 0 {
		accounts[SystemAddress] = r.Params.genesisSystemAccount()
	}
	var diff Diff
	for _, a := range slices.Sorted(maps.Keys(accounts)) {
		diff = append(diff, AccountChange{Address: a, New: accounts[a]})
	}
	return diff
}

// Overlay executes transactions on top of accounts that it does not change. It
// is for one goroutine.
type Overlay struct {
	rules  *Rules
	height uint64
	base   Accounts
	diff   Diff
	index  map[Address]int // into diff

	system *SystemAccount // nil until it is needed
	stale  bool           // the data of its account, in diff
}

// NewOverlay returns an Overlay without changes, for a block of this height.
func (r *Rules) NewOverlay(base Accounts, height uint64) *Overlay {
	return &Overlay{rules: r, height: height, base: base, index: map[Address]int{}}
}

// Get returns an account after the transactions executed so far.
func (o *Overlay) Get(a Address) (Account, error) {
	o.flush()
	return o.get(a)
}

// get is Get, but the data of the system account can be stale.
func (o *Overlay) get(a Address) (Account, error) {
	if i, changed := o.index[a]; changed {
		return o.diff[i].New, nil
	}
	acc, err := o.base(a)
	if err != nil {
		return Account{}, fmt.Errorf("read account %s: %w", a, err)
	}
	return acc, nil
}

// Diff returns the changes so far, in the order in which accounts first changed.
func (o *Overlay) Diff() Diff {
	o.flush()
	return o.diff
}

func (o *Overlay) set(a Address, old, now Account) {
	i, changed := o.index[a]
	if !changed {
		i = len(o.diff)
		o.index[a] = i
		o.diff = append(o.diff, AccountChange{Address: a, Old: old})
	}
	o.diff[i].New = now
}

// flush writes the changed system account into its data.
func (o *Overlay) flush() {
	if o.stale {
		o.diff[o.index[SystemAddress]].New.Data = string(mustMarshal(o.system))
		o.stale = false
	}
}

// isOrder reports whether t goes to the system account of a chain that has one.
func (r *Rules) isOrder(t *Transaction) bool {
	return len(r.Params.Validators) > 0 && t.To == SystemAddress
}

// Apply executes one transaction (protocol §5). If it fails, nothing has changed;
// the error matches ErrInvalidState if the transaction breaks a rule.
func (o *Overlay) Apply(t *Transaction) error {
	c := checker{kind: ErrInvalidState}
	if err := o.apply(&c, t); err != nil {
		return err
	}
	return c.err
}

// apply returns only errors of reading accounts.
func (o *Overlay) apply(c *checker, t *Transaction) error {
	from, err := o.get(t.From)
	if err != nil {
		return err
	}
	if ok, err := o.checkSender(c, t, from); !ok {
		return err
	}
	ok := c.equal(RuleNonce, t.Nonce, from.Nonce) &&
		c.atMost(RuleOverflow, from.Nonce, canonical.MaxInteger-1, "transactions of a sender") &&
		c.atMost(RuleOverflow, max(t.Amount, t.Fee), canonical.MaxInteger, "coins") &&
		c.atLeast(RuleBalance, from.Balance, t.Amount+t.Fee, "coins")
	if !ok {
		return nil
	}
	paid := from
	paid.Balance -= t.Amount + t.Fee
	paid.Nonce++
	if o.rules.isOrder(t) {
		return o.applyOrder(c, t, from, paid)
	}
	if c.err != nil {
		return nil
	}
	if t.To == "" || t.To == t.From {
		paid.Balance += t.Amount
		o.set(t.From, from, paid)
		return nil
	}
	if err := o.credit(c, t.To, t.Amount); err != nil || c.err != nil {
		return err
	}
	o.set(t.From, from, paid)
	return nil
}

// credit adds to a balance, which must not exceed MaxInteger (protocol §5).
func (o *Overlay) credit(c *checker, a Address, amount uint64) error {
	acc, err := o.get(a)
	if err != nil {
		return err
	}
	after := acc
	after.Balance += amount
	if c.atMost(RuleOverflow, after.Balance, canonical.MaxInteger, "coins on an account") && amount > 0 {
		o.set(a, acc, after)
	}
	return nil
}

// Reward pays the reward and the fees to a miner.
func (o *Overlay) Reward(miner Address, reward, fees uint64) error {
	if reward+fees == 0 {
		return nil
	}
	c := checker{kind: ErrInvalidState}
	if err := o.credit(&c, miner, reward+fees); err != nil {
		return err
	}
	return c.err
}

// RewardAt returns the units that the miner of a height gets (protocol §5).
func (p Params) RewardAt(height uint64) uint64 {
	if p.HalvingInterval == 0 {
		return p.Reward
	}
	return p.Reward >> (height / p.HalvingInterval) // 0 after 27 halvings
}

// Execute applies a block's transactions and reward to the accounts of its
// parent (protocol §5) and returns the changes. An error matches ErrInvalidState
// if the block breaks a rule, or if it was another validator's turn.
func (r *Rules) Execute(b *Block, parent Accounts) (Diff, error) {
	if r.Params.HasSchedule() {
		if err := r.checkSchedule(b, parent); err != nil {
			return nil, err
		}
	}
	return r.execute(b, parent)
}

func (r *Rules) execute(b *Block, parent Accounts) (Diff, error) {
	o, c := r.NewOverlay(parent, b.Height), checker{kind: ErrInvalidState}
	o.diff, o.index = slices.Grow(o.diff, len(b.Transactions)), make(map[Address]int, len(b.Transactions))
	var fees uint64
	for i, t := range b.Transactions {
		if err := o.Apply(t); err != nil {
			return nil, fmt.Errorf("transaction %d, %s: %w", i, t.ID(), err)
		}
		if fees += t.Fee; !c.atMost(RuleOverflow, fees, canonical.MaxInteger, "coins of fees") {
			return nil, c.err
		}
	}
	if err := o.Reward(b.Miner, r.Params.RewardAt(b.Height), fees); err != nil {
		return nil, fmt.Errorf("reward of %s: %w", b.Miner, err)
	}
	if r.Params.Consensus == "stake" {
		if err := o.endBlock(); err != nil {
			return nil, err
		}
	}
	if recovery, ok := r.Recoveries[b.Hash]; ok {
		if err := o.recover(&recovery); err != nil {
			return nil, fmt.Errorf("recovery at block %d: %w", b.Height, err)
		}
	}
	return o.Diff(), nil
}
