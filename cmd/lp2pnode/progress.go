package main

import (
	"fmt"
	"strings"
	"time"

	"github.com/lp2pnode/lp2pnode/cmd/internal/screen"
)

// progress is a line on stderr that shows how far a task is. It shows nothing unless stderr
// is a terminal that can erase a line.
type progress struct {
	out   *screen.Stream
	task  string
	began time.Time
	shown time.Time
	done  uint64
}

func (c *cli) progress(task string) *progress {
	return &progress{out: c.err, task: task, began: time.Now()}
}

// line replaces the text of the line. It cuts off what does not fit.
func (p *progress) line(text string) { p.out.Redraw(text) }

// note prints a line that stays, also without a terminal.
func (p *progress) note(text string) {
	p.end()
	fmt.Fprintln(p.out, printable(text))
}

// progressInterval is the time between two changes of a progress bar.
const progressInterval = 100 * time.Millisecond

// show draws a bar for done of total parts.
func (p *progress) show(done, total uint64) {
	if done < p.done { // A second pass has begun.
		p.began = time.Now()
	}
	p.done = done
	if !p.out.CanRedraw() || total == 0 || (done < total && time.Since(p.shown) < progressInterval) {
		return
	}
	p.shown = time.Now()
	p.line(barText(p.task, done, total, time.Since(p.began)))
}

// barText returns a bar with the time left, which it estimates from the time taken.
func barText(task string, done, total uint64, took time.Duration) string {
	const cells = 24
	done = min(done, total)
	full := int(cells * done / total)
	text := fmt.Sprintf("%s [%s%s] %d%%", task, strings.Repeat("#", full), strings.Repeat(".", cells-full), 100*done/total)
	if done == 0 || took < time.Second {
		return text
	}
	left := time.Duration(float64(took) / float64(done) * float64(total-done))
	return fmt.Sprintf("%s, about %s left", text, left.Round(time.Second))
}

// end removes the line.
func (p *progress) end() { p.line("") }
