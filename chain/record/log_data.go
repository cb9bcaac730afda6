package record

import "github.com/lp2pnode/lp2pnode/internal/loglink"

// IsLogData reports whether the data of a transaction is a batch of a log, or the start or the end
// of a log. It is false for an archive, and for the record that gives a log its name.
func IsLogData(data string) bool {
	if batch, err := ParseBatch(data); err == nil {
		return batch.Lines > 0
	}
	_, isStart := loglink.ParseStart(data)
	_, isEnd := loglink.ParseEnd(data)
	return isStart || isEnd
}
