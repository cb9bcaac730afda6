package store

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"iter"
	"math"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/internal/records/logdata"
)

// A page ends after so much work, however few records it has.
const (
	maxPageRows      = 2000
	maxPageBodyBytes = 32 << 20 // that are read
	maxPageKeptBytes = 2 << 20  // of the page's transactions, which stay in memory
)

// RecordQuery selects records of the best chain: by All or ID if one is set, else by Subject if that
// is set, else by Hash.
type RecordQuery struct {
	ID      *chain.Hash
	Subject string
	Hash    chain.Hash // of a file, or of a text without a subject

	// All selects the transactions that have data and are no orders. Only it uses the next five fields.
	All          bool
	Prefix       string // of the file name or the subject; case and accents do not count
	Since, Until uint64 // Unix ms of the block, from Since to before Until; 0 is no bound
	NoLogBatches bool   // leaves out what logdata.Match matches
	Logs         string // "batches" selects only the batches of logs, and "links" only their starts, ends and names

	From         chain.Address // "" is anybody
	Organisation string        // of the sender; "" is any
	After        *TxPos        // in the order of the query
	NewestFirst  bool
	Limit        int // at least 1
}

// RecordPage is a page of records.
type RecordPage struct {
	Records []Record
	Next    *TxPos // After of the next page, or nil if there is none
	Height  uint64 // of the tip
}

// Record is a transaction of the best chain, what it records, and what became of that.
type Record struct {
	Location
	record.Record
	Transaction  *chain.Transaction
	Organisation string          // of the sender, or ""
	Timestamp    uint64          // of the block, Unix ms
	Standing     record.Standing // without Successor.Settled
}

// Records returns a page of records, all read at one moment. Its work is limited whatever the
// chain holds, so a page with Next may be short or empty.
func (s *Store) Records(q RecordQuery) (page RecordPage, err error) {
	err = s.WithSnapshot(func(snapshot Snapshot) error {
		if page.Height, err = snapshot.Height(); err != nil {
			return err
		}
		return (&recordSearch{view: snapshot.view, RecordQuery: q}).fill(&page)
	})
	return page, err
}

// TransactionsWithHash returns the transactions of the best chain that record a hash, as chain.DataHashes finds it:
// the earliest first, and at most limit of them. It begins after the position from, unless that is nil.
func (s *Store) TransactionsWithHash(h chain.Hash, from *TxPos, limit int) ([]Location, error) {
	return s.read(func(v view) ([]Location, error) {
		low, high := txPosRange(dataHashRow, h[:], from, false)
		return v.locations(low, high, limit, false)
	})
}

// txPosRange returns the bounds of the index rows that follow a position in a direction.
func txPosRange(kind byte, of []byte, from *TxPos, backwards bool) (low, high []byte) {
	low, high = txPosKey(kind, of, TxPos{}), txPosKey(kind, of, TxPos{math.MaxUint64, math.MaxUint32})
	if from == nil {
		return low, high
	}
	key := txPosKey(kind, of, TxPos{min(from.Height, math.MaxInt64), min(from.Index, math.MaxUint32)})
	if backwards {
		return low, key
	}
	return append(key, 0), high
}

// recordSearch is one call of Records.
type recordSearch struct {
	view
	RecordQuery

	inBlock chain.Header // from which the last transaction was read
	txs     [][]byte     // of inBlock
	read    int          // bytes of all bodies, and of the rows of stolen keys
	kept    int          // bytes of the transactions that have matched

	writers map[chain.Address]chain.Writer

	headers map[uint64]chain.Header // by height; the records of a page are mostly each other's successors
}

func (s *recordSearch) header(height uint64) (h chain.Header, err error) {
	h, known := s.headers[height]
	if !known {
		if h, err = s.headerAt(height); err != nil {
			return h, required(numberKey(heightRow, height), err)
		}
		s.headers[height] = h
	}
	return h, nil
}

func (s *recordSearch) sender(key chain.Address) (w chain.Writer, err error) {
	w, known := s.writers[key]
	if !known {
		if w, err = s.writer(key); err == nil {
			s.writers[key] = w
		}
	}
	return w, err
}

// exhausted reports whether the page has to end because of its bytes.
func (s *recordSearch) exhausted() bool {
	return s.read >= maxPageBodyBytes || s.kept >= maxPageKeptBytes
}

func (s *recordSearch) fill(page *RecordPage) error {
	s.headers, s.writers = map[uint64]chain.Header{}, map[chain.Address]chain.Writer{}
	if s.From != "" && s.Organisation == "" {
		w, err := s.sender(s.From)
		if err != nil {
			return err
		}
		s.Organisation = w.Name()
	}
	if s.All {
		return (&listSearch{recordSearch: s}).fill(page)
	}
	var last TxPos
	rows := 0
	for at, err := range s.candidates {
		if err != nil {
			return err
		}
		if rows > 0 && (len(page.Records) >= s.Limit || rows >= maxPageRows || s.exhausted()) {
			page.Next = &last
			break
		}
		last, rows = at, rows+1
		r, ok, err := s.match(at)
		if err != nil {
			return err
		}
		if ok {
			page.Records = append(page.Records, r)
		}
	}
	return nil
}

