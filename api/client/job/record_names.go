package job

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"path/filepath"
	"slices"
	"sync"

	"golang.org/x/text/unicode/norm"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain/record"
)

// maxLookups is how many requests for earlier names are on their way at a time.
const maxLookups = 8

// inNFC returns the data of a record as Record makes it: with the name of its file in NFC.
func inNFC(data string) string {
	if file := record.Parse(data).File; file != nil && !norm.NFC.IsNormalString(file.Name) {
		return withName(data, norm.NFC.String(file.Name))
	}
	return data
}

// withName returns the record of a file with another name.
func withName(data, name string) string {
	r := record.Parse(data)
	r.File.Name = name
	renamed, _ := r.Encode() // "" is the data of no record
	return renamed
}

// otherNames returns the forms in which a release may have recorded the name of a file: as the
// disk has it, and as macOS would.
func (it *item) otherNames() []string {
	name := filepath.Base(it.path)
	names := slices.Compact([]string{name, norm.NFD.String(name)})
	return slices.DeleteFunc(names, norm.NFC.IsNormalString)
}

// useEarlierNames gives each file the name under which the key has recorded it, if that is another
// Unicode form of its name. The Sender then reuses that record. Most names have only one form, and
// cost no request.
func (r *recording) useEarlierNames(ctx context.Context, items []*item) error {
	items = slices.DeleteFunc(slices.Clone(items), func(it *item) bool { return len(it.otherNames()) == 0 })
	if !r.once() || len(items) == 0 {
		return nil
	}
	if _, err := r.sender.Rules(ctx); err != nil {
		return err
	}
	var pending map[string]string
	var running sync.WaitGroup
	errs := make([]error, maxLookups+1)
	running.Go(func() { pending, errs[maxLookups] = r.pendingRecords(ctx) })
	for worker := range maxLookups {
		running.Go(func() {
			for i := worker; i < len(items) && errs[worker] == nil; i += maxLookups {
				errs[worker] = r.useRecordedName(ctx, items[i])
			}
		})
	}
	running.Wait()
	for _, it := range items {
		it.data = cmp.Or(pending[it.data], it.data)
	}
	return cmp.Or(errs...)
}

// pendingRecords returns the data of the key's transactions in the pool, by their form in NFC.
func (r *recording) pendingRecords(ctx context.Context) (map[string]string, error) {
	account, err := r.node.Account(ctx, r.sender.Address())
	if err != nil || account.Pending == 0 {
		return nil, err
	}
	pool, err := r.node.Pool(ctx, maxPoolPage, 0)
	if err != nil {
		return nil, err
	}
	found := map[string]string{}
	for _, e := range pool.Transactions {
		if tx := e.Transaction; tx.From == account.Address && tx.To == "" {
			found[inNFC(tx.Data)] = tx.Data
		}
	}
	return found, nil
}

// useRecordedName is useEarlierNames for one file and the chain.
func (r *recording) useRecordedName(ctx context.Context, it *item) error {
	if it.subject != "" {
		return r.useNameOfLastRecord(ctx, it)
	}
	for _, name := range it.otherNames() {
		data := withName(it.data, name)
		records, err := r.node.Records(ctx, sha256.Sum256([]byte(data)), maxRecordsPage)
		if err != nil {
			return err
		}
		if slices.ContainsFunc(records, func(found client.Record) bool { return found.From == r.sender.Address() }) {
			it.data = data
			return nil
		}
	}
	return nil
}

// useNameOfLastRecord looks only at the last record about a subject, because no other is reused.
func (r *recording) useNameOfLastRecord(ctx context.Context, it *item) error {
	page, err := r.node.LastRecord(ctx, it.subject, r.sender.Address(), "")
	if errors.Is(err, client.ErrNoLookup) {
		return nil
	}
	if err != nil || len(page.Records) == 0 {
		return err
	}
	last := page.Records[0]
	if last.File == nil || norm.NFC.IsNormalString(last.File.Name) {
		return nil
	}
	status, err := r.node.Transaction(ctx, last.ID)
	if err == nil && !status.Transaction.IsZero() && inNFC(status.Transaction.Data) == it.data {
		it.data = status.Transaction.Data
	}
	return err
}

// The most entries that a node puts into one answer.
const (
	maxPoolPage    = 1000
	maxRecordsPage = 100
)
