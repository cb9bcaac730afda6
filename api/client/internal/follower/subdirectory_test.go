package follower_test

import (
	"os"
	"path/filepath"
	"runtime"
	"testing"
	"time"
)

// rotate renames app.log, and begins the next one with a text.
func (d *datedLog) rotate(to, next string) {
	must(0, os.MkdirAll(filepath.Dir(d.path(to)), 0o700))
	must(0, os.Rename(d.path("app.log"), d.path(to)))
	d.add("app.log", next)
}

// recordAndStop lets a follower record the first text of app.log.
func (d *datedLog) recordAndStop(text string) {
	d.add("app.log", text)
	d.follow("app.log")
	d.stop()
}

// rewrite changes app.log in place.
func (d *datedLog) rewrite(text string) {
	must(0, os.Truncate(d.path("app.log"), 0))
	d.add("app.log", text)
}

func TestFirstRotationIntoASubdirectoryIsFoundAfterAStop(t *testing.T) {
	for _, names := range [][3]string{
		{"old/app.log.1", "old/app.log.2", "old/app.log.3"},
		{"archive/2026-12/app-2026-12-31.log", "archive/2027-01/app-2027-01-01.log", "archive/2027-01/app-2027-01-02.log"},
		{"archive/web/app.log-20261231", "archive/web/app.log-20270101", "archive/web/app.log-20270102"},
	} {
		for variant, suffix := range map[string]string{"renamed": "", "compressed": ".gz"} {
			withDatedLog(t, names[0]+" "+variant, func(d *datedLog) {
				d.recordAndStop("a\n")
				d.add("app.log", "b\n")
				for i, next := range []string{"c\n", "d\n"} {
					d.rotate(names[i], next)
					if suffix != "" {
						d.compress(names[i])
					}
				}
				d.follow("app.log")
				d.add("app.log", "e\n")
				d.stop()
				d.rotate(names[2], "f\n")
				d.follow("app.log")
				d.want("a b | c | d e | f", "first rotated rotated rotated")
			})
		}
	}
}

func TestLogInASubdirectoryIsToldFromOthersWithItsHeading(t *testing.T) {
	withDatedLog(t, "earlier and later logs", func(d *datedLog) {
		d.add("old/app.log.3", "head\nbefore\n")
		d.recordAndStop("head\n")
		d.add("app.log", "a\n")
		d.rotate("old/app.log.2", "head\nb\n")
		d.rotate("old/app.log.1", "head\nc\n")
		d.compress("old/app.log.2")
		d.compress("old/app.log.1")
		d.follow("app.log")
		d.want("head a | head b | head c", "first rotated rotated")
	})
	withDatedLog(t, "a compressor that rounds the time", func(d *datedLog) {
		d.add("app.log", "a\n")
		second := time.Now()
		must(0, os.Chtimes(d.path("app.log"), second, second.Add(time.Second/2)))
		d.follow("app.log")
		d.stop()
		d.rotate("old/app.log.1", "b\n")
		d.compress("old/app.log.1")
		must(0, os.Chtimes(d.path("old/app.log.1.gz"), second, second))
		d.follow("app.log")
		d.want("a | b", "first rotated")
	})
	withDatedLog(t, "an unrelated name", func(d *datedLog) {
		if runtime.GOOS == "windows" {
			d.t.Skip("it needs inodes")
		}
		d.recordAndStop("a\n")
		d.rotate("old/2026-12-31.txt", "b\n")
		d.follow("app.log")
		d.want("a | b", "first rotated")
	})
}

func TestBackupInASubdirectoryIsNoRotation(t *testing.T) {
	withDatedLog(t, "a copy and a hard link", func(d *datedLog) {
		d.recordAndStop("a\n")
		d.add("backup/app.log.20261231", "a\n")
		must(0, os.Link(d.path("app.log"), d.path("backup/linked")))
		d.add("app.log", "b\n")
		d.follow("app.log")
		d.want("a b", "first")
	})
	withDatedLog(t, "a copy from before the rotation", func(d *datedLog) {
		if runtime.GOOS == "windows" {
			d.t.Skip("it needs inodes")
		}
		d.recordAndStop("a\n")
		d.add("backup/app.log.20261230", "a\n")
		d.add("app.log", "b\n")
		d.rotate("old/app.log.20261231", "c\n")
		d.follow("app.log")
		d.want("a b | c", "first rotated")
	})
	withDatedLog(t, "a copy from before an edit", func(d *datedLog) {
		d.recordAndStop("a\nb\nc\n")
		d.add("backup/app.log.20261231", "a\nb\nc\n")
		d.rewrite("a\nx\nc\n")
		d.follow("app.log")
		d.want("a b c | a x c", "first lost", "begins with the 3 lines")
	})
}

func TestOtherFilesInSubdirectoriesHideNoLoss(t *testing.T) {
	for name, files := range map[string][]string{
		"the name of the running log": {"backup/app.log"},
		"the name of another log":     {"old/app-error.log.1"},
		"another running log":         {"web2/app.log", "web2/app.log.1"},
		"a hidden directory":          {".snapshot/app.log.1"},
	} {
		withDatedLog(t, name, func(d *datedLog) {
			d.recordAndStop("a\n")
			for _, file := range files {
				d.add(file, "a\nother\n")
			}
			d.rewrite("b\n")
			d.follow("app.log")
			d.want("a | b", "first lost", "begins with the 1 lines")
		})
	}
	withDatedLog(t, "outside the pattern", func(d *datedLog) {
		d.rotated = d.path("old/app.log.*")
		d.recordAndStop("a\n")
		d.rotate("elsewhere/app.log.1", "b\n")
		d.follow("app.log")
		d.want("a | b", "first lost", "begins with the 1 lines")
	})
}
