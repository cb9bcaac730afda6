package store

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/merkle"
	"github.com/lp2pnode/lp2pnode/chain/record"
)

// CurrentFormat is the version of the rows in the package comment.
const CurrentFormat = 3

// The first byte of a key is the kind of its row.
const (
	metaRow      = 'm'
	headerRow    = 'h'
	bodyRow      = 'b'
	heightRow    = 'n'
	siblingRow   = 's'
	accountRow   = 'a'
	undoRow      = 'u'
	nodeRow      = 'i'
	txRow        = 't'
	accountTxRow = 'c'
	dataHashRow  = 'd'
	subjectRow   = 'j'
	issuerRow    = 'k'
	writerRow    = 'w'
	reorgRow     = 'r'
	pendingRow   = 'p'
	finalityRow  = 'f'

	listRow         = 'l'
	organisationRow = 'o'
	termRow         = 'x'
	timeRow         = 'y'
)

const (
	hashSize = 32
	keySize  = 32 // of an account's public key
)

var (
	formatKey  = []byte{metaRow, 'f'}
	genesisKey = []byte{metaRow, 'g'}
	tipKey     = []byte{metaRow, 't'}
)

// row is one key of the database with its value.
type row struct{ key, value []byte }

func hashKey(kind byte, h chain.Hash) []byte { return append([]byte{kind}, h[:]...) }

// numberKey is the key of a row that a height or another number identifies.
func numberKey(kind byte, number uint64) []byte {
	return binary.BigEndian.AppendUint64([]byte{kind}, number)
}

func siblingKey(height uint64, h chain.Hash) []byte {
	return append(numberKey(siblingRow, height), h[:]...)
}

// siblingHash returns the hash in a sibling row's key.
func siblingHash(key []byte) (chain.Hash, error) {
	if len(key) != 1+8+hashSize {
		return chain.Hash{}, damaged(key, "want a key of %d bytes", 1+8+hashSize)
	}
	return chain.Hash(key[9:]), nil
}

func accountKey(public []byte) []byte { return append([]byte{accountRow}, public...) }

func nodeKey(level uint, index uint64) []byte {
	return binary.BigEndian.AppendUint64([]byte{nodeRow, byte(level)}, index)
}

// TxPos is the position of a transaction on the best chain. An Index equal to the
// block's number of transactions means the block's reward.
type TxPos struct{ Height, Index uint64 }

const txPosKeySize = 1 + 32 + 12

// txPosKey is the key of an index row: a public key or data hash, and a position.
func txPosKey(kind byte, of []byte, p TxPos) []byte {
	return appendTxPosKey(make([]byte, 0, txPosKeySize), kind, of, p)
}

func appendTxPosKey(b []byte, kind byte, of []byte, p TxPos) []byte {
	key := append(append(b, kind), of...)
	return binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint64(key, p.Height), uint32(p.Index))
}

// splitTxPos returns the position in an index row's key.
func splitTxPos(key []byte) (TxPos, error) {
	if len(key) != txPosKeySize {
		return TxPos{}, damaged(key, "want a key of %d bytes", txPosKeySize)
	}
	rest := key[1+32:]
	return TxPos{binary.BigEndian.Uint64(rest), uint64(binary.BigEndian.Uint32(rest[8:]))}, nil
}

// publicKeys has the public keys of addresses, each decoded once.
type publicKeys map[chain.Address][]byte

func (k publicKeys) of(a chain.Address) ([]byte, error) {
	if key, ok := k[a]; ok {
		return key, nil
	}
	key, err := a.Key()
	if err != nil {
		return nil, fmt.Errorf("public key of account %s: %w", a, err)
	}
	k[a] = key
	return key, nil
}

// arena is free memory for many small keys. It is empty, and each key is appended to it.
type arena []byte

// keep returns what was appended to the arena, and leaves the rest of the memory in it.
func (a *arena) keep(appended []byte) []byte {
	*a = appended[len(appended):]
	return slices.Clip(appended)
}

