package logname

import (
	"testing"
	"time"
)

func TestNamesSayTheirDay(t *testing.T) {
	noon := time.Date(2027, time.March, 14, 12, 0, 0, 0, time.UTC)
	for _, path := range []string{"a-2027-03-14_093000.log", "a-14.03.2027.log.gz", "a-20270314", "u_ex270314.log", "2027/03/14/a.log", "20270314/a.log"} {
		n := Parse(path)
		if !n.IsDatedOn(noon) || n.IsDatedOn(noon.AddDate(0, 0, 1)) || n.IsDatedAhead(noon) || !n.IsDatedAhead(noon.AddDate(0, 0, -2)) {
			t.Errorf("%s says %d", path, n.days())
		}
		if !n.IsDatedAfter(Parse("b-2027-03-13.log")) || n.IsDatedAfter(Parse("b-2027-03-14.log")) || n.IsDatedAfter(Parse("b.log")) {
			t.Errorf("%s is out of order", path)
		}
	}
	for _, path := range []string{"a.log", "a-Mon.log", "a-2027-03.log", "a-10-11-12.log"} {
		if days := Parse(path).days(); days != nil {
			t.Errorf("%s says %d", path, days)
		}
	}
	if n, begins := Parse("a-20270315"), noon.Add(-2*time.Hour); n.IsDatedAhead(begins) || !n.IsDatedAhead(begins.Add(-time.Second)) {
		t.Error("want a day to be ahead only until it has begun at UTC+14")
	}
	if !Parse("a.1805025600000").IsDatedOn(time.Unix(1805025600, 0)) {
		t.Error("milliseconds since 1970 do not say their day")
	}
	if evening := noon.Add(11 * time.Hour).In(time.FixedZone("", 7200)); !Parse("a-20270314").IsDatedOn(evening) || !Parse("a-20270315").IsDatedOn(evening) {
		t.Error("want both the local day and that of UTC")
	}
}
