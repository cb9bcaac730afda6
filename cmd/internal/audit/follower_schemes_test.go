package audit_test

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing/synctest"
	"time"

	"github.com/klauspost/compress/zstd"
	"github.com/ulikunitz/xz"

	"github.com/lp2pnode/lp2pnode/internal/records/logtest"
)

// compressions has the suffix of each format that verify reads.
var compressions = []string{"", ".gz", ".xz", ".zst", ".bz2"}

func compress(suffix, text string) string {
	var out bytes.Buffer
	var w io.WriteCloser
	switch suffix {
	case ".gz":
		return logtest.Zipped(text)
	case ".bz2": // Go can only read it
		bzip2 := exec.Command("bzip2", "-1")
		bzip2.Stdin = strings.NewReader(text)
		return string(must(bzip2.Output()))
	case ".xz":
		w = must(xz.WriterConfig{DictCap: 4096}.NewWriter(&out))
	case ".zst":
		w = must(zstd.NewWriter(&out, zstd.WithEncoderConcurrency(1), zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithWindowSize(zstd.MinWindowSize)))
	default:
		return text
	}
	must(io.WriteString(w, text))
	must(0, w.Close())
	return out.String()
}

// logFile is one file of a log, under all the names that it gets.
type logFile struct {
	path, text string // path is "" once the file is removed
	first      string // the path under which it was begun
	names      []string
	unrecorded bool // the sweep has found no receipt file for it
}

// disk has the files of a log, and gives them the time of its program.
type disk struct {
	dir     string
	log     string // the path that is followed
	suffix  string // of the compression, or ""
	padding int    // zeros that the program writes in advance
	files   []*logFile

	zone    *time.Location // of the program; nil is that of the follower
	skipped time.Duration  // by which its clock is ahead of the virtual time, in which a day would take too many polls
}

func (d *disk) now() time.Time { return time.Now().Add(d.skipped).In(cmp.Or(d.zone, time.Local)) }

func (d *disk) touch(path string) { must(0, os.Chtimes(path, d.now(), d.now())) }

func (d *disk) present() *logFile { return d.files[len(d.files)-1] }

// rotated returns the other files that are left, the oldest first.
func (d *disk) rotated() []*logFile {
	return slices.DeleteFunc(slices.Clone(d.files[:len(d.files)-1]), func(f *logFile) bool { return f.path == "" })
}

func touch(path string) { must(0, os.Chtimes(path, time.Now(), time.Now())) }

func (d *disk) create(name string) {
	path := filepath.Join(d.dir, name)
	must(0, os.MkdirAll(filepath.Dir(path), 0o700))
	must(0, os.WriteFile(path, make([]byte, d.padding), 0o600))
	d.touch(path)
	d.files = append(d.files, &logFile{path: path, first: path})
}

func (d *disk) append(f *logFile, text string) {
	file := must(os.OpenFile(f.path, os.O_WRONLY, 0))
	must(file.WriteAt([]byte(text), int64(len(f.text))))
	must(0, file.Close())
	d.touch(f.path)
	f.text += text
}

func (f *logFile) compression() string {
	if ext := filepath.Ext(f.path); slices.Contains(compressions, ext) {
		return ext
	}
	return ""
}

func (d *disk) move(f *logFile, name string) {
	path := filepath.Join(d.dir, name) + f.compression()
	must(0, os.MkdirAll(filepath.Dir(path), 0o700))
	must(0, os.Rename(f.path, path))
	f.path, f.names = path, append(f.names, path)
}

// pack compresses a file in two steps, which takes some time.
func (d *disk) pack(f *logFile, keepTime bool) {
	if d.suffix == "" || f.compression() != "" {
		return
	}
	path, modified, packed := f.path+d.suffix, must(os.Stat(f.path)).ModTime(), compress(d.suffix, f.text)
	logtest.AppendTo(path, packed[:len(packed)/2])
	synctest.Sleep(300 * time.Millisecond)
	logtest.AppendTo(path, packed[len(packed)/2:])
	if d.touch(path); keepTime {
		must(0, os.Chtimes(path, modified, modified))
	}
	must(0, os.Remove(f.path))
	f.path, f.names = path, append(f.names, path)
}

