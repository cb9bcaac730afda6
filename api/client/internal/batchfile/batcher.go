package batchfile

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/safefile"
	"github.com/lp2pnode/lp2pnode/internal/waits"
)

const (
	// maxInFlight is how many batches wait for a receipt before the next one grows instead. So an
	// outage of any length costs a few transactions. Six confirmations need seven.
	maxInFlight = 8
	// Pause is the time between two syncs of the file, and between two tries of the node.
	Pause = time.Second
	// Patience is how long the node may be away after the input has ended.
	Patience = 30 * time.Second
	// firstAnswer is how long the input waits for the node at the start.
	firstAnswer = 2 * time.Second
)

// Batcher seals the lines of a log, and writes the receipts in the order of the batches.
type Batcher struct {
	Options
	sender Chain
	signer *signerBackoff
	File   *File
	rules  *chain.Rules // nil until the node has answered, also about loaded
	loaded *File        // what the file had when it was opened
	input  chan error   // gets why the input has ended, or nil; is nil afterwards
	// Prepare must succeed once before a batch is sent. It is called when the first batch of the log is
	// on the disk, and is nil afterwards.
	Prepare   func(context.Context) error
	preparing chan bool // gets false if the key is revoked; nil unless prepare is running
	Tick      func()    // is called about once a second, unless it is nil
	// RenewSeries records again what the chain has lost of the logs before this one.
	RenewSeries func(context.Context) error

	inputErr error
	endedAt  time.Time
	due      bool                  // an interval has passed since the last batch
	sealed   time.Time             // when the last batch was sealed
	flights  []chan *chain.Receipt // of the batches without a receipt, the oldest first
	revoked  atomic.Pointer[error] // why a flight has ended without a receipt
	failures chan error
	loss     lossWatch
	running  sync.WaitGroup
	synced   uint64    // grows with each leaf
	moved    time.Time // when a batch last got its receipt or failed, or none waited
	reported time.Time // when Delay was called; zero after a success
}

func askForRules(ctx context.Context, s Chain) (*chain.Rules, error) {
	ctx, cancel := context.WithTimeout(ctx, firstAnswer)
	defer cancel()
	return s.Rules(client.KeepTrying(ctx, 0, nil))
}

func (b *Batcher) run(ctx context.Context) (err error) {
	ctx, stop := context.WithCancel(client.KeepTrying(ctx, 0, nil)) // it reports delays itself
	defer b.running.Wait()
	defer stop()
	b.failures, b.moved = make(chan error), time.Now()
	blocks, syncs := time.NewTicker(time.Hour), time.NewTicker(Pause)
	defer blocks.Stop()
	defer syncs.Stop()
	connected := make(chan *chain.Rules, 1)
	if b.rules != nil {
		connected <- b.rules
	} else {
		connected = b.retry(ctx, func() (*chain.Rules, error) { return b.connect(ctx) })
	}
	for b.rules = nil; err == nil; {
		if err := b.advance(ctx); err != nil || b.input == nil && b.rules != nil && len(b.flights) == 0 && b.preparing == nil {
			if errors.Is(b.inputErr, err) { // both have met the full disk
				return b.inputErr
			}
			return errors.Join(b.inputErr, err)
		}
		var oldest chan *chain.Receipt
		if len(b.flights) > 0 {
			oldest = b.flights[0]
		}
		select {
		case b.rules = <-connected:
			blocks.Reset(b.rules.Params.BlockInterval())
		case r := <-oldest:
			b.flights, b.reported, b.moved = b.flights[1:], time.Time{}, time.Now()
			err = b.land(r)
		case prepared := <-b.preparing:
			err = b.endPreparing(prepared)
		case <-blocks.C:
			b.due = time.Since(b.sealed) >= b.Every
		case <-syncs.C:
			err = b.everySecond()
		case b.inputErr = <-b.input:
			b.endInput()
		case why := <-b.failures:
			err = b.handle(why)
		case <-ctx.Done():
			b.drain()
			b.warnOfLoss(ctx)
			err = context.Cause(ctx)
		}
	}
	return err
}

// connect returns the rules of the node's chain, if the file may go on there.
func (b *Batcher) connect(ctx context.Context) (*chain.Rules, error) {
	rules, err := b.sender.Rules(ctx)
	if err == nil {
		err = b.loaded.CheckChain(rules)
	}
	if err == nil {
		err = b.loaded.checkContinue(ctx, b.sender)
	}
	return rules, err
}

// advance seals a batch if it is time, and sends the batches that are not on their way.
func (b *Batcher) advance(ctx context.Context) error {
	if b.rules == nil || b.preparing != nil {
		return nil
	}
	b.checkWhileIdle(ctx)
	if (b.due || b.input == nil) && len(b.flights)+len(b.File.Unsent(len(b.flights))) < maxInFlight && (!b.signer.hasRefused() || len(b.flights) == 0) {
		b.due = false
		sealed, err := b.File.Seal()
		if err != nil {
			return err
		}
		if sealed {
			b.sealed = time.Now()
		}
	}
	unsent := b.File.Unsent(len(b.flights))
	if len(unsent) == 0 && (b.Prepare == nil || b.File.Snapshot().Receipt == nil) {
		return nil
	}
	if err := b.File.sync(); err != nil {
		return err
	}
	if prepare := b.Prepare; prepare != nil {
		b.preparing = b.retry(ctx, func() (bool, error) {
			err := b.signer.do(ctx, func() error {
				if err := b.RenewSeries(ctx); err != nil {
					return err
				}
				return prepare(ctx)
			})
			if b.noteRevoked(err) {
				return false, nil
			}
			return true, err
		})
		return nil
	}
	for _, batch := range unsent {
		b.flights = append(b.flights, b.retry(ctx, func() (*chain.Receipt, error) { return b.record(ctx, batch.String()) }))
	}
	return nil
}

