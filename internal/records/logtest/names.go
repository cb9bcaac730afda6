package logtest

import (
	"fmt"
	"time"

	"github.com/lp2pnode/lp2pnode/internal/records/loglink"
)

// Naming is how a real program names its rotated logs.
type Naming struct {
	Layout    string            // for time.Format, or with %d for a counter
	Running   string            // the name of the running log
	Numbering loglink.Numbering // of the counter
	Unordered bool              // the names start again, so an audit may warn
}

// Namings has the names with which both the follower and the audit are tested.
var Namings = []Naming{
	{"app.log-02012006", "app.log", "", false},
	{"app.log.%d", "app.log", loglink.Descending, false},
	{"app-02.log", "app.log", "", true},
	{"app-Mon.log", "app.log", "", true},
	{"app.log.%d", "app.log", loglink.Ascending, false},
	{"app-%d.log", "app.log", loglink.Ascending, false},
	{"app.log-20060102", "app.log", "", false},
	{"app.log-01022006", "app.log", "", false},
	{"app.log-060102", "app.log", "", false},
	{"app.log-020106", "app.log", "", true},
	{"app.log-0102", "app.log", "", true},
	{"app.log.02.01.2006", "app.log", "", false},
	{"app-02-Jan-2006.log", "app.log", "", false},
	{"app-2006-01-02T15-04-05.000.log", "app.log", "", false},
	{"2006-01/app-01-02-2006.log", "app.log", "", false},
	{"2006/01/02/app.log", "app.log", "", false},
	{"2006-01-02.log", "latest.log", "", false},
}

// LastDays are the last days of a month and of a year.
var LastDays = []time.Time{time.Date(2026, 11, 30, 0, 0, 0, 0, time.UTC), time.Date(2026, 12, 31, 0, 0, 0, 0, time.UTC)}

// Name returns the name of a log while another one is running. Log 1 is that of the day first.
func (n Naming) Name(first time.Time, log, running int) string {
	switch {
	case log == running:
		return n.Running
	case n.Numbering == loglink.Descending:
		return fmt.Sprintf(n.Layout, running-log)
	case n.Numbering == loglink.Ascending:
		return fmt.Sprintf(n.Layout, log)
	}
	return first.AddDate(0, 0, log-1).Format(n.Layout)
}