func (d *disk) link(name string) {
	must(0, os.Symlink(name, d.log+".new"))
	must(0, os.Rename(d.log+".new", d.log))
}

// retain removes the oldest rotated files.
func (d *disk) retain(count int) {
	rotated := d.rotated()
	for _, f := range rotated[:max(0, len(rotated)-count)] {
		must(0, os.Remove(f.path))
		f.path = ""
	}
}

func (d *disk) day() time.Time { return time.Date(2026, 12, 28+len(d.files), 0, 0, 0, 0, time.UTC) }

// shift gives each rotated file the next higher number, as logrotate does.
func (d *disk) shift(format string) {
	rotated := d.rotated()
	for i, f := range rotated {
		d.move(f, fmt.Sprintf(format, len(rotated)-i+1))
	}
}

// replace renames the present file, begins a new one, and returns the old one.
func (d *disk) replace(name string) *logFile {
	old := d.present()
	present := must(filepath.Rel(d.dir, old.path))
	d.move(old, name)
	d.create(present)
	return old
}

// rotation is how a program or a tool rotates a log.
type rotation struct {
	name    string
	target  string // of the link app.log, or ""
	pattern string // that the user has to give
	rotate  func(*disk)

	truncates bool // The log is emptied in place, which the follower warns of.

	dated, followed string // the layout of the names of a program without a fixed one, and their pattern

	// An ordinary setup names its files by the clock of its program, which skips so much time before each rotation.
	interval        time.Duration
	packsLater      bool   // A closed file is compressed only after the first lines of the next one.
	packsPartsLater bool   // the same, but only for a file that was renamed
	limit           string // the case in docs/logs.md that excuses its faults, or ""

	limitsOnlyAudits bool // The follower has to be faultless all the same.
}

func (s rotation) isOrdinarySetup() bool { return s.interval > 0 }

// datedFiles is the rotation of a program that begins a file with the next date.
func datedFiles(name, layout, pattern string) rotation {
	return rotation{name: name, dated: layout, followed: pattern, rotate: func(d *disk) {
		old := d.present()
		old.names = append(old.names, old.path)
		d.create(d.day().Format(layout))
		d.pack(old, len(d.files)%2 == 0)
	}}
}

