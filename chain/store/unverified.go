package store

import (
	"bytes"
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/pebbledb"
	"github.com/lp2pnode/lp2pnode/internal/safefile/datadir"
)

// unverifiedName is a file in the database's directory that marks a quick copy until it is verified.
// It is no row, because earlier releases reject rows that they do not know. Its first line has the tip of
// the copy, in the form of lastTipName. The second has a random text that tells copies apart. A third has
// the fault that the verification has found. Whatever the file has, its presence counts.
const unverifiedName = "UNVERIFIED"

const maxUnverifiedBytes = 4096

// Unverified describes a store that QuickBackup or QuickRestore has made, and whose rows have not been
// compared with its blocks yet. Until then, you trust whoever supplied it for accounts and indexes.
type Unverified struct {
	Tip   chain.Cursor // when the copy was made; zero if that is unknown
	Fault string       // what FinishVerification has found, or ""

	id string // of this copy
}

func (u *Unverified) encode() []byte {
	fault := strings.Join(strings.Fields(u.Fault), " ")
	return fmt.Appendf(encodeLastTip(u.Tip), "%s\n%.2000s", u.id, fault)
}

func decodeUnverified(text []byte) *Unverified {
	end := bytes.IndexByte(text, '\n') + 1
	id, fault, _ := strings.Cut(strings.ToValidUTF8(string(text[end:]), ""), "\n")
	return &Unverified{Tip: decodeLastTip(text[:end]), id: id, Fault: strings.Join(strings.Fields(fault), " ")}
}

// readUnverified returns nil if a database has no such mark.
func readUnverified(files vfs.FS, dir string) (*Unverified, error) {
	text, err := pebbledb.ReadFile(files, files.PathJoin(dir, unverifiedName), maxUnverifiedBytes)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil && !errors.Is(err, ErrDamaged) {
		return nil, err
	}
	return decodeUnverified(text), nil
}

func (d *database) writeUnverified(u *Unverified) error {
	return datadir.Replace(d.fs, d.fs.PathJoin(d.path, unverifiedName), u.encode())
}

func (d *database) markUnverified(tip chain.Cursor) error {
	return d.writeUnverified(&Unverified{Tip: tip, id: rand.Text()})
}

// loadUnverified reads the mark. Without one, it removes what the verification of an earlier store has left.
func (s *Store) loadUnverified(lock *Lock) error {
	mark, err := readUnverified(lock.fs, lock.database())
	s.unverified.Store(mark)
	scratch := lock.database() + verificationSuffix
	if _, missing := lock.fs.Stat(scratch); missing == nil && mark == nil && err == nil && !s.db.readOnly {
		_ = discard(lock.fs, scratch) // it only takes space
	}
	return err
}

// Unverified returns nil unless the store is a quick copy that FinishVerification has not passed yet.
// The caller must not change the result. It never blocks.
func (s *Store) Unverified() *Unverified { return s.unverified.Load() }

// setUnverified replaces the mark of the store, or removes it if u is nil. A Repair cannot swap the
// database meanwhile.
func (s *Store) setUnverified(u *Unverified) error {
	_, err := s.read(func(view) (any, error) {
		path := s.db.fs.PathJoin(s.db.path, unverifiedName)
		if u != nil {
			s.unverified.Store(u) // a fault counts even if it cannot be saved
			return nil, s.db.NoteIfDamaged(s.db.writeUnverified(u), path)
		}
		if err := s.db.NoteIfDamaged(s.db.fs.Remove(path), path); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
		s.unverified.Store(nil)
		return nil, datadir.SyncDir(s.db.fs, s.db.path)
	})
	return err
}

// verifyLastBlocks is what a quick copy gets in place of a replay. It proves the last final block from
// the genesis file, and checks that block and the tip with their signatures.
func (v view) verifyLastBlocks(db *database) error {
	tip, err := v.tip()
	if err != nil {
		return err
	}
	last, err := v.load(decisionKey, decodeJSON[chain.Handover])
	if errors.Is(err, ErrNotFound) {
		return cmp.Or(v.checkLastTip(db), v.verifyBlock(tip.Header.Cursor()))
	}
	if err == nil {
		_, err = v.verifyFinality()
	}
	if err != nil {
		return err
	}
	return cmp.Or(v.checkLastTip(db), v.verifyBlock(last.Block()), v.verifyBlock(tip.Header.Cursor()))
}

// verifyBlock checks that a block is on the best chain, fits its parent, and has valid transactions.
func (v view) verifyBlock(at chain.Cursor) error {
	b, err := v.blockAt(at.Height)
	if err != nil {
		return required(hashKey(headerRow, at.Hash), err)
	}
	if b.Hash != at.Hash {
		return damaged(numberKey(heightRow, at.Height), "want %s, got %s", at.Hash, b.Hash)
	}
	if at.Height == 0 {
		return nil
	}
	parent, err := v.stateAt(b.PrevHash)
	if err != nil {
		return required(hashKey(headerRow, b.PrevHash), err)
	}
	if err := cmp.Or(parent.VerifyLink(&b.Header), v.rules.VerifyTransactions(b.Transactions)); err != nil {
		return damaged(hashKey(headerRow, b.Hash), "%v", err)
	}
	return nil
}
