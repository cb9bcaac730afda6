package period

import (
	"sort"
	"time"
)

// reach is more than any offset from UTC, and less than half of the time between two changes of an offset.
const reach = 24 * time.Hour

// firstFrom returns the first instant at which the clocks of a zone show a reading or a later one.
func firstFrom(reading time.Time, zone *time.Location) time.Time {
	byOld, byNew, change := instantsOf(reading, zone)
	switch {
	case byOld.Before(change):
		return byOld
	case byNew.After(change):
		return byNew
	}
	return change
}

// endBefore returns the instant from which the clocks of a zone never again show less than a reading.
func endBefore(reading time.Time, zone *time.Location) time.Time {
	byOld, byNew, change := instantsOf(reading, zone)
	switch {
	case byNew.After(change):
		return byNew
	case byOld.Before(change):
		return byOld
	}
	return change
}

// instantsOf returns what a reading means by the offsets before and after a nearby change, and the instant
// of that change. Without a change, the first two are equal. It does not use Time.ZoneBounds, whose
// bounds are not exact in the years that a zone describes by a rule.
func instantsOf(reading time.Time, zone *time.Location) (byOld, byNew, change time.Time) {
	from := reading.Truncate(time.Second).Add(-reach)
	after := func(seconds int) time.Time { return from.Add(time.Duration(seconds) * time.Second).In(zone) }
	offsetAfter := func(seconds int) time.Duration {
		_, offset := after(seconds).Zone()
		return time.Duration(offset) * time.Second
	}
	const span = int(2 * reach / time.Second)
	old := offsetAfter(0)
	change = after(sort.Search(span, func(seconds int) bool { return offsetAfter(seconds) != old }))
	return reading.Add(-old).In(zone), reading.Add(-offsetAfter(span)).In(zone), change
}
