// Package logdata recognises the transactions that the recorder of a log sends.
package logdata

import (
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/internal/records/loglink"
)

// Match reports whether the data of a transaction is a batch of a log, or the start or the end
// of a log. It is false for an archive, and for the record that gives a log its name.
func Match(data string) bool {
	if batch, err := record.ParseBatch(data); err == nil {
		return batch.Lines > 0
	}
	_, isStart := loglink.ParseStart(data)
	_, isEnd := loglink.ParseEnd(data)
	return isStart || isEnd
}
