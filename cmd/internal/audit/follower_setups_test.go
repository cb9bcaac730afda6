package audit_test

import (
	"fmt"
	"io/fs"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/docs"
	"github.com/lp2pnode/lp2pnode/internal/records/logtest"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// The clocks of the programs begin at these times, at which their day is not that of UTC.
var (
	nightInTheEast   = time.Date(2020, time.December, 29, 1, 0, 0, 0, time.FixedZone("east", 13*3600))
	eveningInTheWest = time.Date(2020, time.December, 29, 17, 0, 0, 0, time.FixedZone("west", -8*3600))
)

// The intervals between two rotations. All but the last also move the time of day.
const (
	thriceADay = 7 * time.Hour
	daily      = 25 * time.Hour
	monthly    = 31 * daily
	hourly     = time.Hour
)

// The cases of docs/logs.md that excuse a setup.
const (
	limitOfCounter       = "renames a dated file to a rising counter and does not compress it"
	limitOfUnrelatedName = "the running file's name is unrelated to the dated ones"
	limitOfAudits        = "differ in more than their numbers"
)

// ordinarySetups imitates the programs whose logs users follow by a pattern.
var ordinarySetups = []rotation{
	renamedWithinItsDay("Python with a dated name", shiftAndRename),
	renamedWithinItsDay("logrotate with a dated name", shiftAndCompress),
	renamedWithinItsDay("logrotate with a dated name and delaycompress", shiftAndCompressLater),

	renamedFrom("timberjack", "events.log", "events*.log", func(d *disk) string {
		return d.now().Format("events-2006-01-02T15-04-05.000-size.log")
	}),
	renamedFrom("lumberjack below a pattern", "events.log", "events*.log", func(d *disk) string {
		return d.now().Format("events-2006-01-02T15-04-05.000.log")
	}),
	renamedFrom("Logback with a fixed name", "web.log", "web*.log", func(d *disk) string { return d.nextPart("web-2006-01-02.%d.log") }),

	numberedWithinItsDay("Serilog", "log-20060102.txt", "log-20060102|_%03d.txt", "log-*.txt"),
	numberedWithinItsDay("winston with daily files", "web-2006-01-02.log", "web-2006-01-02.log.%d", "web-*.log*"),
	numberedWithinItsDay("Logback without a fixed name", "web-2006-01-02|.0.log", "web-2006-01-02.%d.log", "web-*.log"),
	numberedWithinItsDay("Beats", "beat-20060102.ndjson", "beat-20060102-%d.ndjson", "beat-*.ndjson"),

	namedByTime("Logback with daily files", "web-2006-01-02.log", "web-*.log", daily),
	namedByTime("IIS with daily files", "u_ex060102.log", "u_ex*.log", daily),
	namedByTime("IIS with hourly files", "u_ex06010215.log", "u_ex*.log", hourly),
	namedByTime("a directory for a month", "2006-01/audit.csv", "*/audit.csv", monthly),
	namedByTime("a directory for a day", "2006-01-02/audit.csv", "*/audit.csv", daily),
	namedByTime("a directory for an hour", "2006/01/02/15/audit.csv", "*/*/*/*/audit.csv", hourly),
	namedByTime("a directory for a run", "2006-01-02.15-04-05/audit.csv", "*/audit.csv", thriceADay),
	namedByTime("a directory for a run within its day", "2006-01-02/15-04-05/audit.csv", "*/*/audit.csv", thriceADay),
	namedByTime("a directory for a run with a prefix", "run-20060102T150405/audit.csv", "run-*/audit.csv", thriceADay),

	limitedInAudits(limitOfCounter, renamedWithinItsDay("Log4j with a dated name", func(d *disk, _ string) {
		d.pack(d.replace(d.nextPart("web-2006-01-02.log.%d")), false)
	})),
	limited(limitOfUnrelatedName, renamedFrom("Logback with an unrelated name", "log_info.log", "log*info*.log", func(d *disk) string {
		return d.nextPart("log-info-2006-01-02.%d.log")
	})),
	limitedInAudits(limitOfAudits, renamedFrom("timberjack by size and time", "events.log", "events*.log", func(d *disk) string {
		return d.now().Format("events-2006-01-02T15-04-05.000-") + []string{"size", "size", "time"}[len(d.files)%3] + ".log"
	})),
	limitedInAudits(limitOfAudits, rotation{name: "winston by size", dated: "web.log", followed: "web*.log", interval: thriceADay, rotate: func(d *disk) {
		d.create(fmt.Sprintf("web%d.log", len(d.files)))
	}}),

	renamedWithinItsDirectory("logrotate in a dated directory", shiftAndCompress),
	renamedWithinItsDirectory("logrotate in a dated directory with delaycompress", shiftAndCompressLater),

	limitedInAudits(limitOfCounter, packedAfterTheNextLine("Log4j with a counter before the extension", func(d *disk) string {
		return d.nextPart("web-2006-01-02-%d.log")
	})),
	packedAfterTheNextLine("lumberjack with a dated name", func(d *disk) string {
		return d.now().Format("web-2006-01-02-2006-01-02T15-04-05.000.log")
	}),
}

// packedAfterTheNextLine is renamedWithinItsDay for a program that compresses each part in the background, so that
// the part may be newer than the running file. The last file of a day stays as it is.
func packedAfterTheNextLine(name string, next func(*disk) string) rotation {
	s := renamedWithinItsDay(name, func(d *disk, _ string) { d.replace(next(d)) })
	s.packsPartsLater = true
	return s
}

func shiftAndRename(d *disk, name string) {
	d.shiftParts(name)
	d.replace(name + ".1")
}

func shiftAndCompress(d *disk, name string) {
	d.shiftParts(name)
	d.pack(d.replace(name+".1"), true)
}

func shiftAndCompressLater(d *disk, name string) {
	for _, f := range d.partsOf(name) {
		d.pack(f, true)
	}
	shiftAndRename(d, name)
}

func limited(limit string, s rotation) rotation {
	s.limit = limit
	return s
}

func limitedInAudits(limit string, s rotation) rotation {
	s.limitsOnlyAudits = true
	return limited(limit, s)
}

// namedByTime is the setup of a program that begins each file under the time of its clock.
func namedByTime(name, layout, pattern string, interval time.Duration) rotation {
	return rotation{name: name, dated: layout, followed: pattern, interval: interval, packsLater: true, rotate: func(d *disk) {
		d.create(d.now().Format(layout))
	}}
}

// numberedWithinItsDay is the setup of a program that goes on under a rising counter when the file of a day is full.
func numberedWithinItsDay(name, first, further, pattern string) rotation {
	s := namedByTime(name, first, pattern, thriceADay)
	s.rotate = func(d *disk) {
		if today := d.named(first); !d.hasHad(today) {
			d.create(today)
			return
		}
		d.create(d.nextPart(further))
	}
	return s
}

// renamedFrom is the setup of a program that writes under a fixed name, and gives each full file a dated one.
func renamedFrom(name, running, pattern string, next func(*disk) string) rotation {
	s := namedByTime(name, running, pattern, thriceADay)
	s.rotate = func(d *disk) { d.replace(next(d)) }
	return s
}

// renamedWithinItsDay is the setup of a program that has a name for each day, under which it rotates full files too.
func renamedWithinItsDay(name string, rotateBySize func(d *disk, name string)) rotation {
	return rotatedBySizeAndDay(name, "web-2006-01-02.log", "web-*.log*", rotateBySize)
}

// renamedWithinItsDirectory is renamedWithinItsDay for a program that has a directory for each day.
func renamedWithinItsDirectory(name string, rotateBySize func(d *disk, name string)) rotation {
	return rotatedBySizeAndDay(name, "2006-01-02/web.log", "*/web.log*", rotateBySize)
}

func rotatedBySizeAndDay(name, layout, pattern string, rotateBySize func(d *disk, name string)) rotation {
	return rotation{name: name, dated: layout, followed: pattern, interval: thriceADay / 2, rotate: func(d *disk) {
		today := d.now().Format(layout)
		if d.present().path != filepath.Join(d.dir, today) {
			d.create(today)
			return
		}
		rotateBySize(d, today)
	}}
}

// hasHad reports whether a file of the log was begun under a name, or was renamed to it.
func (d *disk) hasHad(name string) bool {
	path := filepath.Join(d.dir, name)
	return slices.ContainsFunc(d.files, func(f *logFile) bool { return f.first == path || slices.Contains(f.names, path) })
}

// named returns the name that the program would choose now. What follows a bar in the layout is no part of the time.
func (d *disk) named(layout string) string {
	date, rest, _ := strings.Cut(layout, "|")
	return d.now().Format(date) + rest
}

// nextPart returns the first free name of the day. The layout has a verb for the counter, which begins at 1.
func (d *disk) nextPart(layout string) string {
	for part := 1; ; part++ {
		if name := fmt.Sprintf(d.named(layout), part); !d.hasHad(name) {
			return name
		}
	}
}

// partsOf returns the rotated files that were begun under a name, the oldest first.
func (d *disk) partsOf(name string) []*logFile {
	return slices.DeleteFunc(d.rotated(), func(f *logFile) bool { return f.first != filepath.Join(d.dir, name) })
}

// shiftParts is shift for the files that were begun under a name.
func (d *disk) shiftParts(name string) {
	parts := d.partsOf(name)
	for i, f := range parts {
		d.move(f, fmt.Sprint(name, ".", len(parts)-i+1))
	}
}

// checkWithinLimit judges a setup whose faults the manual excuses. An audit still has to name each file that is not recorded.
func (s *followed) checkWithinLimit() {
	var recorded, missed []string
	for _, path := range logtest.ReceiptFiles(s.receipt()) {
		recorded = append(recorded, strings.Join(logtest.ReadRecorded(path).Lines, "\n")+"\n")
	}
	for _, f := range s.files {
		if f.path != "" && !slices.Contains(recorded, f.text) {
			missed = append(missed, f.path)
		}
	}
	verifySeries(s.t, s.Validator, s.receipt(), s.dir, time.Time{}, missed...)
}

func TestOrdinarySetupsGoThroughRotationsAndAnOutage(t *testing.T) {
	tier.Need(t, tier.Faults)
	script := strings.Fields("rotation quiet stop rotations start quiet rotation lines stop rotations start quiet")
	for i, scheme := range ordinarySetups {
		for j, began := range []time.Time{nightInTheEast, eveningInTheWest} {
			for k, suffix := range []string{"", ".gz"} {
				if (i+j+k)%2 != 0 && !tier.Asked(tier.Long) {
					continue // Each setup still runs in both zones, and with and without compression.
				}
				t.Run(fmt.Sprint(scheme.name, "/", began.Location(), suffix), func(t *testing.T) {
					s := &followed{Rand: rand.New(rand.NewPCG(uint64(j), uint64(i))), scheme: scheme, script: script, headers: true, keep: keepAll, before: 1}
					s.run(t, began, suffix, 0)
				})
			}
		}
	}
}

func TestTheManualStatesTheLimitOfEachExcusedSetup(t *testing.T) {
	limits := strings.Join(strings.Fields(string(must(fs.ReadFile(docs.Pages(), "logs.md")))), " ")
	for _, s := range ordinarySetups {
		if s.limit != "" && !strings.Contains(limits, s.limit) {
			t.Errorf("%s: docs/logs.md has no case %q", s.name, s.limit)
		}
	}
}
