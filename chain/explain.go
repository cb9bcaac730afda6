package chain

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"strings"
)

// What a caller does about a block or transaction that was refused. Any other
// error of a rule or store is a failure of this node.
var (
	// ErrInvalid means that it breaks a rule, as its sender could know.
	ErrInvalid = errors.New("invalid")
	// ErrInvalidState means that it cannot be executed on its parent's state
	// (nonce, balance, overflow, register, writer), or builds on a block that cannot.
	ErrInvalidState = errors.New("does not fit the state")
	// ErrUnknownParent means that its parent must be fetched first.
	ErrUnknownParent = errors.New("unknown parent")
	// ErrFuture means that its timestamp is too far ahead of this clock.
	ErrFuture = errors.New("ahead of the clock")
	// ErrKnown means that this node has it already.
	ErrKnown = errors.New("already known")
	// ErrWritesPaused means that this node's disk is full. Try again later.
	ErrWritesPaused = errors.New("writing is paused")
	// ErrPolicy means that a local limit refuses it. Its sender is not to blame.
	ErrPolicy = errors.New("refused by local policy")
)

// Rule is the name of a rule that a block, header, transaction or receipt can
// break.
type Rule string

// The rules. Protocol §11 repeats these comments, and a test compares them.
const (
	RuleSize          Rule = "size"         // block ≤ `max_block_bytes`; header ≤ 4096; transaction ≤ `max_block_bytes` − 2100; receipt ≤ 8454144 bytes
	RuleForm          Rule = "form"         // canonical bytes; all fields and no other; integers in range; addresses; `from` set; `to` set or `amount` 0
	RuleVersion       Rule = "version"      // 1
	RuleData          Rule = "data"         // note ≤ 256 bytes; record ≤ `max_data_bytes`
	RuleHash          Rule = "hash"         // SHA-256(seal ‖ nonce)
	RuleMiner         Rule = "miner"        // an address, except in genesis
	RuleWork          Rule = "work"         // `hash` ≤ target of the claimed difficulty
	RuleSeal          Rule = "seal"         // `nonce` is 0 and `signature` is that of `miner` over `hash`, where validators take turns
	RuleTxCount       Rule = "tx_count"     // the number of transactions
	RuleTxRoot        Rule = "tx_root"      // the Merkle root of the transactions
	RulePrevHash      Rule = "prev_hash"    // the parent's hash
	RuleHeight        Rule = "height"       // the parent's + 1; above 0, except in genesis
	RuleTimestamp     Rule = "timestamp"    // greater than the parent's; with a schedule under rules 1, the beginning of a slot
	RuleHistoryRoot   Rule = "history_root" // the Merkle root of all earlier hashes
	RuleDifficulty    Rule = "difficulty"   // at least 1; what §6 prescribes
	RuleProducer      Rule = "producer"     // `miner` is the validator whose turn the slot is, or under rules 2 the pair
	RuleSignature     Rule = "signature"    // Ed25519 under ZIP-215, for this chain
	RuleNonce         Rule = "nonce"        // the account's next
	RuleBalance       Rule = "balance"      // at least `amount` + `fee`
	RuleOverflow      Rule = "overflow"     // no balance, nonce or sum of fees above MaxInteger
	RuleSystemAccount Rule = "register"     // an order to the system account whose conditions hold
	RuleWriter        Rule = "writer"       // on a chain with organisations, `from` is a key that writes for one, or a validator that sends an order
	RuleProof         Rule = "proof"        // sizes, indexes and both inclusion proofs
)

// RuleError names the broken rule, what it requires and what was found. It
// matches ErrInvalid or ErrInvalidState.
type RuleError struct {
	Rule Rule
	Want string
	Got  string
	kind error
}

// ruleOwn is what package ledger calls the rules of an embedding program. Got is then that program's own error, which
// says all that a reader needs.
const ruleOwn = "own"

func (e *RuleError) Error() string {
	if e.Rule == ruleOwn {
		return fmt.Sprintf("rule %s: %s", e.Rule, e.Got)
	}
	return fmt.Sprintf("rule %s: want %s, got %s", e.Rule, e.Want, e.Got)
}

func (e *RuleError) Unwrap() error { return e.kind }

// Invalid returns a RuleError that matches ErrInvalid.
func Invalid(rule Rule, want, got any) error {
	return &RuleError{rule, text(want), text(got), ErrInvalid}
}

// InvalidState returns a RuleError that matches ErrInvalidState.
func InvalidState(rule Rule, want, got any) error {
	return &RuleError{rule, text(want), text(got), ErrInvalidState}
}

// text limits how much of a peer's input appears in messages.
func text(v any) string { return cmp.Or(fmt.Sprintf("%.200s", fmt.Sprint(v)), `""`) }

// RuleResult is the outcome of one rule for a block or transaction.
type RuleResult struct {
	Rule Rule   `json:"rule"`
	OK   bool   `json:"ok"`
	Want string `json:"want"`
	Got  string `json:"got"`
}

