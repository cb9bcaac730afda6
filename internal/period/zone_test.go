package period

import (
	"strings"
	"testing"
	"time"
	_ "time/tzdata"
)

// zones change at midnight, shortly after it, by half an hour, by two hours and by a whole day.
var zones = strings.Fields(`America/Santiago America/Havana America/Asuncion America/Sao_Paulo America/St_Johns America/Goose_Bay America/New_York
	America/Nuuk America/Scoresbysund America/Caracas Atlantic/Azores Europe/Berlin Europe/Dublin Europe/Moscow Africa/Cairo
	Africa/Casablanca Africa/Monrovia Asia/Beirut Asia/Tehran Asia/Amman Asia/Gaza Asia/Pyongyang Asia/Kathmandu Australia/Lord_Howe
	Pacific/Apia Pacific/Chatham Pacific/Kiritimati Pacific/Kwajalein Antarctica/Troll`)

// transitions returns all changes of a zone's offset from 1900 to 2045.
func transitions(zone *time.Location) (found []time.Time) {
	offset := func(t time.Time) int {
		_, seconds := t.Zone()
		return seconds
	}
	for at := time.Date(1900, 1, 1, 0, 0, 0, 0, time.UTC).In(zone); at.Year() < 2045; at = at.Add(24 * time.Hour) {
		change := at
		if offset(at) == offset(at.Add(24*time.Hour)) {
			continue
		}
		for _, step := range []time.Duration{time.Hour, time.Minute, time.Second} {
			for offset(change.Add(step)) == offset(at) {
				change = change.Add(step)
			}
		}
		found = append(found, change.Add(time.Second))
	}
	return found
}

func TestAPeriodHasEveryInstantWithItsLocalTime(t *testing.T) {
	layouts := []string{"2006", "2006-01", time.DateOnly, "2006-01-02 15:04", time.DateTime, "2006-01-02 15:04:05.000"}
	distances := []time.Duration{0, time.Minute, 30 * time.Minute, 59 * time.Minute, time.Hour, 2 * time.Hour, 23 * time.Hour}
	for _, name := range zones {
		zone, err := time.LoadLocation(name)
		if err != nil {
			t.Fatal(err)
		}
		changes := transitions(zone)
		if len(changes) == 0 {
			t.Errorf("%s has no transitions", name)
		}
		for _, change := range changes {
			for _, distance := range distances {
				for _, at := range []time.Time{change.Add(distance), change.Add(-distance - time.Millisecond)} {
					for _, layout := range layouts {
						text := at.Format(layout)
						p, err := Parse(text, zone)
						hasInstant := !at.Before(p.Start) && at.Before(p.End)
						isTight := p.Start.Format(layout) == text && p.End.Add(-time.Millisecond).Format(layout) == text
						if err != nil || !hasInstant || !isTight {
							t.Fatalf("%s in %s, as at %s: got %v, %v", text, name, at, p, err)
						}
					}
				}
			}
		}
	}
}

func TestASkippedTimeIsAnEmptyPeriodAtTheChange(t *testing.T) {
	for _, c := range []struct{ zone, text, change string }{
		{"Europe/Berlin", "2027-03-28 02:30", "2027-03-28T01:00:00Z"},
		{"Pacific/Apia", "2011-12-30", "2011-12-30T10:00:00Z"},
	} {
		zone, _ := time.LoadLocation(c.zone)
		p, err := Parse(c.text, zone)
		if err != nil || !p.Start.Equal(p.End) || p.Start.UTC().Format(time.RFC3339) != c.change {
			t.Errorf("%s in %s: got %v, %v", c.text, c.zone, p, err)
		}
	}
}
