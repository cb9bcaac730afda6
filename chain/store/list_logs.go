package store

import (
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/internal/records/logdata"
)

// The log rows repeat the entries of the list rows that are about logs, so that an audit reads no other
// records. Batches and links have separate rows, because an audit needs the links of all times.
//
// They have the form of list rows, at heights that no chain reaches. That is part of the stored format:
// existing stores have these rows, and the last release reads them after a rollback.

// logsListedKey is to the log rows what listedKey is to the list. They need a key of their own, because
// a store from a release without log rows has a complete list, but lacks some or all of these rows.
var logsListedKey = []byte{listRow, 'a', 0, 0, 0, 0, 0, 0, 0}

// logsListedPrefix precedes the hash in the value of logsListedKey, which is therefore stored as the
// subject of the only entry of a list row.
var logsListedPrefix = []byte{0, 0, 0, 0, 0, 0, 0, 0, hashSize}

// logHeightMask removes the kind from the height in the key of a log row.
const logHeightMask = 1<<56 - 1

func logKey(kind logdata.Kind, height uint64) []byte {
	return numberKey(listRow, uint64(kind[0])<<56|height)
}

// logEntries collects the entries of a block's log rows.
type logEntries struct{ batches, links []byte }

// add takes the same arguments as appendListEntry.
func (l *logEntries) add(t *chain.Transaction, r record.Record, organisation string, index int) {
	text := t.Data
	if r.Subject != "" {
		text = r.Text
	}
	switch logdata.KindOf(r.Subject, text, r.Withdrawn) {
	case logdata.Batches:
		l.batches = appendListEntry(l.batches, t, r, organisation, index)
	case logdata.Links:
		l.links = appendListEntry(l.links, t, r, organisation, index)
	}
}

// appendRows appends the log rows of a block, if it has any.
func (l *logEntries) appendRows(rows []row, b *chain.Block) []row {
	if len(l.batches) > 0 {
		rows = append(rows, row{logKey(logdata.Batches, b.Height), newListRow(b, l.batches).value})
	}
	if len(l.links) > 0 {
		rows = append(rows, row{logKey(logdata.Links, b.Height), newListRow(b, l.links).value})
	}
	return rows
}

// removeLogsAbove is removeAbove for the log rows. Its first batch already lowers the mark to height, so
// a crash leaves stale rows only above the mark, where the next call removes them before it adds any.
func (u *listUpdate) removeLogsAbove(height uint64) error {
	for _, kind := range []logdata.Kind{logdata.Batches, logdata.Links} {
		for r, err := range u.disk.rows(logKey(kind, height+1), []byte{listRow, kind[0] + 1}, false) {
			if err != nil {
				return err
			}
			u.remove(r.key)
			if err := u.flush(height, u.batchBytes); err != nil {
				return err
			}
		}
	}
	return nil
}