// checker runs rules in order. Each rule is one call of equal, atMost, atLeast,
// holds or passes, which report whether to go on. Validation stops at the first
// broken rule. With explain set, the same calls go on to the last rule and
// record every result.
type checker struct {
	explain bool
	results []RuleResult
	err     error // of the first broken rule
	kind    error // what err matches; nil is ErrInvalid
}

func (c *checker) record(rule Rule, ok bool, want, got any) bool {
	if !ok {
		return c.fail(&RuleError{rule, text(want), text(got), cmp.Or(c.kind, ErrInvalid)})
	}
	c.results = append(c.results, RuleResult{rule, true, text(want), text(got)})
	return true
}

// fail records the error of a broken rule and reports whether to go on.
func (c *checker) fail(err error) bool {
	c.err = cmp.Or(c.err, err)
	if broken := new(RuleError); c.explain && errors.As(err, &broken) {
		c.results = append(c.results, RuleResult{broken.Rule, false, broken.Want, broken.Got})
	}
	return c.explain
}

// holds is a rule that ok decides.
func (c *checker) holds[T any](rule Rule, ok bool, want string, got T) bool {
	return ok && !c.explain || c.record(rule, ok, want, got)
}

// passes is a rule that another function has checked.
func (c *checker) passes[T any](rule Rule, err error, want string, got T) bool {
	if err != nil {
		return c.fail(err)
	}
	return c.holds(rule, true, want, got)
}

func (c *checker) equal[T comparable](rule Rule, got, want T) bool {
	return got == want && !c.explain || c.record(rule, got == want, want, got)
}

func (c *checker) atMost(rule Rule, got, most uint64, unit string) bool {
	return got <= most && !c.explain || c.limit(rule, got <= most, "at most", most, unit, got)
}

func (c *checker) atLeast(rule Rule, got, least uint64, unit string) bool {
	return got >= least && !c.explain || c.limit(rule, got >= least, "at least", least, unit, got)
}

func (c *checker) limit(rule Rule, ok bool, bound string, limit uint64, unit string, got uint64) bool {
	return c.record(rule, ok, strings.TrimSpace(fmt.Sprintf("%s %d %s", bound, limit, unit)), got)
}

// ParentFunc returns the state of h's parent, and the accounts there. The error
// matches ErrUnknownParent if the parent is unknown.
type ParentFunc func(h *Header) (State, Accounts, error)

// ExplainBlock runs every rule on the bytes of a block and goes on after a
// broken one as far as possible. The first result that is not OK is the error of
// DecodeBlock, VerifyHeader, VerifyProducer, VerifyTransactions or Execute. The error is
// that of parent or its accounts. Clocks are the ledger's task (protocol §7).
func (r *Rules) ExplainBlock(raw []byte, parent ParentFunc) ([]RuleResult, error) {
	c := &checker{explain: true}
	b, complete := r.decodeBlock(c, raw, noCache)
	if b == nil || bytes.Equal(raw, r.genesis.raw) {
		return c.results, nil
	}
	state, accounts, err := parent(&b.Header)
	if errors.Is(err, ErrUnknownParent) {
		c.holds(RulePrevHash, false, "a known block", b.PrevHash)
		return c.results, nil
	}
	if err != nil {
		return c.results, err
	}
	version, err := r.ReadRulesVersion(accounts)
	if err != nil {
		return c.results, err
	}
	state.verifyHeader(c, &b.Header, version == PairRules)
	if r.Params.HasSchedule() {
		validators, err := ReadValidators(accounts)
		if err != nil {
			return c.results, err
		}
		r.verifyProducer(c, version, validators, &b.Header)
	}
	if !complete || b.Miner == "" {
		return c.results, nil
	}
	c.passes(RuleSignature, r.VerifyTransactions(b.Transactions), "a signature of each sender", fmt.Sprintf("%d transactions", len(b.Transactions)))
	_, err = r.execute(b, accounts)
	if err != nil && !errors.Is(err, ErrInvalidState) {
		return c.results, err
	}
	c.passes(RuleBalance, err, "transactions that can be executed", fmt.Sprintf("%d transactions", len(b.Transactions)))
	return c.results, nil
}

// ExplainTransaction is ExplainBlock for a transaction on these accounts.
func (r *Rules) ExplainTransaction(raw []byte, accounts Accounts) ([]RuleResult, error) {
	c := &checker{explain: true}
	t := r.decodeTransaction(c, raw)
	if t == nil || t.From == "" {
		return c.results, nil
	}
	c.passes(RuleSignature, r.VerifyTransactions([]*Transaction{t}), "a signature of "+string(t.From), t.Signature)
	err := r.NewOverlay(accounts, 0).apply(c, t) // no rule of a transaction depends on the height
	return c.results, err
}
