package logqueue

import (
	"fmt"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

// destination is a standard error that can be stuck, slow or full.
type destination struct {
	resume chan struct{} // if it is not nil, writes block until it is closed
	delay  time.Duration // of each write

	mu   sync.Mutex
	free int // bytes; guarded by mu
	text strings.Builder
}

func (d *destination) Write(p []byte) (int, error) {
	if d.resume != nil {
		<-d.resume
	}
	time.Sleep(d.delay)
	d.mu.Lock()
	defer d.mu.Unlock()
	n := min(len(p), d.free)
	d.free -= n
	d.text.Write(p[:n])
	if n < len(p) {
		return n, syscall.ENOSPC
	}
	return n, nil
}

func (d *destination) String() string {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.text.String()
}

const plenty = 1 << 30

func notice(dropped int) []byte { return fmt.Appendf(nil, "dropped %d\n", dropped) }

func started(d *destination) *Queue {
	q := New(d, notice)
	q.Start()
	return q
}

func line(i int) string { return fmt.Sprintf("%-999d\n", i) }

// requireAccounted checks that a log has the lines from 0 to total in order, with a notice for each gap.
// It returns how many are missing.
func requireAccounted(t *testing.T, log string, total int) (missing int) {
	t.Helper()
	next := 0
	for got := range strings.Lines(log) {
		var gap int
		if _, err := fmt.Sscanf(got, "dropped %d", &gap); err == nil {
			missing += gap
			next += gap
			continue
		}
		if got != line(next) {
			t.Fatalf("want line %d, got %.20q", next, got)
		}
		next++
	}
	if next != total || !strings.HasSuffix(log, line(total-1)) {
		t.Fatalf("want %d lines with the last one among them, got %d", total, next)
	}
	return missing
}

func TestCommandThatIsNoServiceWritesDirectly(t *testing.T) {
	d := &destination{free: 4}
	q := New(d, notice)
	if _, err := fmt.Fprint(q, "one\n"); err != nil || d.String() != "one\n" {
		t.Errorf("got %q and %v", d, err)
	}
	if _, err := fmt.Fprint(q.Results(d), "two\n"); err == nil {
		t.Error("want the error of the full disk")
	}
}

func TestHealthyReaderGetsEveryLine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := &destination{free: plenty}
		q := started(d)
		for i := range 900 {
			fmt.Fprint(q, line(i))
		}
		q.Flush(time.Second)
		if missing := requireAccounted(t, d.String(), 900); missing > 0 {
			t.Errorf("%d lines are missing", missing)
		}
	})
}

func TestStuckReaderCostsOnlyTheOldestLines(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := &destination{free: plenty, resume: make(chan struct{})}
		q := started(d)
		before := droppedLines.Load()
		for i := range 5000 {
			fmt.Fprint(q, line(i))
			synctest.Wait()
		}
		close(d.resume)
		q.Flush(time.Second)
		missing := requireAccounted(t, d.String(), 5000)
		if counted := droppedLines.Load() - before; counted != int64(missing) {
			t.Errorf("%d lines are missing, but the metric has %d", missing, counted)
		}
		if kept := len(d.String()); kept > maxBytes || kept < maxBytes/2 {
			t.Errorf("want nearly %d bytes, got %d", maxBytes, kept)
		}
	})
}

func TestFlushGivesUpOnAStuckReader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := &destination{free: plenty, resume: make(chan struct{})}
		defer close(d.resume)
		q := started(d)
		fmt.Fprint(q, line(0))
		began := time.Now()
		q.Flush(time.Second)
		if took := time.Since(began); took != time.Second {
			t.Errorf("Flush took %s", took)
		}
	})
}

func TestSlowReaderGetsTheLastLines(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := &destination{free: plenty, delay: 30 * time.Millisecond}
		q := started(d)
		for i := range 900 {
			fmt.Fprint(q, line(i))
		}
		q.Flush(time.Second)
		requireAccounted(t, d.String(), 900)
	})
}

func TestLogGoesOnWhenTheDiskHasSpaceAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := &destination{free: len("one\ntw")}
		q := started(d)
		for _, text := range []string{"one\n", "two\n", "three\nfour\n", "five\n"} {
			if _, err := fmt.Fprint(q, text); err != nil {
				t.Fatal(err)
			}
		}
		q.Flush(time.Second)
		d.free = plenty
		fmt.Fprint(q, "six\n")
		q.Flush(time.Second)
		if want := "one\ntw\ndropped 4\nsix\n"; d.String() != want {
			t.Errorf("want %q, got %q", want, d)
		}
	})
}

func TestResultsKeepTheirPlaceAndAreNeverDropped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := &destination{free: plenty, resume: make(chan struct{})}
		q := started(d)
		results := q.Results(d)
		fmt.Fprint(q, "one\n")
		fmt.Fprint(results, "two\n")
		fmt.Fprint(q, "three\n")
		printed := make(chan struct{})
		go func() {
			defer close(printed)
			for i := range 3000 {
				fmt.Fprint(results, line(i))
			}
		}()
		synctest.Wait()
		select {
		case <-printed:
			t.Error("the queue takes results without limit")
		default:
		}
		close(d.resume)
		<-printed
		q.Flush(time.Second)
		rest, inOrder := strings.CutPrefix(d.String(), "one\ntwo\nthree\n")
		if !inOrder || requireAccounted(t, rest, 3000) > 0 {
			t.Errorf("got %.40q", d)
		}
	})
}