// indexRows returns the rows of the indexes for a block of the best chain that makes these changes.
func indexRows(k publicKeys, b *chain.Block, diff chain.Diff) ([]row, error) {
	rows, err := appendWriterRows(make([]row, 0, 5*len(b.Transactions)+8), k, b.Height, diff) // as many as files need
	if err != nil {
		return nil, err
	}
	organisations, memory := organisationsIn(diff), make(arena, 0, (4*txPosKeySize)*(len(b.Transactions)+1))
	addAccount := func(a chain.Address, at TxPos) error {
		public, err := k.of(a)
		rows = append(rows, row{key: memory.keep(appendTxPosKey(memory, accountTxRow, public, at))})
		return err
	}
	list := make([]byte, 0, 48*len(b.Transactions)) // enough for short names
	var logs logEntries
	for i, t := range b.Transactions {
		at := TxPos{b.Height, uint64(i)}
		id := t.ID()
		key := memory.keep(append(append(memory, txRow), id[:]...))
		rows = append(rows, row{key, memory.keep(appendTxPos(memory, at))})
		err := addAccount(t.From, at)
		if t.To != "" && t.To != t.From {
			err = errors.Join(err, addAccount(t.To, at))
		}
		if err != nil {
			return nil, err
		}
		for _, h := range chain.DataHashes(t.Data) {
			rows = append(rows, row{key: memory.keep(appendTxPosKey(memory, dataHashRow, h[:], at))})
		}
		r, _ := record.ParseWithSubject(t.Data)
		organisation := organisations[t.From]
		rows, list = appendSubjectRows(rows, t, r, organisation, at), appendListEntry(list, t, r, organisation, i)
		logs.add(t, r, organisation, i)
	}
	rows = logs.appendRows(rows, b)
	if rows, err = appendListRows(rows, newListRow(b, list)); err != nil {
		return nil, err
	}
	if b.Miner == "" { // genesis
		return rows, nil
	}
	return rows, addAccount(b.Miner, TxPos{b.Height, uint64(len(b.Transactions))})
}

// completedNodes lists the interior nodes of the history tree that the block at a
// height completes, without their hashes.
func completedNodes(height uint64) []merkle.Node {
	var nodes []merkle.Node
	for level := uint(1); (height+1)%(1<<level) == 0; level++ {
		nodes = append(nodes, merkle.Node{Level: level, Index: height >> level})
	}
	return nodes
}

// damaged returns an error for a row that cannot be right. It never matches an
// error of package chain, for which a peer would be blamed.
func damaged(key []byte, format string, args ...any) error {
	return fmt.Errorf("%w %s: %s", errDamaged, rowName(key), fmt.Sprintf(format, args...))
}

// rowName names a row in error messages.
func rowName(key []byte) string {
	rest := key[1:]
	switch {
	case bytes.Equal(key, formatKey):
		return "format"
	case bytes.Equal(key, genesisKey):
		return "genesis"
	case bytes.Equal(key, tipKey):
		return "tip"
	case key[0] == heightRow && len(rest) == 8:
		return fmt.Sprintf("height %d", binary.BigEndian.Uint64(rest))
	case key[0] == accountRow && len(rest) == keySize:
		return "account " + string(chain.AddressOf(rest))
	}
	return fmt.Sprintf("%s %x", kindName(key[0]), rest)
}

var kindNames = map[byte]string{
	metaRow: "meta", headerRow: "header", bodyRow: "body", heightRow: "height", siblingRow: "sibling",
	accountRow: "account", undoRow: "undo", nodeRow: "history node", txRow: "transaction", accountTxRow: "account transaction",
	dataHashRow: "data hash", reorgRow: "reorg", pendingRow: "waiting transaction", finalityRow: "finality",
	subjectRow: "subject", issuerRow: "issuer's subject", writerRow: "writer",
	listRow: "list", organisationRow: "organisation's block", termRow: "term", timeRow: "time",
}

func kindName(kind byte) string {
	if name := kindNames[kind]; name != "" {
		return name
	}
	return fmt.Sprintf("unknown kind %x", kind)
}

// reader decodes a value. After a value that is too short, bad is set and
// everything reads as zero.
type reader struct {
	rest []byte
	bad  bool

	noData bool // the system account is stored like any other account; see legacy.go

	only []byte // if it is set, diff skips the accounts with other public keys, except for the system account
}

func (r *reader) bytes(n uint64) []byte {
	if uint64(len(r.rest)) < n {
		r.bad, r.rest = true, nil
		return nil
	}
	b := r.rest[:n:n]
	r.rest = r.rest[n:]
	return b
}

