package chain

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"

	"github.com/oasisprotocol/curve25519-voi/primitives/ed25519"

	"github.com/lp2pnode/lp2pnode/chain/canonical"
	"github.com/lp2pnode/lp2pnode/chain/internal/decoded"
)

const (
	// MinTransactionBytes is the size of the shortest transaction (protocol §1).
	MinTransactionBytes = 253
	// blockOverhead is the most that a block has around its transactions (protocol §5).
	blockOverhead = 2100
)

// Signature is an Ed25519 signature, in text 128 lowercase hex digits.
type Signature [64]byte

func (s Signature) String() string { return hex.EncodeToString(s[:]) }

// MarshalText implements encoding.TextMarshaler.
func (s Signature) MarshalText() ([]byte, error) { return []byte(s.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (s *Signature) UnmarshalText(text []byte) error { return readHex(s[:], text) }

// Transaction moves units, records data, or both (protocol §5). It does not
// change after NewTransaction or a decoder returned it.
type Transaction struct {
	Amount    uint64    `json:"amount"`
	Data      string    `json:"data"`
	Fee       uint64    `json:"fee"`
	From      Address   `json:"from"`
	Nonce     uint64    `json:"nonce"`
	Signature Signature `json:"signature"`
	To        Address   `json:"to"`

	raw      []byte
	id       Hash
	verified bool // the signature is valid on this chain; owned by the holder of the block or pool entry

	decodedMark `json:"-"`
}

type decodedMark = decoded.Mark

func (r *Rules) mark() decodedMark { return decoded.For((*[32]byte)(&r.genesis.Hash)) }

// markVerified notes that a signature is valid on this chain, so the mark of another chain must not vouch for it.
func (r *Rules) markVerified(t *Transaction) {
	t.verified = true
	if decoded.IsForeign(t, r.genesis.Hash) {
		t.decodedMark = decoded.None()
	}
}

// NewTransaction returns t with its canonical bytes and id.
func NewTransaction(t Transaction) *Transaction {
	t.raw = t.appendJSON(nil, nil)
	t.id = sha256.Sum256(t.raw)
	t.verified = false
	t.decodedMark = decoded.None()
	return &t
}

// Clone returns a copy that has its own bytes, whereas those of a decoded block's transaction keep the whole block in memory.
func (t *Transaction) Clone() *Transaction {
	clone := *t
	clone.raw = slices.Clone(t.raw)
	return &clone
}

// Raw returns the canonical JSON; the caller must not change it.
func (t *Transaction) Raw() []byte { return t.raw }

// ID returns SHA-256 of the canonical JSON.
func (t *Transaction) ID() Hash { return t.id }

// Verified reports whether VerifyTransactions has accepted the signature. Call
// it only on a transaction that you own or that is in the pool.
func (t *Transaction) Verified() bool { return t.verified }

// SignedBytes returns what the signature covers: the transaction without
// signature, with the genesis hash of its chain.
func (t *Transaction) SignedBytes(genesis Hash) []byte { return t.appendJSON(nil, &genesis) }

// appendJSON appends the canonical form, or with a genesis hash the signed form.
func (t *Transaction) appendJSON(b []byte, genesis *Hash) []byte {
	b = canonical.AppendInteger(append(b, `{"amount":`...), t.Amount)
	if genesis != nil {
		b = append(hex.AppendEncode(append(b, `,"chain":"`...), genesis[:]), '"')
	}
	b = canonical.AppendString(append(b, `,"data":`...), t.Data)
	b = canonical.AppendInteger(append(b, `,"fee":`...), t.Fee)
	b = canonical.AppendString(append(b, `,"from":`...), string(t.From))
	b = canonical.AppendInteger(append(b, `,"nonce":`...), t.Nonce)
	if genesis == nil {
		b = append(hex.AppendEncode(append(b, `,"signature":"`...), t.Signature[:]), '"')
	}
	b = canonical.AppendString(append(b, `,"to":`...), string(t.To))
	return append(b, '}')
}

// scan reads the fields of one canonical transaction.
func (t *Transaction) scan(s *canonical.Scanner) {
	s.Literal(`{"amount":`)
	t.Amount = s.Integer()
	s.Literal(`,"data":`)
	t.Data = s.Text()
	s.Literal(`,"fee":`)
	t.Fee = s.Integer()
	s.Literal(`,"from":`)
	t.From = scanAddress(s)
	s.Literal(`,"nonce":`)
	t.Nonce = s.Integer()
	s.Literal(`,"signature":`)
	s.Hex(t.Signature[:])
	s.Literal(`,"to":`)
	t.To = scanAddress(s)
	s.Literal(`}`)
}

// DecodeTransaction reads one canonical transaction and applies the rules that
// need no state, the signature included (protocol §5). Its errors match
// ErrInvalid. It keeps raw.
func (r *Rules) DecodeTransaction(raw []byte) (*Transaction, error) {
	t, err := r.DecodeUnverified(raw)
	if err != nil {
		return nil, err
	}
	return t, r.VerifyTransactions([]*Transaction{t})
}

// DecodeUnverified is DecodeTransaction without the signature, which VerifyTransactions
// checks for many transactions at once in less time.
func (r *Rules) DecodeUnverified(raw []byte) (*Transaction, error) {
	var c checker
	t := r.decodeTransaction(&c, raw)
	return t, c.err
}

// decodeTransaction returns nil if the transaction cannot be read.
func (r *Rules) decodeTransaction(c *checker, raw []byte) *Transaction {
	if !r.verifySize(c, raw) {
		return nil
	}
	t, s := &Transaction{raw: raw, id: sha256.Sum256(raw)}, canonical.NewScanner(raw)
	t.scan(s)
	s.End()
	if err := s.Err(); err != nil {
		c.fail(Invalid(RuleForm, "a canonical transaction", err))
		return nil
	}
	r.verifyFields(c, t)
	if c.err == nil {
		t.decodedMark = r.mark()
	}
	return t
}

func (r *Rules) verifySize(c *checker, raw []byte) bool {
	return c.atMost(RuleSize, uint64(len(raw)), r.Params.MaxBlockBytes-blockOverhead, "bytes of transaction")
}

// verifyFields applies the rules for the fields of a transaction, except its
// signature.
func (r *Rules) verifyFields(c *checker, t *Transaction) bool {
	return c.holds(RuleForm, t.From != "", "an address in from", t.From) &&
		c.holds(RuleForm, t.To != "" || t.Amount == 0, "an address in to, or amount 0", t.Amount) &&
		c.atMost(RuleData, uint64(len(t.Data)), r.Params.MaxDataBytes, "bytes")
}

// zip215 makes single and batch checks agree on every input (protocol §5).
var zip215 = &ed25519.Options{Verify: ed25519.VerifyOptionsZIP_215}

// KeyCache holds the public keys of recent senders in expanded form, which makes
// their next signatures cheaper to check. A nil key marks a sender with one
// signature so far. Implementations are safe for concurrent use and bound their
// memory, which is about 1.7 KB per sender.
type KeyCache interface {
	Get(Address) (key *ed25519.ExpandedPublicKey, found bool)
	Add(Address, *ed25519.ExpandedPublicKey) (evicted bool)
}

// Sign returns t signed for this chain with an Ed25519 seed of 32 bytes. From
// becomes the seed's address.
func (r *Rules) Sign(t Transaction, seed []byte) *Transaction {
	key := ed25519.NewKeyFromSeed(seed)
	t.From = AddressOf(key[ed25519.SeedSize:])
	t.Signature = Signature(ed25519.Sign(key, t.SignedBytes(r.genesis.Hash)))
	return NewTransaction(t)
}

// VerifyTransactions checks the signatures that are not verified yet, in one
// batch, and marks the valid ones. The error names the first invalid one and
// matches ErrInvalid. Concurrent calls must not share a transaction.
func (r *Rules) VerifyTransactions(txs []*Transaction) error {
	open := slices.DeleteFunc(slices.Clone(txs), (*Transaction).Verified)
	switch len(open) {
	case 0:
		return nil
	case 1: // a batch of one takes longer
		t := open[0]
		valid, err := r.verifySignature(t, t.SignedBytes(r.genesis.Hash))
		if err == nil && !valid {
			err = t.badSignature()
		}
		if valid {
			r.markVerified(t)
		}
		return err
	}
	if r.validBySender(open) {
		for _, t := range open {
			r.markVerified(t)
		}
		return nil
	}
	batch := ed25519.NewBatchVerifierWithCapacity(len(open))
	var signed []byte
	for _, t := range open {
		signed = t.appendJSON(signed[:0], &r.genesis.Hash)
		if err := r.addSignature(batch, t, signed); err != nil {
			return err
		}
	}
	all, each := batch.Verify(rand.Reader)
	for i, t := range open {
		if !all && !each[i] {
			return t.badSignature()
		}
		r.markVerified(t)
	}
	return nil
}

// addSignature adds the signature of t over signed to a batch.
func (r *Rules) addSignature(batch *ed25519.BatchVerifier, t *Transaction, signed []byte) error {
	key, expanded, err := r.senderKey(t)
	switch {
	case err != nil:
		return err
	case expanded != nil:
		batch.AddExpandedWithOptions(expanded, signed, t.Signature[:], zip215)
	default:
		batch.AddWithOptions(key, signed, t.Signature[:], zip215)
	}
	return nil
}

// verifySignature reports whether the signature of t over signed is valid.
func (r *Rules) verifySignature(t *Transaction, signed []byte) (bool, error) {
	key, expanded, err := r.senderKey(t)
	switch {
	case err != nil:
		return false, err
	case expanded != nil:
		return ed25519.VerifyExpandedWithOptions(expanded, signed, t.Signature[:], zip215), nil
	}
	return ed25519.VerifyWithOptions(key, signed, t.Signature[:], zip215), nil
}

func (t *Transaction) badSignature() error {
	return fmt.Errorf("transaction %s: %w", t.id, Invalid(RuleSignature, "the signature of "+string(t.From), t.Signature))
}

// senderKey returns the public key of a transaction's sender, or its expanded form. Expanding a key
// costs more than it saves once, so this is done for a sender's second signature.
func (r *Rules) senderKey(t *Transaction) (key ed25519.PublicKey, expanded *ed25519.ExpandedPublicKey, err error) {
	var found bool
	cache := r.KeyCache
	if cache != nil {
		expanded, found = cache.Get(t.From)
	}
	if expanded != nil {
		return nil, expanded, nil
	}
	if key, err = t.From.Key(); err != nil {
		return nil, nil, fmt.Errorf("transaction %s: %w", t.id, Invalid(RuleForm, "an address in from", err))
	}
	if found {
		expanded, _ = ed25519.NewExpandedPublicKey(key) // nil for a key off the curve, whose signature is invalid
	}
	if cache != nil {
		cache.Add(t.From, expanded)
	}
	return key, expanded, nil
}

// DataHashes returns the hashes that a transaction's data puts on record, each
// once: SHA-256 of the data, and every hash in the data that is written as 64 hex
// digits without another hex digit beside them. Empty data records nothing.
func DataHashes(data string) []Hash {
	if data == "" {
		return nil
	}
	var buffer [512]byte // most data fits, and needs no memory on the heap
	raw := append(buffer[:0], data...)
	hashes := append(make([]Hash, 0, 2), sha256.Sum256(raw))
	for start := 0; start < len(raw); {
		end := start
		for end < len(raw) && isHexDigit[raw[end]] {
			end++
		}
		if end-start == hex.EncodedLen(sha256.Size) {
			var h Hash
			_, _ = hex.Decode(h[:], raw[start:end]) // they are digits
			hashes = append(hashes, h)
		}
		start = end + 1
	}
	slices.SortFunc(hashes, Hash.Compare)
	return slices.Compact(hashes)
}

// isHexDigit is a table, because a processor cannot predict whether a digit of a hash is a letter.
var isHexDigit = byteSet("0123456789abcdefABCDEF")

func byteSet(members string) (set [256]bool) {
	for _, c := range []byte(members) {
		set[c] = true
	}
	return set
}
