// Package store keeps one chain on disk, in Pebble: all accepted blocks as canonical
// bytes, side branches included, and for the best chain the accounts, undo data,
// transaction indexes and history tree.
//
// It checks no rule of the chain: chain/ledger, the only writer, has done that. A change
// of the best chain is one synced batch, of which a crash leaves all or nothing, and
// which nobody can read before it is on disk.
//
// # Rows
//
// The first byte of a key is the kind of the row. Numbers in keys are big-endian, so
// that they sort; numbers in values are uvarints (encoding/binary) in their shortest
// form, unless their size is given. A source is a time (Unix ms), and length and text of
// origin and peer; fork and tips have height and hash (32); a sum is the CRC-32C (4) of the
// key and of the value so far.
//
//	key                                       value
//	'm' 'f'                                   format of the rows, 8 bytes big-endian
//	'm' 'g'                                   hash of the genesis block
//	'm' 'l'                                   hash of the block up to which the rows 'l', 'o', 'x' and 'y' are complete
//	'm' 'm'                                   the cursor of an unfinished migration to the format above
//	'm' 't'                                   hash of the best tip
//	'h' hash (32)                             work (16, big-endian), source, sum, canonical header
//	'b' hash (32)                             the canonical array of the block's transactions
//	's' height (8) hash (32)                  nothing; a block at that height, side branches included
//	'n' height (8)                            hash of the best chain's block
//	'u' hash (32)                             what a block of the best chain changed: for each account
//	                                          public key (32), then its row before and after
//	'a' public key (32)                       balance, nonce at the best tip; no row if both are 0. The
//	                                          system account also has length and text of its data. So has a key
//	                                          of an organisation, whose nonce is stored plus 2^53
//	'i' level (1) index (8)                   hash of an interior node of the best chain's history tree
//	't' transaction id (32)                   height and index on the best chain
//	'c' public key (32) height (8) index (4)  nothing; that transaction names the account, or the account
//	                                          mined that block, if index is its number of transactions
//	'd' SHA-256 (32) height (8) index (4)     nothing; that transaction records the hash
//	'j' SHA-256 (32) height (8) index (4)     nothing; that transaction has the subject with this hash
//	'k' SHA-256 (32) height (8) index (4)     its id (32), and 1 for a withdrawal or 0; the hash is of the
//	                                          sender's organisation or else its address, a space and the
//	                                          subject. With an organisation, the sender's public key follows
//	'w' SHA-256 (32) height (8) index (4)     public key that joined the organisation whose name has this hash,
//	                                          by that entry of the block's 'u' row
//	'l' height (8)                            time of the best chain's block, and for each of its records: index,
//	                                          CRC-32 (4) of the sender's address, and length and text of its
//	                                          organisation and of the terms of its file name and subject
//	'o' SHA-256 (32) height (8) 0 (4)         nothing; that block has a record of the organisation with this hash
//	'x' term height (8)                       nothing; that block has a record with the term, which is at most
//	                                          128 bytes of a name or subject, in lower case and without accents
//	'y' time (8) height (8)                   nothing; that block has records and this time
//	'l' 'a' 0 (7)                             0 (8), 32 (1), hash of the block up to which the next two rows are complete
//	'l' 'b' height (7)                        like 'l', with only the batches of logs
//	'l' 'l' height (7)                        like 'l', with only the starts, ends and names of logs
//	'r' number (8)                            a reorg: source, fork, old tip, new tip, sum
//	'p' transaction id (32)                   a waiting transaction: source, canonical transaction
//	'f' 'd'                                   the last decision of the validators, and who they are since
//	'f' 'h' seq (8)                           a decision after which the validators changed, likewise
//	'f' 'k' seq (8)                           the certificate of another decision that receipts need
//	'f' 'g' seq (8)                           a Gap after that decision
//	'f' 's'                                   nothing; without it, all before the last decision is a gap
//	'f' 'v'                                   this validator's votes since the last decision, and what they rest on
//	'f' 'c'                                   nothing; the store is a copy whose original may have cast other votes
//	'f' 'x'                                   two decisions that conflict
//	'f' 'r' hash (32)                         a recovery at that block, which the operator has adopted
//
// The rows 'k' index subjects by issuer, so that other writers cannot slow down the lookup of a record's status.
//
// Blocks are stored by hash, so a large store needs more compactions and more reads to serve old blocks. An order by
// height would avoid that, but it would be a new format, to which every store would have to be migrated.
//
// # Failure
//
// After a failed write the store returns ErrFailed to every call, as if the machine had
// lost power. The program has to end: the next start continues from the last batch on
// disk. Pebble's goroutines, and its lock on the database, stay until then.
//
// # Damage
//
// A read that meets a damaged file returns ErrDamaged, and other reads and writes go on. Repair
// makes the store whole while it is in use. If it does not even open, SetAside makes room for a new one.
//
// Beside the files of the database, its directory has what must outlive their damage:
//
//	TIP         the last tip
//	FINAL       a recent final block
//	KEPT        a copy of the recoveries and the conflict, which no peer supplies
//	UNVERIFIED  the mark of a quick copy whose rows are not checked yet
//
// The API of this package may change in any release.
package store

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/lru"
	"github.com/lp2pnode/lp2pnode/internal/pebbledb"
)

