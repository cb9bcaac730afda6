package job

import (
	"context"
	"os"
	"sync"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/api/client/internal/logchain"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/internal/records/receiptfile"
	"github.com/lp2pnode/lp2pnode/internal/records/walk"
)

// batchSender makes an archive.Sender of a Sender. It sends the name with each archive and with the
// first batch of each log, so a receipt file that has a receipt has its name too.
type batchSender struct {
	Sender
	node    *client.Client
	subject string // or ""
	last    bool   // an archive has to be the last one with the name

	naming  sync.Mutex    // keeps the names in the order of the logs; guards the next field
	owed    record.Batch  // the first batch of a continued log that may lack the name, or zero
	checked chan struct{} // gets a value when a log may go on; has room for one
}

func (s *batchSender) RecordOnce(ctx context.Context, data string) (*chain.Receipt, error) {
	txs := []chain.Transaction{{Data: data}}
	if err := s.nameContinued(ctx); err != nil {
		return nil, err
	}
	if b, isFirst := (record.Record{Subject: s.subject, Text: data}).NamedBatch(); isFirst {
		name, err := s.missingName(ctx, b)
		if err != nil {
			return nil, err
		}
		txs = append(txs, name...)
	}
	return s.send(ctx, txs)
}

// send returns the receipt of the first transaction once all are recorded.
func (s *batchSender) send(ctx context.Context, txs []chain.Transaction) (*chain.Receipt, error) {
	all, err := s.Send(ctx, client.SendOptions{Once: true, Receipt: true}, txs...)
	if len(all) == 0 {
		return nil, err
	}
	for _, sent := range all {
		if sent.Err != nil {
			return nil, sent.Err
		}
	}
	return all[0].Receipt, nil
}

// missingName returns the record that names a batch, unless the chain has it.
func (s *batchSender) missingName(ctx context.Context, b record.Batch) ([]chain.Transaction, error) {
	account, err := s.node.Account(ctx, s.Address())
	if err != nil {
		return nil, err
	}
	lacks, err := issuer{s.Address(), account.Organisation}.lacksName(ctx, s.node, b, s.subject, s.last)
	if err != nil || !lacks {
		return nil, err
	}
	data, err := record.Record{Subject: s.subject, Text: b.String()}.Encode()
	return []chain.Transaction{{Data: data}}, err
}

// nameContinued names a log that was begun without the name.
func (s *batchSender) nameContinued(ctx context.Context) error {
	s.naming.Lock()
	defer s.naming.Unlock()
	if s.owed.Lines == 0 {
		return nil
	}
	name, err := s.missingName(ctx, s.owed)
	if len(name) > 0 && err == nil {
		_, err = s.send(ctx, name)
	}
	if err == nil {
		s.owed = record.Batch{}
	}
	return err
}

// The pause between two tries to name a continued log doubles from the first to the second, because
// each try may ask a person or an HSM for a signature.
const (
	checkTime    = 10 * time.Second
	maxCheckTime = 15 * time.Minute
)

// CheckLog notes that a log is continued, which may lack its name.
func (s *batchSender) CheckLog(ctx context.Context, receiptFile string, _ []record.Batch) error {
	if s.subject != "" {
		first, err := firstBatch(ctx, receiptFile)
		if err != nil {
			return err
		}
		// A batch that a recovery has given up gets its name when it is recorded again, after the earlier logs.
		if height, err := logchain.Height(ctx, s.node, s.Address(), first); err == nil && height == 0 {
			first = record.Batch{}
		}
		s.naming.Lock()
		s.owed = first
		s.naming.Unlock()
	}
	select {
	case s.checked <- struct{}{}:
	default:
	}
	return nil
}

// nameWhileIdle names each continued log at once, because its next batch may be far off. It works
// until the returned function is called.
func (s *batchSender) nameWhileIdle(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(client.KeepTrying(ctx, 0, nil))
	var running sync.WaitGroup
	running.Go(func() {
		pause := checkTime
		for again := (<-chan time.Time)(nil); ; {
			select {
			case <-s.checked:
			case <-again:
			case <-ctx.Done():
				return
			}
			switch err := s.nameContinued(ctx); { // the next batch reports an error
			case err == nil:
				pause = checkTime
			case client.MayPass(err):
				again = time.After(checkTime)
			default:
				again = time.After(pause)
				pause = min(2*pause, maxCheckTime)
			}
		}
	})
	return func() { cancel(); running.Wait() }
}

// firstBatch returns the first batch of a receipt file, or zero if that has none.
func firstBatch(ctx context.Context, receiptFile string) (none record.Batch, _ error) {
	f, err := os.Open(receiptFile)
	if err != nil {
		return none, err
	}
	defer f.Close()
	return receiptfile.FirstBatch(walk.UntilDone(ctx, f))
}