var rotations = append([]rotation{
	{name: "logrotate", rotate: func(d *disk) {
		d.shift("app.log.%d")
		d.pack(d.replace("app.log.1"), true)
	}},
	{name: "logrotate with delaycompress and dateext", rotate: func(d *disk) {
		for _, f := range d.rotated() {
			d.pack(f, true)
		}
		d.replace("app.log-" + d.day().Format("20060102"))
	}},
	{name: "logrotate with olddir", pattern: "old/app.log.*", rotate: func(d *disk) {
		d.shift("old/app.log.%d")
		d.pack(d.replace("old/app.log.1"), true)
	}},
	{name: "logrotate with copytruncate", truncates: true, rotate: func(d *disk) {
		d.shift("app.log.%d")
		old := d.present()
		old.path += ".1"
		old.names = append(old.names, old.path)
		logtest.AppendTo(old.path, old.text)
		d.touch(old.path)
		synctest.Sleep(300 * time.Millisecond)
		d.create("app.log")
		d.pack(old, true)
	}},
	{name: "Log4j with a counter", rotate: func(d *disk) {
		rotated := d.rotated()
		for i, f := range rotated {
			d.move(f, fmt.Sprint("app.log.", i+1))
		}
		d.pack(d.replace(fmt.Sprint("app.log.", len(rotated)+1)), false)
	}},
	{name: "Log4j with the year last", rotate: func(d *disk) {
		d.pack(d.replace("app-"+d.day().Format("01-02-2006")+"-1.log"), false)
	}},
	{name: "Logback in Spring Boot", rotate: func(d *disk) {
		name := fmt.Sprint("app.log.2026-03-01.", 7+len(d.files))
		if d.suffix == "" {
			d.replace(name)
			return
		}
		old := d.replace(name + "123456789.tmp")
		temporary, packed := old.path, compress(d.suffix, old.text)
		old.path = filepath.Join(d.dir, name+d.suffix)
		old.names = append(old.names, old.path)
		logtest.AppendTo(old.path, packed[:len(packed)/2])
		synctest.Sleep(4 * time.Second)
		logtest.AppendTo(old.path, packed[len(packed)/2:])
		touch(old.path)
		must(0, os.Remove(temporary))
	}},
	{name: "lumberjack", rotate: func(d *disk) {
		d.pack(d.replace("app-"+d.day().Format("2006-01-02T15-04-05.000")+".log"), false)
	}},
	{name: "the kubelet", target: "pods/0.log", rotate: func(d *disk) {
		for _, f := range d.rotated() {
			d.pack(f, false)
		}
		d.replace("pods/0.log." + d.day().Format("20060102-150405"))
	}},
	{name: "a link to the file of each day", target: "days/web1-2026-12-28.log", rotate: func(d *disk) {
		old, name := d.present(), "days/web1-"+d.day().Format(time.DateOnly)+".log"
		old.names = append(old.names, old.path)
		logtest.AppendTo(filepath.Join(d.dir, strings.Replace(name, "web1", "web2", 1)), "unrelated\n")
		d.create(name)
		d.link(name)
		d.pack(old, false)
	}},
	{name: "Log4j with a directory for each month", rotate: func(d *disk) {
		d.pack(d.replace(d.day().Format("2006-01/app-01-02-2006")+"-1.log"), false)
	}},
	{name: "a falling counter after a dash", rotate: func(d *disk) {
		d.shift("app-%d.log")
		d.pack(d.replace("app-1.log"), false)
	}},
	{name: "logrotate below a pattern", followed: "app.log*", dated: "app.log", rotate: func(d *disk) {
		d.shift("app.log.%d")
		d.pack(d.replace("app.log.1"), true)
	}},
	datedFiles("PostgreSQL", "postgresql-2006-01-02_150405.log", "postgresql-*.log"),
	datedFiles("IIS", "u_ex060102.log", "u_ex*.log"),
	datedFiles("dated files with the day first", "web.02-01-2006.txt", "web.*.txt"),
	datedFiles("a directory for each day", "2006/01/02/web.log", "*/*/*/web.log"),
}, ordinarySetups...)

func rotationNamed(name string) rotation {
	return rotations[slices.IndexFunc(rotations, func(s rotation) bool { return s.name == name })]
}

// newDisk makes the empty present file of a scheme, and files of other logs.
func newDisk(dir string, s rotation, suffix string, padding int) *disk {
	return newDiskAt(time.Now(), dir, s, suffix, padding)
}

// newDiskAt is newDisk for a program whose clock shows a certain time, in the zone of that time.
func newDiskAt(now time.Time, dir string, s rotation, suffix string, padding int) *disk {
	d := &disk{dir: dir, log: filepath.Join(dir, "app.log"), suffix: suffix, padding: padding, zone: now.Location(), skipped: time.Until(now)}
	switch {
	case s.isOrdinarySetup():
		d.log = filepath.Join(dir, s.followed)
		d.create(d.named(s.dated))
	case s.dated != "":
		d.log = filepath.Join(dir, s.followed)
		d.create(d.day().Format(s.dated))
	case s.target == "":
		d.create("app.log")
	default:
		d.create(s.target)
		d.link(s.target)
	}
	for _, name := range []string{"app-error.log", "app-error.log.1", "app2.log", "other.log"} {
		logtest.AppendTo(filepath.Join(dir, name), header+"unrelated\n")
		touch(filepath.Join(dir, name))
	}
	return d
}

const header = "time,level,message\n"