// The errors of a store. Any other error means a disk that cannot be read.
var (
	ErrNotFound    = chain.ErrNotStored
	ErrFailed      = errors.New("write to disk failed") // the program has to end
	ErrReadOnly    = errors.New("store is open for reading only")
	ErrOtherChain  = errors.New("directory has another chain")
	ErrOtherFormat = errors.New("directory has another format")
	// ErrDamaged means that a file is missing, cut or changed, or that the disk cannot read it.
	ErrDamaged = pebbledb.ErrDamaged
	// ErrWrongRow means that a row has a right checksum, but does not fit the chain. Repair does not mend that.
	ErrWrongRow = errDamaged

	errClosed  = errors.New("store is closed")
	errDamaged = errors.New("damaged row")
)

// keptBodies is for clients that wait for their transactions, which are in the newest blocks.
const keptBodies = 2

// keptKeys is how many decoded addresses the store keeps from one commit to the next.
const keptKeys = 8192

// The stages that Options.Observe gets.
const (
	StageCommit  = "commit"  // a change of blocks, synced
	StagePending = "pending" // saving and deleting waiting transactions
	StageVotes   = "votes"   // saving a validator's votes, synced
	StageBlock   = "block"   // reading a whole block
)

// Options of Open. The zero value is ready for use.
type Options struct {
	CacheBytes int64        // of rows read from disk; at least 12 MiB are used, except that 1 turns the cache off
	Logger     *slog.Logger // nil logs nothing
	ReadOnly   bool         // changes no file
	// Observe gets the duration of each operation, if it is not nil. It must be
	// quick.
	Observe func(stage string, d time.Duration)

	noCompactions bool // for a database that is open only for a moment, because closing waits for them
}

// Store keeps the blocks, accounts and indexes of one chain. Its methods are safe for
// concurrent use.
type Store struct {
	rules   *chain.Rules
	db      *database
	onStage func(stage string, d time.Duration)
	txs     lru.Cache[chain.Hash, [][]byte] // of the last blocks that IncludedTransaction or RawTransactions has read

	committing sync.Mutex // one Commit at a time; taken before mu
	keys       publicKeys // of the accounts of recent commits; guarded by committing
	filling    sync.Mutex // one FillGap at a time; taken before mu
	keeping    sync.Mutex // one updateKept at a time; taken before mu
	copying    users      // calls of Verify, Backup, WithSnapshot, Watch and Repair; Close waits for them

	swapping atomic.Pointer[chan struct{}] // if it is set, WithSnapshot waits until it is closed

	unverified atomic.Pointer[Unverified] // the mark of a quick copy, or nil

	// Repair needs these even if their rows are damaged. They are guarded by committing.
	tip      chain.Cursor
	decision *chain.Handover // the last one, or nil

	mu      sync.RWMutex // held for writing while a batch of blocks is committed
	closed  bool         // guarded by mu
	journal *journal     // of the repair under way, or nil; guarded by mu
}

// users counts those who use the database without holding the store's lock.
type users struct {
	sync.WaitGroup
	count atomic.Int32
}

func (u *users) Add(n int) {
	u.WaitGroup.Add(n)
	u.count.Add(int32(n))
}

func (u *users) Done() { u.Add(-1) }

