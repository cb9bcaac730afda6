package logname_test

import (
	"path/filepath"
	"testing"

	"github.com/lp2pnode/lp2pnode/internal/records/logname"
)

func TestAPatternHasAWildcardInPlaceOfTheDate(t *testing.T) {
	for _, c := range []struct {
		file, pattern string
		isDated       bool
	}{
		{"log/postgresql-2027-03-01_000000.log", "log/postgresql-*.log", true},
		{"postgresql-15-2027-03-01.log", "postgresql-15-*.log", true},
		{"localhost_access_log.2027-03-01.txt", "localhost_access_log.*.txt", true},
		{"W3SVC1/u_ex270301.log", "W3SVC1/u_ex*.log", true},
		{"web1-2027-03-01.7.log", "web1-*.log", true},
		{"app-2027-03-01.log.2", "app-*.log*", true},
		{"app-31-01-2027.log", "app-*.log", true},
		{"app-01-Mar-2027.log", "app-*.log", true},
		{"app-2027-03-01-Mon.log", "app-*.log", true},
		{"pg15-Mon.log", "pg15-*.log", true},
		{"2027-03-01/web-01.log", "*/web-01.log", true},
		{"/logs/2027/03/01/app.log", "/logs/*/*/*/app.log", true},
		{"logs/2027-03-01/web/app.log", "logs/*/web/app.log", false},
		{"postgresql-07.log", "postgresql-*.log", false},
		{"app-03-01.log", "app-*.log", false},
		{"worker-1.log", "", false},
		{"/srv/10/app.log", "", false},
		{"a*.log", "", false},
	} {
		pattern, isDated := logname.PatternFor(filepath.FromSlash(c.file))
		if pattern != filepath.FromSlash(c.pattern) || isDated != c.isDated {
			t.Errorf("%s: want %q and %v, got %q and %v", c.file, c.pattern, c.isDated, pattern, isDated)
		}
	}
}