// uvarint accepts the shortest form only, so that a value has one encoding.
func (r *reader) uvarint() uint64 {
	v, n := binary.Uvarint(r.rest)
	if n <= 0 || n > 1 && r.rest[n-1] == 0 {
		r.bad, r.rest = true, nil
		return 0
	}
	r.rest = r.rest[n:]
	return v
}

func (r *reader) text() string { return string(r.bytes(r.uvarint())) }

func (r *reader) account(public []byte) chain.Account {
	a := chain.Account{Balance: r.uvarint(), Nonce: r.uvarint()}
	if bytes.Equal(public, systemKey) {
		if !r.noData {
			a.Data = r.text()
		}
	} else if a.Nonce&hasData != 0 {
		a.Nonce, a.Data = a.Nonce&^hasData, r.text()
		r.bad = r.bad || a.Data == ""
	}
	return a
}

func (r *reader) source() (seen time.Time, src chain.Source) {
	seen = time.UnixMilli(int64(r.uvarint()))
	return seen, chain.Source{Origin: chain.Origin(r.text()), Peer: r.text()}
}

// checksum reads the CRC of key and of what was read of value so far.
func (r *reader) checksum(key, value []byte) error {
	want := checksum(key, value[:len(value)-len(r.rest)])
	if got := r.bytes(4); !r.bad && want != binary.BigEndian.Uint32(got) {
		return damaged(key, "want checksum %08x, got %x", want, got)
	}
	return nil
}

func (r *reader) done() bool { return !r.bad && len(r.rest) == 0 }

func checksum(key, value []byte) uint32 {
	table := crc32.MakeTable(crc32.Castagnoli)
	return crc32.Update(crc32.Checksum(key, table), table, value)
}

// appendSource appends when something was first seen, to the millisecond, and
// where it came from.
func appendSource(b []byte, seen time.Time, src chain.Source) []byte {
	b = binary.AppendUvarint(b, uint64(seen.UnixMilli()))
	b = append(binary.AppendUvarint(b, uint64(len(src.Origin))), src.Origin...)
	return append(binary.AppendUvarint(b, uint64(len(src.Peer))), src.Peer...)
}

// headerValue is the value of a header row. A checksum protects what does not
// follow from the canonical header.
type headerValue struct {
	work   chain.Work
	seen   time.Time
	source chain.Source
	header []byte // canonical JSON
}

func (v headerValue) encode(key []byte) []byte {
	work := v.work.Bytes()
	b := appendSource(work[:], v.seen, v.source)
	b = binary.BigEndian.AppendUint32(b, checksum(key, b))
	return append(b, v.header...)
}

func decodeHeaderValue(key, value []byte) (headerValue, error) {
	r := reader{rest: value}
	var work [16]byte
	copy(work[:], r.bytes(16))
	v := headerValue{work: chain.WorkFromBytes(work)}
	v.seen, v.source = r.source()
	if err := r.checksum(key, value); err != nil {
		return headerValue{}, err
	}
	if v.header = r.rest; r.bad || len(v.header) == 0 {
		return headerValue{}, damaged(key, "ends too early, after %d bytes", len(value))
	}
	return v, nil
}

func encodeAccount(b, public []byte, a chain.Account) []byte {
	system := bytes.Equal(public, systemKey)
	if a.Data != "" && !system {
		a.Nonce |= hasData
	}
	b = binary.AppendUvarint(binary.AppendUvarint(b, a.Balance), a.Nonce)
	if system || a.Data != "" {
		b = append(binary.AppendUvarint(b, uint64(len(a.Data))), a.Data...)
	}
	return b
}

// hasData is added to the stored nonce of an organisation's key. No nonce is so large.
const hasData = 1 << 53

// systemKey is the public key of the account that always has data.
var systemKey, _ = chain.SystemAddress.Key()

func decodeAccount(key, value []byte) (chain.Account, error) {
	r := reader{rest: value}
	a := r.account(key[1:])
	if r.bad {
		r = reader{rest: value, noData: true}
		a = r.account(key[1:])
	}
	if !r.done() {
		return chain.Account{}, damaged(key, "want balance and nonce, got %x", value)
	}
	return a, nil
}