// Open opens the store in a locked data directory, or creates it. It migrates the rows of an
// earlier release. It returns ErrOtherChain, ErrOtherFormat or ErrDamaged without writing anything.
func Open(lock *Lock, rules *chain.Rules, opts Options) (*Store, error) {
	exists, err := Inspect(lock, rules)
	switch {
	case err != nil:
		return nil, err
	case !exists && opts.ReadOnly:
		return nil, fmt.Errorf("%w: %s has no chain", ErrNotFound, lock.dir)
	case !exists:
		if err := create(lock, rules, opts); err != nil {
			return nil, fmt.Errorf("create the chain in %s: %w", lock.dir, err)
		}
	}
	db, err := openCurrent(lock, rules, opts)
	if err != nil {
		return nil, err
	}
	db.removeRepairs()
	s := &Store{rules: rules, db: db, onStage: opts.Observe, keys: publicKeys{}}
	s.txs, _ = lru.New[chain.Hash, [][]byte](keptBodies) // the size is valid
	v := view{db, rules}
	if err := cmp.Or(db.syncKept(v), v.loadRecoveries(), s.loadLast(v), s.loadUnverified(lock)); err != nil {
		return nil, cmp.Or(err, db.close())
	}
	return s, nil
}

// Inspect reports whether a data directory has a chain. It returns the errors of Open, and
// changes nothing but for the last step of a Repair that a crash has interrupted.
func Inspect(lock *Lock, rules *chain.Rules) (exists bool, err error) {
	if exists, err := Exists(lock.dir, lock.fs); err != nil || !exists {
		return false, err
	}
	if err := finishSwap(lock.fs, lock.database()); err != nil {
		return true, err
	}
	db, err := openDatabase(lock.fs, lock.database(), Options{ReadOnly: true})
	if err != nil {
		return true, withAdvice(err, lock.database())
	}
	v := view{db, rules}
	if err = v.checkMeta(lock.dir); err == nil {
		err = v.checkStart(db)
	}
	return true, withAdvice(cmp.Or(err, db.close()), lock.database())
}

// checkMeta returns an error if the rows are not for this version and chain.
func (v view) checkMeta(dir string) error {
	if err := v.checkFormat(dir); err != nil {
		return err
	}
	genesis, err := v.requiredHash(genesisKey)
	if want := v.rules.Genesis().Hash; err == nil && genesis != want {
		return fmt.Errorf("%w: %s has genesis %s, want %s: choose another directory, or that chain's genesis file",
			ErrOtherChain, dir, genesis, want)
	}
	return err
}

// create makes a database with the genesis block.
func create(lock *Lock, rules *chain.Rules, opts Options) error {
	return lock.putInPlace(func(temporary string) error {
		db, err := openDatabase(lock.fs, temporary, opts)
		if err != nil {
			return err
		}
		w := newWriter(view{db, rules}, db.NewBatch())
		err = errors.Join(w.putGenesis(), w.inherit(lock))
		if err == nil {
			err = db.commit(w.batch, true)
		}
		return cmp.Or(err, db.close())
	})
}

// putGenesis writes the rows of an empty chain.
func (w *writer) putGenesis() error {
	rules := w.disk.rules
	genesis := rules.Genesis()
	w.set(genesisKey, genesis.Hash[:])
	w.set(tipKey, genesis.Hash[:])
	w.set(listedKey, genesis.Hash[:])
	w.set(logsListedKey, listedValue(logsListedKey, genesis.Hash))
	w.set(formatKey, encodeFormat(CurrentFormat))
	return errors.Join(
		w.putBlock(&NewBlock{Block: genesis, Work: rules.GenesisState().Work, Seen: time.UnixMilli(int64(genesis.Timestamp))}),
		w.connect(&ConnectedBlock{Block: genesis, Diff: rules.GenesisAccounts()}),
		w.setAccounts())
}

// Wait returns the error of the first failed write, which matches ErrFailed, or nil when
// ctx ends.
func (s *Store) Wait(ctx context.Context) error {
	select {
	case <-s.db.Failed():
	case <-ctx.Done():
	}
	return s.db.Failure()
}

// Close closes the store, after waiting for Verify and Backup. After a failed write it
// does nothing.
func (s *Store) Close() error {
	s.mu.Lock()
	closed := s.closed
	s.closed = true
	s.mu.Unlock()
	if closed {
		return nil
	}
	if s.db.Failure() == nil {
		s.copying.Wait()
	}
	if err := s.db.close(); !errors.Is(err, ErrFailed) {
		return err
	}
	return nil // Wait returns it, and the log has what a full disk could not take
}

// ReadOnly reports whether the store was opened for reading only.
func (s *Store) ReadOnly() bool { return s.db.readOnly }

// Metrics returns Pebble's metrics, or false if the store is closed or has failed.
func (s *Store) Metrics() (*pebble.Metrics, bool) {
	metrics, err := s.read(func(view) (*pebble.Metrics, error) { return s.db.Metrics(), nil })
	return metrics, err == nil
}
