package web_test

import (
	"path/filepath"
	"testing"

	"github.com/chromedp/chromedp"
)

func TestPageSaysWhatAnIgnoreListFailsToKeepOut(t *testing.T) {
	b := openTab(t, desktopWidth, desktopHeight)
	n := newOffice(t)
	folder := writeFolder(t, map[string]string{
		".lp2pignore": "*.key # never\n/srv/papers/private\n*.tmp\n.bak\n*,v\n*#\n$RECYCLE.BIN/*\n", "sub/.lp2ignore": "*.pem (secret)\n",
		"a.txt": "a", "deploy.key": "b", "private/c": "c", "sub/d.pem": "d", "e.bak": "e",
	})
	b.openAsClerk(n.url + "/")
	b.do(chromedp.SetUploadFiles(chromedp.CSS("#findfiles"), []string{folder}))
	for _, missed := range []string{"deploy.key", "private/c", "sub/d.pem", "e.bak"} {
		b.awaitText(".missed", "does not keep "+missed+" out")
	}
	if warnings := eval[int](b, `document.querySelectorAll(".missed").length`); warnings != 4 {
		t.Errorf("want 4 warnings, got %d", warnings)
	}

	var files []string
	for _, name := range []string{".lp2pignore", "a.txt", "deploy.key"} {
		files = append(files, filepath.Join(folder, name))
	}
	b.do(chromedp.SetUploadFiles(chromedp.CSS("#findfile"), files))
	b.awaitRow(".lp2pignore", "new")
	b.press("deploy.key", ".record")
	b.awaitText(rowOf("deploy.key"), "Nothing is recorded")
	b.press("a.txt", ".record")
	b.awaitRow("a.txt", "recorded")
	n.checkRecordsOfClerk(recordOfFile("a.txt", "a"))
}