// record returns neither a receipt nor an error if EndsRecording holds. So the earlier batches get
// their receipts before the log ends.
func (b *Batcher) record(ctx context.Context, batch string) (r *chain.Receipt, err error) {
	err = b.signer.do(ctx, func() (err error) {
		if r, err = b.sender.RecordOnce(ctx, batch); err != nil {
			return err
		}
		return b.restoreEarlier(ctx)
	})
	if b.noteRevoked(err) {
		return nil, nil
	}
	return r, err
}

// EndsRecording reports whether an error means that no later batch can be recorded, because the key is revoked or the
// ledger has ended.
func EndsRecording(err error) bool {
	return errors.Is(err, client.ErrRevoked) || client.CodeOf(err) == client.CodeLedgerEnded
}

func (b *Batcher) noteRevoked(err error) bool {
	revoked := EndsRecording(err)
	if revoked {
		b.revoked.Store(&err)
	}
	return revoked
}

func (b *Batcher) endPreparing(prepared bool) error {
	b.Prepare, b.preparing, b.reported, b.moved = nil, nil, time.Time{}, time.Now()
	if !prepared {
		return *b.revoked.Load()
	}
	return nil
}

// land takes the result of the oldest flight.
func (b *Batcher) land(r *chain.Receipt) error {
	if r == nil {
		return *b.revoked.Load()
	}
	b.loss.checked = time.Now()
	b.warnOfDoubt()
	return b.File.addReceipt(r)
}

// retry calls try in a goroutine until it succeeds, and reports each failure to the batcher.
func (b *Batcher) retry[T any](ctx context.Context, try func() (T, error)) chan T {
	result := make(chan T, 1)
	b.running.Go(func() {
		for ctx.Err() == nil {
			v, err := try()
			if err == nil {
				result <- v
				return
			}
			select {
			case b.failures <- err:
			case <-ctx.Done():
			}
			waits.Sleep(ctx, Pause)
		}
	})
	return result
}

// handle returns a failure of the node if it ends the call. None does while lines come, because
// their program would stop too, and none with Follow.
func (b *Batcher) handle(why error) error {
	if errors.Is(why, context.Canceled) {
		return nil // run ends by its context
	}
	if errors.Is(why, safefile.ErrExists) || b.input == nil && !b.Follow && (!client.MayPass(why) || time.Since(b.endedAt) > Patience) {
		return why
	}
	b.moved = time.Now() // The failure explains the wait, so checkStall must not use up the next report with a guess.
	b.report(why)
	return nil
}

func (b *Batcher) report(why error) {
	if time.Since(b.reported) > time.Minute {
		b.reported = time.Now()
		b.Delay(why)
	}
}

// checkStall reports a batch that the node has taken, but that the chain does not decide.
func (b *Batcher) checkStall() {
	if len(b.flights) == 0 && b.preparing == nil || b.signer.hasRefused() {
		b.moved = time.Now()
	} else if waited := time.Since(b.moved); waited > max(Patience, 3*maxInFlight*b.rules.Params.BlockInterval()) {
		b.report(fmt.Errorf("no batch has received its receipt for %s: check that the network produces blocks, and that the fee is high enough", waited.Round(time.Second)))
	}
}

func (b *Batcher) endInput() {
	if b.input, b.endedAt = nil, time.Now(); !b.Follow {
		close(b.signer.hurry)
	}
}

// warnOfLongerLine names a line that was recorded again. It had no end, but nothing says who has added to it.
func (b *Batcher) warnOfLongerLine() {
	b.File.mu.Lock()
	line := b.File.longer
	b.File.longer = 0
	b.File.mu.Unlock()
	if line > 0 {
		b.Warn(fmt.Errorf("line %d of %s has become longer and is recorded again, so the log is valid only with a warning: unless its program stopped in the middle of that line, find out who changed it", line, b.File.Path))
	}
}

func (b *Batcher) everySecond() error {
	b.warnOfLongerLine()
	if b.checkStall(); b.Tick != nil {
		b.Tick()
	}
	return b.sync()
}

func (b *Batcher) sync() error {
	now := b.File.Snapshot()
	if now.Items+now.New == b.synced {
		return b.File.Flush() // a receipt, which can be fetched again
	}
	b.synced = now.Items + now.New
	b.Progress(now.Items)
	return b.File.sync()
}

// drain takes the last lines of a program that has got the same signal.
func (b *Batcher) drain() {
	if b.input != nil {
		select {
		case <-b.input:
		case <-time.After(Pause):
		}
	}
}
