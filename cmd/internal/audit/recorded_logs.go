package audit

import (
	"context"
	"fmt"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/internal/records/loglink"
)

const (
	recordsPerPage = 100
	// maxRecentBatches limits the memory for a busy log, which has millions of batches in a year.
	maxRecentBatches = 1 << 12
)

// recordedLog is a log as a node knows it.
type recordedLog struct {
	key   chain.Address
	first chain.Hash // of its first batch

	start   *start // nil if it has none, or until startOf has asked
	isAsked bool   // about its start

	// These describe its batches in the period, and are zero if it has none.
	since, until position
	id           chain.Hash // of the first one's transaction
	latest       chain.Hash // of the last one
	hasBranch    bool       // one of them has the same predecessor as another batch
}

// recordedLogs reads from a node which logs a key has recorded. A batch names only the batch before
// it, so finding its log may mean going back to that log's beginning.
type recordedLogs struct {
	node *client.Client
	key  chain.Address

	known  map[chain.Hash]*recordedLog // by the first batch, and by some others
	recent map[chain.Hash]*recordedLog // by the batches that were listed last
}

func newRecordedLogs(node *client.Client, key chain.Address) *recordedLogs {
	return &recordedLogs{node: node, key: key, known: map[chain.Hash]*recordedLog{}, recent: map[chain.Hash]*recordedLog{}}
}

func positionOfEntry(r client.RecordEntry) position {
	return position{r.Height, uint64(r.Index), time.UnixMilli(int64(r.Timestamp)).UTC()}
}

// counts reports whether a record is in the chain for good, and is not a thief's.
func counts(r client.RecordEntry) bool { return r.Settled && r.Standing.Status != record.Stolen }

// withFirst returns the log that begins with a batch.
func (k *recordedLogs) withFirst(first chain.Hash) *recordedLog {
	if k.known[first] == nil {
		k.known[first] = &recordedLog{key: k.key, first: first}
	}
	return k.known[first]
}

// during returns the logs that have a batch in a period, in the order of the chain. behind is why the
// node may lack the latest ones, or "".
func (k *recordedLogs) during(ctx context.Context, p Period) (logs []*recordedLog, behind string, _ error) {
	query := client.RecordQuery{All: true, From: k.key, Since: p.Since, Until: p.Until, Limit: recordsPerPage, Truncate: true}
	for page, err := range k.node.RecordPages(ctx, query) {
		if err != nil {
			return nil, "", err
		}
		behind = page.Lag()
		for _, r := range page.Records {
			l, err := k.add(ctx, r)
			if err != nil {
				return nil, "", err
			}
			if l != nil && l.id == r.ID {
				logs = append(logs, l)
			}
		}
		if len(k.recent) > maxRecentBatches {
			clear(k.recent)
			for _, l := range logs {
				k.recent[l.latest] = l
			}
		}
	}
	return logs, behind, nil
}

// add takes note of the next record of the period. It returns the log of a batch, and otherwise nil.
func (k *recordedLogs) add(ctx context.Context, r client.RecordEntry) (*recordedLog, error) {
	if r.Subject != "" || !counts(r) {
		return nil, nil
	}
	b, _ := record.ParseBatch(r.Text) // zero for any other record
	if b.Lines == 0 {
		return nil, nil
	}
	hash := loglink.HashOf(r.Text)
	l, err := k.logOf(ctx, hash, map[chain.Hash]chain.Hash{hash: b.Previous})
	if err != nil {
		return nil, err
	}
	if l.since == (position{}) {
		l.since = positionOfEntry(r)
		l.id = r.ID
	}
	mayBranch := b.Previous != (chain.Hash{}) && b.Previous != l.latest
	if mayBranch && !l.hasBranch {
		other, err := k.find(ctx, b.Previous, func(data string) bool {
			sibling, _ := record.ParseBatch(data)
			return sibling.Previous == b.Previous && data != r.Text
		})
		if err != nil {
			return nil, err
		}
		l.hasBranch = other != nil
	}
	l.until = positionOfEntry(r)
	l.latest = hash
	k.recent[hash] = l
	return l, nil
}

