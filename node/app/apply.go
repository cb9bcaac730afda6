package app

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"runtime/debug"
	"slices"
	"strings"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/lp2pnode/lp2pnode/chain"
)

// maxBatchBytes is the size above which a batch is committed, also inside a block.
const maxBatchBytes = 16 << 20

const panicAdvice = "correct the code and start again; the application continues with this transaction"

// Transaction is a final transaction of the application. It is the same on all instances.
type Transaction struct {
	ID           chain.Hash
	From         chain.Address // has signed it
	Organisation string        // of From; "" on a chain without organisations
	Height       uint64        // of its block
	Time         time.Time     // of its block, in UTC
	Data         string        // what the sender gave to Submit
}

// machine applies blocks. It collects state, outcomes, hashes and position in one batch, so after
// a crash the database has all of a transaction or nothing.
type machine struct {
	*App
	at      position
	batch   *pebble.Batch
	applied bool   // the batch has a transaction
	buffer  []byte // for the running hash

	calling Transaction // the one that Apply has now, or zero
}

// applyPage applies and commits blocks. If Apply panics or ctx ends, it commits what came before.
func (m *machine) applyPage(ctx context.Context, page []block) error {
	var err error
	done := make(chan struct{})
	go func() { // of its own, since Apply may end it
		ended := false
		defer func() {
			if tx := m.calling; tx.Height > 0 {
				m.cfg.Logger.Error("Apply called runtime.Goexit", "transaction", tx.ID, "height", tx.Height, "stack", string(debug.Stack()))
				err = fmt.Errorf("transaction %s of block %d: runtime.Goexit in Apply, as by t.Fatal (%s)", tx.ID, tx.Height, panicAdvice)
				ended = true
			}
			if ended { // after a panic outside Apply, the batch may have a part of a transaction
				close(done)
			}
		}()
		for i := 0; i < len(page) && err == nil; i++ {
			err = m.applyBlock(ctx, page[i])
		}
		ended = true
	}()
	<-done
	return cmp.Or(m.commit(), err)
}

func (m *machine) applyBlock(ctx context.Context, b block) error {
	if m.at.Done > 0 && m.at.Partial != b.Hash {
		return otherChain(chain.Cursor{Height: b.Height, Hash: m.at.Partial})
	}
	for _, tx := range b.transactions[m.at.Done:] {
		if err := ctx.Err(); err != nil {
			return err
		}
		if m.batch.Len() > maxBatchBytes {
			if err := m.commit(); err != nil {
				return err
			}
		}
		m.calling = tx
		outcome, writes, err := m.call(tx)
		m.calling = Transaction{}
		if err != nil {
			return fmt.Errorf("transaction %s of block %d: %w", tx.ID, tx.Height, err)
		}
		if err := m.record(outcome, writes); err != nil {
			return m.db.Fail(err) // the batch has a part of the transaction
		}
		m.at.Partial, m.at.Done = b.Hash, m.at.Done+1
	}
	m.at = position{Cursor: b.Cursor, Running: m.at.Running}
	return nil
}

// call calls Apply. Its error is a panic or a failure of the disk, and never a refusal.
func (m *machine) call(tx Transaction) (o Outcome, writes map[string]write, err error) {
	v := &view{rows: m.batch, height: m.at.Height, writes: map[string]write{}}
	defer func() {
		cause := recover()
		switch {
		case v.failure != nil:
			err = v.failure
		case cause != nil:
			m.cfg.Logger.Error("Apply panicked", "transaction", tx.ID, "height", tx.Height, "panic", cause, "stack", string(debug.Stack()))
			err = fmt.Errorf("panic in Apply: %.200q (%s)", fmt.Sprint(cause), panicAdvice)
		}
	}()
	o = decide(m.cfg.Apply, v, tx)
	if o.Refusal != "" {
		return o, nil, nil
	}
	return o, v.writes, nil
}

// decide calls apply, and ends the view. The view's writes count only if the outcome has no refusal.
// An exceeded limit is a refusal, and any other panic goes on.
func decide(apply func(State, Transaction) (string, error), v *view, tx Transaction) (o Outcome) {
	defer func() {
		v.end()
		if v.excess != nil {
			_ = recover() // of view.write, unless apply has recovered from it
			o = refused(tx, v.excess)
		}
	}()
	result, refusal := apply(State{View{v}}, tx)
	switch {
	case refusal != nil:
		return refused(tx, refusal)
	case len(result) > maxResultBytes:
		return refused(tx, fmt.Errorf("want a result of at most %d bytes, got %d", maxResultBytes, len(result)))
	}
	return Outcome{ID: tx.ID, Height: tx.Height, Result: result}
}

func refused(tx Transaction, reason error) Outcome {
	text := reason.Error()
	text = strings.ToValidUTF8(text[:min(len(text), maxRefusalBytes)], "")
	return Outcome{ID: tx.ID, Height: tx.Height, Refusal: cmp.Or(text, "refused")}
}

// record adds an outcome and its writes to the batch and to the running hash. The hash leaves out
// the text of a refusal, since errors of libraries change with their versions.
func (m *machine) record(o Outcome, writes map[string]write) (err error) {
	b := append(append(m.buffer[:0], m.at.Running[:]...), o.ID[:]...)
	b = appendText(append(b, flag(o.Refusal != "")), o.Result)
	for _, key := range slices.Sorted(maps.Keys(writes)) {
		w := writes[key]
		b = appendText(append(appendText(b, key), flag(w.deleted)), w.value)
		if w.deleted {
			err = errors.Join(err, m.batch.Delete(stateKey(key), nil))
		} else {
			err = errors.Join(err, m.batch.Set(stateKey(key), []byte(w.value), nil))
		}
	}
	m.buffer, m.at.Running, m.applied = b, sha256.Sum256(b), true
	return errors.Join(err,
		m.batch.Set(outcomeKey(o.ID), encodeOutcome(o), nil),
		m.batch.Set(hashKey(o.Height), m.at.Running[:], nil))
}

func appendText(b []byte, s string) []byte {
	return append(binary.BigEndian.AppendUint32(b, uint32(len(s))), s...)
}

// commit writes the batch. Blocks without transactions need no sync: reading them again changes nothing.
func (m *machine) commit() error {
	if err := m.db.commit(m.batch, m.at, m.applied); err != nil {
		return err
	}
	m.batch, m.applied = m.db.NewIndexedBatch(), false
	m.changed.Notify()
	return nil
}
