package logname

import (
	"slices"
	"strconv"
	"time"
)

// days returns the days that a name may say, as numbers such as 20270301. A name that has only a month or a week says none.
func (n Name) days() (days []int64) {
	if date := digits.FindString(shortDate.FindString(n.base)); !n.Dated && date != "" {
		day, _ := strconv.ParseInt("20"+date[:6], 10, 64) // These are eight digits.
		return []int64{day}
	}
	const firstEpoch = 1_500_000_000
	for i, key := range n.keys {
		switch {
		case !n.Dated || len(key) == 0:
		case key[0] >= firstEpoch && i == len(readings)-1:
			seconds, _ := strconv.ParseInt(strconv.FormatInt(key[0], 10)[:10], 10, 64) // It may have fractions.
			days = append(days, dayOf(time.Unix(seconds, 0)))
		case key[0] > 19_000_000 && key[0] < 21_000_000: // a directory such as 20270301
			days = append(days, key[0])
		case len(key) >= 3 && key[0] >= 1900:
			days = append(days, key[0]*10_000+key[1]*100+key[2])
		}
	}
	return days
}

func dayOf(t time.Time) int64 { return int64(t.Year()*10_000 + int(t.Month())*100 + t.Day()) }

// IsDatedOn reports whether the name says the day of t in some reading. Programs use the local time or UTC.
func (n Name) IsDatedOn(t time.Time) bool {
	days := n.days()
	return slices.Contains(days, dayOf(t)) || slices.Contains(days, dayOf(t.UTC()))
}

// easternmost is the time zone in which a day begins first.
var easternmost = time.FixedZone("UTC+14", 14*60*60)

// IsDatedAhead reports whether the name says a later day than that of t in every reading, and in every time zone that its
// program may have.
func (n Name) IsDatedAhead(t time.Time) bool {
	days := n.days()
	return len(days) > 0 && slices.Min(days) > dayOf(t.In(easternmost))
}

// IsDatedAfter reports whether the name may say a later day than another one, whatever else differs between them.
func (n Name) IsDatedAfter(other Name) bool {
	days, others := n.days(), other.days()
	return len(days) > 0 && len(others) > 0 && !slices.Equal(days, others) && slices.Max(days) > slices.Min(others)
}