// logOf returns the log of a batch. previous has the predecessors of some batches, and may be nil. If the
// node lacks a batch on the way, the log begins with that one.
func (k *recordedLogs) logOf(ctx context.Context, batch chain.Hash, previous map[chain.Hash]chain.Hash) (_ *recordedLog, err error) {
	for {
		if l := k.known[batch]; l != nil {
			return l, nil
		}
		if l := k.recent[batch]; l != nil {
			return l, nil
		}
		if _, ok := previous[batch]; !ok {
			previous, err = k.batchesUpTo(ctx, batch)
			if err != nil {
				return nil, err
			}
		}
		if previous[batch] == (chain.Hash{}) {
			return k.withFirst(batch), nil
		}
		batch = previous[batch]
	}
}

// batchesUpTo returns the predecessor of a batch, and those of the batches on the page of records before it.
func (k *recordedLogs) batchesUpTo(ctx context.Context, batch chain.Hash) (map[chain.Hash]chain.Hash, error) {
	found, err := k.find(ctx, batch, func(data string) bool { return loglink.HashOf(data) == batch })
	if found == nil {
		return nil, err
	}
	after := fmt.Sprintf("%d:%d", found.Height, found.Index)
	page, err := k.node.FindRecords(ctx, client.RecordQuery{All: true, From: k.key, NewestFirst: true, After: after, Limit: recordsPerPage, Truncate: true})
	if err != nil {
		return nil, err
	}
	previous := map[chain.Hash]chain.Hash{}
	for _, r := range append(page.Records, client.RecordEntry{Text: found.Data}) {
		if b, err := record.ParseBatch(r.Text); err == nil {
			previous[loglink.HashOf(r.Text)] = b.Previous
		}
	}
	return previous, nil
}

// find returns the key's first record that has or mentions a hash and fits, or nil.
func (k *recordedLogs) find(ctx context.Context, hash chain.Hash, fits func(data string) bool) (*client.Record, error) {
	for m, err := range k.node.MentionsFrom(ctx, hash, k.key) {
		if err != nil {
			return nil, err
		}
		if fits(m.Data) {
			return &m, nil
		}
	}
	return nil, nil
}

// startOf returns the start of a log, or nil if it has none.
func (k *recordedLogs) startOf(ctx context.Context, l *recordedLog) (*start, error) {
	if l.start != nil || l.isAsked {
		return l.start, nil
	}
	found, err := k.find(ctx, l.first, func(data string) bool {
		begun, ok := loglink.ParseStart(data)
		return ok && begun.First == l.first
	})
	l.isAsked = err == nil
	if found != nil {
		l.start = &start{link: link{position: position{found.Height, uint64(found.Index), time.UnixMilli(int64(found.Timestamp)).UTC()}}}
		l.start.Start, _ = loglink.ParseStart(found.Data)
	}
	return l.start, err
}

// kinship is what the starts say about two logs of one key.
type kinship int

const (
	unrelated   kinship = iota
	mayBeLinked         // a restart between them names no predecessor
	linked
)

// kinshipOf follows the starts of two logs back until they meet. They meet before both logs if the series
// has branched, as it does when the recorder is restored from a backup.
func (k *recordedLogs) kinshipOf(ctx context.Context, a, b *recordedLog) (kinship, error) {
	hasPassed := false // the earlier of the two logs
	for a != b {
		for _, l := range []*recordedLog{a, b} {
			if _, err := k.startOf(ctx, l); err != nil {
				return unrelated, err
			}
		}
		earlier, later := a, b
		if b.begin().before(a.begin()) {
			earlier, later = b, a
		}
		hasSameName := earlier.start != nil && later.start != nil && earlier.start.Name == later.start.Name
		switch {
		case later.start == nil || later.start.Reason == loglink.First:
			return unrelated, nil
		case later.start.Previous != chain.Hash{}:
		case hasSameName && !hasPassed:
			return mayBeLinked, nil
		default:
			return unrelated, nil
		}
		before, err := k.logOf(ctx, later.start.Previous, nil)
		if err == nil {
			_, err = k.startOf(ctx, before)
		}
		if err != nil {
			return unrelated, err
		}
		passes := before != earlier && !earlier.begin().before(before.begin())
		leadsBack := before == earlier || before.begin().before(later.begin())
		if !leadsBack || passes && !hasSameName {
			return unrelated, nil
		}
		hasPassed = hasPassed || passes
		k.known[later.start.Previous] = before
		a, b = earlier, before
	}
	return linked, nil
}

// begin returns the place of the log's start, or zero.
func (l *recordedLog) begin() (at position) {
	if l.start != nil {
		at = l.start.position
	}
	return at
}
