// Package period reads the times that people type. Each stands for a period as long as its last
// unit, so a list "until 2026-03-31" has the whole of that day.
package period

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// Period is the time from Start to before End.
type Period struct{ Start, End time.Time }

var form = regexp.MustCompile(`^(\d{4})(?:-(\d\d?)(?:-(\d\d?)(?:[T ](\d\d?):(\d\d)(?::(\d\d)([.,]\d{1,9})?)?(?: ?(Z|UTC)| ?([-+ ](?:[01]\d|2[0-3]):?[0-5]\d))?)?)?)?$`)

// Parse reads a year, a month, a day or a time: 2026, 2026-03, 2026-03-31, 2026-03-31 14:30, or RFC
// 3339. A text without a zone is in zone. Fractions of a second name a millisecond.
//
// The period includes every instant with such a local time, so it spans both passes of a time that the
// clocks repeat. It is empty if they skip the time.
func Parse(text string, zone *time.Location) (Period, error) {
	wrong := fmt.Errorf("want a date like 2026-03-31 or 2026-03, or a time like 2026-03-31T14:30:00Z; got %.60q", text)
	parts := form.FindStringSubmatch(strings.ToUpper(text))
	if parts == nil {
		return Period{}, wrong
	}
	units, last := [7]int{0, 1, 1}, 0 // from the year to the millisecond
	if parts[7] != "" {
		parts[7] = (parts[7][1:] + "00")[:3]
	}
	for i, digits := range parts[1:8] {
		if digits != "" {
			units[i], _ = strconv.Atoi(digits) // the form has only digits there
			last = i
		}
	}
	if t := date(units); [7]int{t.Year(), int(t.Month()), t.Day(), t.Hour(), t.Minute(), t.Second(), units[6]} != units {
		return Period{}, fmt.Errorf("the calendar has no %.60q: write year, month and day, like 2026-03-31", text)
	}
	if parts[8] != "" {
		zone = time.UTC
	} else if parts[9] != "" {
		zone = offset(parts[9])
	}
	start := date(units)
	units[last]++
	return Period{firstFrom(start, zone), endBefore(date(units), zone)}, nil
}

// date returns a reading of the clock, as a time in UTC.
func date(u [7]int) time.Time {
	return time.Date(u[0], time.Month(u[1]), u[2], u[3], u[4], u[5], u[6]*1e6, time.UTC)
}

// offset reads +HH:MM or -HHMM. A space is the + of a URL in which it was not escaped.
func offset(text string) *time.Location {
	hours, _ := strconv.Atoi(text[1:3])
	minutes, _ := strconv.Atoi(text[len(text)-2:])
	seconds := 60 * (60*hours + minutes)
	if text[0] == '-' {
		seconds = -seconds
	}
	return time.FixedZone("", seconds)
}
