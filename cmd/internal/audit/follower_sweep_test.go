package audit_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/api/client/archive"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/records/logtest"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// keepAll is more rotated files than a history has.
const keepAll = 1000

// followed is a follower whose log is rotated by a scheme, with stops, kills and outages of the node.
type followed struct {
	*rand.Rand
	*logtest.Validator
	*disk
	t        *testing.T
	scheme   rotation
	receipts string   // a directory
	headers  bool     // each file begins with the same line
	keep     int      // rotated files
	before   int      // the files that were rotated before the first start
	stop     func()   // nil while no follower runs
	watched  bool     // a follower ran during a rotation
	script   []string // the events that are to come; empty for random ones
	events   []string

	mu       sync.Mutex
	warnings []string          // guarded by mu
	dying    int               // the follower dies at that sync from now; guarded by mu
	corpse   map[string][]byte // the files of a follower that is dead; guarded by mu
}

func (s *followed) receipt() string { return filepath.Join(s.receipts, "app.jsonl") }

func (s *followed) RecordOnce(ctx context.Context, data string) (*chain.Receipt, error) {
	s.mu.Lock()
	dead := s.corpse != nil
	s.mu.Unlock()
	if dead {
		return nil, client.ErrUndecided
	}
	r, err := s.Validator.RecordOnce(ctx, data)
	select {
	case <-time.After(time.Second):
		return r, err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func (s *followed) sync(*os.File) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.dying--; s.dying == 0 {
		s.die()
	}
	return nil
}

// die saves the files of the follower, which will tidy them up as no killed process does.
func (s *followed) die() {
	if s.corpse != nil {
		return
	}
	s.corpse = map[string][]byte{}
	for _, e := range must(os.ReadDir(s.receipts)) {
		if text, err := os.ReadFile(filepath.Join(s.receipts, e.Name())); err == nil {
			s.corpse[e.Name()] = text
		}
	}
}

func (s *followed) start() {
	if s.stop != nil {
		return
	}
	o := archive.Options{Follow: true, Warn: func(why error) {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.warnings = append(s.warnings, why.Error())
	}}
	if s.scheme.pattern != "" {
		o.RotatedFiles = filepath.Join(s.dir, s.scheme.pattern)
	}
	ctx, cancel := context.WithCancel(s.t.Context())
	ended := make(chan error)
	go func() {
		_, err := archive.RecordLog(ctx, s, s.log, s.receipt(), o)
		ended <- err
	}()
	s.stop = func() { cancel(); wantError(s.t, <-ended, context.Canceled); s.stop = nil }
}

func (s *followed) halt() {
	if s.stop != nil {
		s.stop()
	}
}

// kill ends the follower at one of its next syncs, which a rotation makes many.
func (s *followed) kill() {
	if s.stop == nil {
		return
	}
	s.mu.Lock()
	s.dying = 1 + s.IntN(8)
	s.mu.Unlock()
	s.rotate()
	synctest.Sleep(time.Duration(s.IntN(8000)) * time.Millisecond)
	s.mu.Lock()
	s.die()
	s.mu.Unlock()
	s.stop()
	must(0, errors.Join(os.RemoveAll(s.receipts), os.Mkdir(s.receipts, 0o700)))
	for name, text := range s.corpse {
		must(0, os.WriteFile(filepath.Join(s.receipts, name), text, 0o600))
	}
	s.corpse, s.dying = nil, 0
}

func (s *followed) write() {
	if s.headers && s.present().text == "" {
		s.append(s.present(), header)
	}
	for range 1 + s.IntN(3) {
		line := fmt.Sprintf("%x %s\n", s.Uint64(), strings.Repeat("x", s.IntN(2)*s.IntN(900)))
		cut := s.IntN(len(line))
		s.append(s.present(), line[:cut])
		synctest.Sleep(time.Duration(1+s.IntN(300)) * time.Millisecond)
		s.append(s.present(), line[cut:])
	}
}

func (s *followed) rotate() {
	s.write()
	if old := s.present(); s.padding > 0 { // the program closes its log
		must(0, os.Truncate(old.path, int64(len(old.text))))
		s.touch(old.path)
	}
	s.watched = s.watched || s.stop != nil
	closed := s.present()
	s.skipped += s.scheme.interval
	s.scheme.rotate(s.disk)
	s.retain(s.keep)
	// The heading stands alone for long enough to be seen. By docs/logs.md, the removal of such a file may go unnoticed.
	if s.headers && s.scheme.isOrdinarySetup() && s.keep == keepAll {
		s.append(s.present(), header)
		synctest.Sleep(8 * time.Second)
	}
	if s.IntN(4) > 0 || len(s.script) > 0 {
		s.write()
	}
	if s.scheme.packsLater || s.scheme.packsPartsLater && closed.path != closed.first {
		s.pack(closed, false)
	}
}

// live goes through the events of the script, or else through random ones.
func (s *followed) live() {
	for range s.before {
		s.rotate()
	}
	s.write()
	s.start()
	synctest.Sleep(10 * time.Second)
	type event struct {
		name string
		do   func()
	}
	events := []event{
		{"lines", s.write},
		{"rotation", s.rotate},
		{"rotations", func() { s.rotate(); s.rotate(); s.rotate() }},
		{"start", s.start},
		{"start", s.start},
		{"stop", s.halt},
		{"kill", s.kill},
		{"outage", func() { s.Away.Store(true) }},
		{"node", func() { s.Away.Store(false) }},
		{"quiet", func() { synctest.Sleep(20 * time.Second) }},
	}
	for i := range cmp.Or(len(s.script), 14) {
		at := s.IntN(len(events))
		if len(s.script) > 0 {
			at = slices.IndexFunc(events, func(e event) bool { return e.name == s.script[i] })
		}
		event := events[at]
		s.events = append(s.events, event.name)
		event.do()
		synctest.Sleep(time.Duration(s.IntN(4000)) * time.Millisecond)
	}
	s.Away.Store(false)
	s.write()
	s.start()
	synctest.Sleep(time.Duration(2+len(s.files)) * 10 * time.Second)
	s.halt()
}

// hasNamedAsSimilar reports whether a warning has said that no known rotation gives a file its name. That
// is right only while retention has removed every earlier log before the follower saw its new name.
func (s *followed) hasNamedAsSimilar(f *logFile) bool {
	return slices.ContainsFunc(s.warnings, func(warning string) bool {
		return strings.HasSuffix(warning, archive.ErrSimilarName.Error()) &&
			slices.ContainsFunc(f.names, func(name string) bool { return strings.HasPrefix(warning, name+" ") })
	})
}

// check compares the receipt files with what the program has written. It reports whether a file was lost.
func (s *followed) check() (lost bool) {
	reasons, logs := strings.Fields(logtest.SeriesOf(s.t, s.receipt())), s.files[s.before:]
	next, allRemoved := 0, true
	for i, path := range logtest.ReceiptFiles(s.receipt()) {
		text := strings.Join(logtest.ReadRecorded(path).Lines, "\n") + "\n"
		at := slices.IndexFunc(logs[next:], func(f *logFile) bool { return strings.HasPrefix(f.text, text) && (f.text == text || f.path == "") })
		if at < 0 {
			s.t.Fatalf("%s has lines that are recorded twice, in the wrong order, or are not those of one file:\n%.300s", path, text)
		}
		sawNoRotation := allRemoved && (i == 1 || i > 1 && !s.watched && !slices.Contains(reasons[:i], "rotated"))
		allRemoved = allRemoved && logs[next+at].path == ""
		for _, skipped := range logs[next : next+at] {
			skipped.unrecorded = true
			if skipped.path != "" && (!sawNoRotation || !s.hasNamedAsSimilar(skipped)) {
				s.t.Errorf("%s is not recorded", skipped.path)
			}
		}
		if at > 0 && reasons[i] != "lost" {
			s.t.Errorf("lines before %s are missing, but it begins as %s", path, reasons[i])
		}
		if next += at + 1; logs[next-1].text != text && (i+1 == len(reasons) || reasons[i+1] != "lost") {
			s.t.Errorf("the end of %s is missing, but no restart follows", path)
		}
		lost = lost || reasons[i] == "lost"
	}
	want(s.t, next, len(logs))
	// The warning of a truncation concerns the scheme, so it neither shows a loss nor explains a restart.
	others := slices.DeleteFunc(slices.Clone(s.warnings), func(warning string) bool { return strings.Contains(warning, " was truncated or rewritten in place") })
	if !s.scheme.truncates && len(others) < len(s.warnings) {
		s.t.Error("want no warning of a truncation")
	}
	if isAllKept := len(s.files) <= s.keep; isAllKept && (lost || len(others) > 0) || lost && len(others) == 0 {
		s.t.Errorf("want a restart only after a loss, and with a warning, got %v", reasons)
	}
	return lost
}

// run plays a history on a new disk, whose program's clock begins at a time, and judges it. It reports whether a file was lost.
func (s *followed) run(t *testing.T, began time.Time, suffix string, padding int) (lost bool) {
	if _, err := exec.LookPath("bzip2"); err != nil && suffix == ".bz2" {
		t.Skip("NOT TESTED: it needs the program bzip2")
	}
	s.Validator = logtest.NewValidator()
	s.receipts = t.TempDir()
	dir := t.TempDir()
	logtest.ReplaceSync(t, s.sync)
	synctest.Test(t, func(t *testing.T) {
		s.t, s.disk = t, newDiskAt(cmp.Or(began, time.Now()), dir, s.scheme, suffix, padding)
		defer func() {
			if s.halt(); t.Failed() {
				t.Logf("compression %q, padding %d, headers %v, %d of %d files kept, %v\n%s", suffix, padding, s.headers, s.keep, len(s.files), s.events, strings.Join(s.warnings, "\n"))
			}
		}()
		s.live()
		if s.scheme.limit == "" || s.scheme.limitsOnlyAudits {
			lost = s.check()
		}
		if s.scheme.limit == "" || s.scheme.limit == limitOfCounter && suffix != "" {
			s.audit(lost)
		} else {
			s.checkWithinLimit()
		}
	})
	return lost
}

func TestFollowerRecordsEachLineOnceOrSignsARestart(t *testing.T) {
	losses := 0
	for i, scheme := range rotations {
		for seed := range tier.Size[uint64](1, 12, 120) {
			t.Run(fmt.Sprint(scheme.name, "/seed ", seed), func(t *testing.T) {
				if i > 1 {
					tier.Need(t, tier.Faults)
				}
				if scheme.target != "" && runtime.GOOS == "windows" {
					t.Skip("it needs symbolic links")
				}
				s := &followed{Rand: rand.New(rand.NewPCG(seed, uint64(i))), scheme: scheme}
				s.headers, s.keep, s.before = s.IntN(2) == 0, []int{2, 4, keepAll, keepAll}[s.IntN(4)], s.IntN(3)
				suffix, padding := compressions[(i+int(seed))%len(compressions)], []int{0, 0, 64 << 10}[s.IntN(3)]
				var began time.Time
				if scheme.isOrdinarySetup() {
					began = []time.Time{nightInTheEast, eveningInTheWest}[s.IntN(2)]
				}
				if s.run(t, began, suffix, padding) {
					losses++
				}
			})
		}
	}
	t.Log("runs with a loss:", losses)
}
