// Package logdata recognises the transactions that the recorder of a log sends.
package logdata

import (
	"strings"

	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/internal/records/loglink"
)

// Match reports whether the data of a transaction is a batch of a log, or the start or the end
// of a log. It is false for an archive, and for the record that gives a log its name.
func Match(data string) bool {
	if isBatch(data) {
		return true
	}
	_, isStart := loglink.ParseStart(data)
	_, isEnd := loglink.ParseEnd(data)
	return isStart || isEnd
}

// Kind is a part of the records of logs. Its values are those of the parameter logs of GET /v1/records.
type Kind string

// The kinds of records. A log has few links, however many batches it has.
const (
	Batches Kind = "batches"
	Links   Kind = "links" // starts, ends and names
)

// KindOf returns the kind of a record, or "" if it is not about a log. text is the data of a record
// without a subject. KindOf is fast for other records, because a node calls it for each transaction.
func KindOf(subject, text string, isWithdrawal bool) Kind {
	switch {
	case subject == "" && isBatch(text):
		return Batches
	case subject == "" && Match(text):
		return Links
	case subject != "" && !isWithdrawal && strings.HasPrefix(text, firstBatchPrefix) && isBatch(text):
		return Links
	}
	return ""
}

// A batch is canonical JSON, so it begins with one of these.
const (
	firstBatchPrefix = `{"lines":`
	laterBatchPrefix = `{"after":`
)

func isBatch(text string) bool {
	if !strings.HasPrefix(text, firstBatchPrefix) && !strings.HasPrefix(text, laterBatchPrefix) {
		return false
	}
	batch, err := record.ParseBatch(text)
	return err == nil && batch.Lines > 0
}
