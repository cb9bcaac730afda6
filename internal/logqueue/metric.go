package logqueue

import (
	"bytes"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"
)

// droppedLines belongs to the process, as its standard error does.
var droppedLines atomic.Int64

// Metric returns the counter of the lines that this process has dropped.
func Metric() prometheus.Collector {
	return prometheus.NewCounterFunc(prometheus.CounterOpts{
		Name: "lp2pnode_log_lines_dropped_total",
		Help: "Lines of the log that were dropped, because standard error was not read in time or could not be written.",
	}, func() float64 { return float64(droppedLines.Load()) })
}

// countDropped adds the lines of a text to the metric, and returns their number.
func countDropped(text []byte) int {
	lines := bytes.Count(text, []byte("\n"))
	droppedLines.Add(int64(lines))
	return lines
}