func encodeDiff(k publicKeys, d chain.Diff) ([]byte, error) {
	b := make([]byte, 0, len(d)*(keySize+16)) // balances and nonces seldom take more
	for _, c := range d {
		key, err := k.of(c.Address)
		if err != nil {
			return nil, err
		}
		b = encodeAccount(encodeAccount(append(b, key...), key, c.Old), key, c.New)
	}
	return b, nil
}

func decodeDiff(key, value []byte) (chain.Diff, error) { return decodeDiffOf(nil, key, value) }

// decodeDiffOf may leave out the accounts of other public keys, whose addresses take long to encode. With a nil key, it
// leaves out none. It always keeps the system account, whose change shows which layout the row has.
func decodeDiffOf(public, key, value []byte) (chain.Diff, error) {
	d, err := (&reader{rest: value, only: public}).diff(key)
	if err != nil || slices.ContainsFunc(d, isMisread) {
		if legacy, ok := decodeLegacyDiff(key, value); ok {
			return legacy, nil
		}
	}
	return d, err
}

func (r *reader) diff(key []byte) (chain.Diff, error) {
	var d chain.Diff
	for i := 0; len(r.rest) > 0; i++ {
		public := r.bytes(keySize)
		c := chain.AccountChange{Old: r.account(public), New: r.account(public)}
		if r.bad {
			return nil, damaged(key, "ends within change %d", i)
		}
		isWanted := r.only == nil || bytes.Equal(public, r.only) || bytes.Equal(public, systemKey)
		if isWanted {
			c.Address = chain.AddressOf(public)
			d = append(d, c)
		}
	}
	return d, nil
}

func appendTxPos(b []byte, p TxPos) []byte {
	return binary.AppendUvarint(binary.AppendUvarint(b, p.Height), p.Index)
}

func decodeTxPos(key, value []byte) (TxPos, error) {
	r := reader{rest: value}
	p := TxPos{Height: r.uvarint(), Index: r.uvarint()}
	if !r.done() {
		return TxPos{}, damaged(key, "want height and index, got %x", value)
	}
	return p, nil
}

func decodeHash(key, value []byte) (chain.Hash, error) {
	if len(value) != hashSize {
		return chain.Hash{}, damaged(key, "want a hash of %d bytes, got %d", hashSize, len(value))
	}
	return chain.Hash(value), nil
}

func encodeReorg(key []byte, r Reorg) []byte {
	b := appendSource(nil, r.At, r.Source)
	for _, c := range []chain.Cursor{r.Fork, r.Old, r.New} {
		b = append(binary.AppendUvarint(b, c.Height), c.Hash[:]...)
	}
	return binary.BigEndian.AppendUint32(b, checksum(key, b))
}

func decodeReorg(key, value []byte) (Reorg, error) {
	if len(key) != 9 {
		return Reorg{}, damaged(key, "want a key of 9 bytes")
	}
	r := reader{rest: value}
	o := Reorg{Number: binary.BigEndian.Uint64(key[1:])}
	o.At, o.Source = r.source()
	for _, c := range []*chain.Cursor{&o.Fork, &o.Old, &o.New} {
		c.Height = r.uvarint()
		copy(c.Hash[:], r.bytes(hashSize))
	}
	if err := r.checksum(key, value); err != nil {
		return Reorg{}, err
	}
	if !r.done() {
		return Reorg{}, damaged(key, "want a time, a source and three blocks, got %d bytes", len(value))
	}
	return o, nil
}

func (p Pending) encode() []byte { return p.appendTo(nil) }

func (p Pending) appendTo(b []byte) []byte {
	return append(appendSource(b, p.Seen, p.Source), p.Raw...)
}

func decodePending(key, value []byte) (Pending, error) {
	if len(key) != 1+hashSize {
		return Pending{}, damaged(key, "want a key of %d bytes, got %d", 1+hashSize, len(key))
	}
	r := reader{rest: value}
	p := Pending{ID: chain.Hash(key[1:])}
	p.Seen, p.Source = r.source()
	p.Raw = bytes.Clone(r.rest)
	if r.bad || len(p.Raw) == 0 {
		return Pending{}, damaged(key, "ends too early, after %d bytes", len(value))
	}
	return p, nil
}
