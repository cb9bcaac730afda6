package web_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
)

// browserMemory returns the megabytes that all processes below this one have in memory, without mapped files such as
// their program, and those of the largest one.
func browserMemory() (all, largest float64) {
	parents, sizes := map[int]int{}, map[int]float64{}
	field := regexp.MustCompile(`(?m)^(PPid|RssAnon|RssShmem):\s+(\d+)`)
	names, _ := filepath.Glob("/proc/[0-9]*/status") // the pattern is valid
	for _, name := range names {
		pid, _ := strconv.Atoi(strings.Split(name, "/")[2])
		status, _ := os.ReadFile(name) // the process may have ended
		for _, m := range field.FindAllStringSubmatch(string(status), -1) {
			if n, _ := strconv.Atoi(m[2]); m[1] == "PPid" {
				parents[pid] = n
			} else {
				sizes[pid] += float64(n) * 1024 / 1e6
			}
		}
	}
	for pid, size := range sizes {
		for p := parents[pid]; p != 0; p = parents[p] {
			if p == os.Getpid() {
				all, largest = all+size, max(largest, size)
			}
		}
	}
	return all, largest
}

// peakDuring returns the most that browserMemory was while f ran.
func peakDuring(ctx context.Context, f func()) (all, largest float64) {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	var watching sync.WaitGroup
	watching.Go(func() {
		for tick := time.Tick(250 * time.Millisecond); ctx.Err() == nil; <-tick {
			sum, one := browserMemory()
			all, largest = max(all, sum), max(largest, one)
		}
	})
	f()
	stop()
	watching.Wait()
	return all, largest
}

// BenchmarkRecordInBrowser records a large file and a large folder in the page, and verifies them as the command does.
func BenchmarkRecordInBrowser(b *testing.B) {
	for _, c := range []struct {
		name         string
		files, bytes int
	}{{"file=2GB", 1, 2e9}, {"files=10000", 10_000, 20_000}} {
		b.Run(c.name, func(b *testing.B) {
			files := map[string]string{}
			for i := range c.files {
				files[fmt.Sprintf("%02d/scan-%05d.png", i%100, i)] = fmt.Sprint(i)
			}
			dir := writeFolder(b, files)
			for name := range files {
				if err := os.Truncate(filepath.Join(dir, name), int64(c.bytes)); err != nil {
					b.Fatal(err)
				}
			}
			for b.Loop() {
				recordInBrowser(b, dir, c.files == 1)
			}
		})
	}
}

func recordInBrowser(b *testing.B, dir string, oneFile bool) {
	page, n := openTab(b, desktopWidth, desktopHeight), newOffice(b)
	saved := page.saveInto()
	page.openAsClerk(n.url + "/")
	field, path, buttons, ending := "#findfiles", dir, []string{".record", ".confirm", ".save"}, ".receipt.jsonl"
	if oneFile {
		field, path, buttons, ending = "#findfile", filepath.Join(dir, "00", "scan-00000.png"), []string{".record", ".proof"}, ".proof.html"
	}
	name := filepath.Base(path)
	idle, _ := browserMemory()
	peak, largest := peakDuring(b.Context(), func() {
		page.do(chromedp.SetUploadFiles(chromedp.CSS(field), []string{path}))
		for _, button := range buttons {
			page.press(name, button)
		}
		saved(name + ending)
	})
	n.checkAsCommand(saved(name+ending), path)
	b.ReportMetric(idle, "idle-MB")
	b.ReportMetric(largest, "process-MB")
	b.ReportMetric(peak-idle, "more-MB")
}
