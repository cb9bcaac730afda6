package follower

import (
	"io/fs"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
	"time"
)

func TestPartsOfADatedLogGetTheirOrder(t *testing.T) {
	for name, row := range map[string]struct {
		files   string // the oldest first, with @ for a name with a date
		minutes []int  // at which they were last modified
	}{
		"Log4j":                     {"@.log.1 @.log.2 @.log.10 @.log", []int{1, 2, 3, 4}},
		"Log4j, before .log":        {"@-1.log @-2.log @.log", []int{1, 2, 3}},
		"Log4j, without .log":       {"@.1 @.2 @", []int{1, 2, 3}},
		"Log4j, over two days":      {"@-1.log @.log web-2027-03-15-1.log web-2027-03-15.log", []int{1, 2, 3, 4}},
		"Log4j, compressed later":   {"@.log.1.gz @.log.2.gz @.log", []int{1, 3, 2}},
		"Log4j, with a single one":  {"@-1.log.gz @.log", []int{2, 1}},
		"lumberjack":                {"@-2027-03-14T09-00-00.000.log @-2027-03-15T08-00-00.000.log @.log", []int{1, 2, 2}},
		"winston":                   {"@.log @.log.1 @.log.2", []int{1, 2, 3}},
		"winston, compressed":       {"@.log.gz @.log.1.gz @.log.2", []int{1, 3, 2}},
		"Serilog, compressed later": {"@.log.gz @_001.log", []int{2, 1}},
		"logrotate":                 {"@.log.2.gz @.log.1.gz @.log", []int{1, 3, 2}},
	} {
		want := strings.Fields(strings.ReplaceAll(row.files, "@", "web-2027-03-14"))
		var files []listed
		for i, path := range want {
			info, err := fs.Stat(fstest.MapFS{path: {ModTime: time.Date(2027, time.March, 15, 12, row.minutes[i], 0, 0, time.UTC)}}, path)
			if err != nil {
				t.Fatal(err)
			}
			files = append(files, listed{info, path})
		}
		slices.Reverse(files)
		sortMatches(files, "")
		var got []string
		for _, f := range files {
			got = append(got, f.path)
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s: want %v, got %v", name, want, got)
		}
	}
}