// candidates iterates over the positions that an index has for the query.
func (s *recordSearch) candidates(yield func(TxPos, error) bool) {
	if s.ID != nil {
		if at, err := s.load(hashKey(txRow, *s.ID), decodeTxPos); !errors.Is(err, ErrNotFound) {
			yield(at, err)
		}
		return
	}
	kind, of := byte(dataHashRow), s.Hash[:]
	switch {
	case s.Subject != "" && (s.From != "" || s.Organisation != ""):
		kind, of = issuerRow, issuerKey(s.Organisation, s.From, s.Subject)
	case s.Subject != "":
		kind, of = subjectRow, subjectKey(s.Subject)
	}
	for r, err := range s.rowsAfter(kind, of, s.After, s.NewestFirst) {
		var at TxPos
		if err == nil {
			at, err = splitTxPos(r.key)
		}
		if !yield(at, err) {
			return
		}
	}
}

func (v view) rowsAfter(kind byte, of []byte, from *TxPos, backwards bool) iter.Seq2[row, error] {
	low, high := txPosRange(kind, of, from, backwards)
	return v.rows(low, high, backwards)
}

// match returns the record at a position, if the query selects it.
func (s *recordSearch) match(at TxPos) (r Record, ok bool, err error) {
	if s.From != "" && (s.Subject == "" || s.Organisation != "") { // this spares reading the blocks of most other senders
		public, err := s.From.Key()
		if err != nil {
			return r, false, err
		}
		if named, err := s.has(txPosKey(accountTxRow, public, at)); !named {
			return r, false, err
		}
	}
	tx, err := s.transactionAt(at)
	if err != nil || s.From != "" && tx.From != s.From || s.All && s.NoLogBatches && logdata.Match(tx.Data) {
		return r, false, err
	}
	sender, err := s.sender(tx.From)
	if err != nil || s.Organisation != "" && sender.Name() != s.Organisation {
		return r, false, err
	}
	r = Record{
		Organisation: sender.Name(),
		Location:     Location{at.Height, at.Index, s.inBlock.Hash},
		Record:       record.Parse(tx.Data), Transaction: tx, Timestamp: s.inBlock.Timestamp,
	}
	if !s.All && s.ID == nil && s.Subject == "" && !r.records(s.Hash) {
		return r, false, nil
	}
	s.kept += len(tx.Raw())
	r.Standing, err = s.standing(issuerKey(sender.Organisation, tx.From, record.SubjectOf(tx)), at)
	if sender.StolenAt(at.Height) {
		r.Standing.Status, r.Standing.StolenSince = record.Stolen, sender.StolenSince
	}
	return r, err == nil, err
}

// records reports whether r puts the content with a hash on record, and does not only mention it.
func (r *Record) records(h chain.Hash) bool {
	if r.File != nil {
		return r.File.SHA256 == h
	}
	return r.Subject == "" && sha256.Sum256([]byte(r.Text)) == h
}

// rawTransactionAt returns one transaction of the best chain, which is valid until the next call.
func (s *recordSearch) rawTransactionAt(at TxPos) (_ []byte, err error) {
	if s.txs == nil || s.inBlock.Height != at.Height {
		if s.inBlock, err = s.header(at.Height); err != nil {
			return nil, err
		}
		key := hashKey(bodyRow, s.inBlock.Hash)
		body, err := s.get(key)
		if err != nil {
			return nil, required(key, err)
		}
		s.txs, s.read = s.txs[:0], s.read+len(body)
		for _, raw := range chain.RawTransactions(body) {
			s.txs = append(s.txs, raw)
		}
	}
	if at.Index >= uint64(len(s.txs)) {
		return nil, damaged(hashKey(bodyRow, s.inBlock.Hash), "has no transaction %d", at.Index)
	}
	return s.txs[at.Index], nil
}

// transactionAt decodes one transaction of the best chain.
func (s *recordSearch) transactionAt(at TxPos) (*chain.Transaction, error) {
	raw, err := s.rawTransactionAt(at)
	if err != nil {
		return nil, err
	}
	tx, err := s.rules.DecodeUnverified(bytes.Clone(raw)) // the block need not stay in memory
	if err != nil {
		return nil, damaged(hashKey(bodyRow, s.inBlock.Hash), "%v", err)
	}
	return tx, nil
}

// standing reads the first and the last row of an issuer's subject after a position.
func (s *recordSearch) standing(of []byte, at TxPos) (found record.Standing, err error) {
	low, high := txPosRange(issuerRow, of, &at, false)
	if found.Successor, err = s.firstSuccessor(s.rows(low, high, false)); found.Successor == nil {
		return record.Standing{Status: record.Current}, err
	}
	if found.Status = record.Replaced; found.Successor.Withdrawal {
		found.Status = record.Withdrawn
	}
	found.Latest, err = s.firstSuccessor(s.rows(low, high, true))
	return found, err
}

// firstSuccessor returns nil if there are no rows. A thief replaces and withdraws nothing, so it
// skips what a key wrote while it was stolen.
func (s *recordSearch) firstSuccessor(rows iter.Seq2[row, error]) (*record.Successor, error) {
	var last []byte // the public key of sender
	var sender chain.Writer
	for r, err := range rows {
		if err != nil {
			return nil, err
		}
		found, public, err := decodeSuccessor(r.key, r.value)
		if err == nil && !bytes.Equal(public, last) {
			last = bytes.Clone(public)
			sender, err = s.sender(chain.AddressOf(public))
		}
		if err != nil {
			return nil, err
		}
		if sender.StolenAt(found.Height) {
			s.read += len(r.key) + len(r.value)
			continue
		}
		header, err := s.header(found.Height)
		if err != nil {
			return nil, err
		}
		found.Timestamp = header.Timestamp
		return found, nil
	}
	return nil, nil
}
