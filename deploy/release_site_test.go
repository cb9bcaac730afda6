package deploy_test

import (
	"context"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/lp2pnode/lp2pnode/test/tier"
)

// TestSiteIsSelfContained builds the documentation site, which fails on any warning of MkDocs, and reads it in Chromium.
func TestSiteIsSelfContained(t *testing.T) {
	tier.Need(t, tier.Long)
	needTools(t, "mkdocs", "chromium")
	dir := unpack(t, only(t, buildRelease(t, "..", "site"), "*-site.tar.gz"))
	server := httptest.NewServer(http.StripPrefix("/manual", http.FileServer(http.Dir(dir)))) // as on GitHub Pages, not at the root
	defer server.Close()

	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	ctx, stop := chromedp.NewExecAllocator(ctx, append(chromedp.DefaultExecAllocatorOptions[:],
		chromedp.NoSandbox, chromedp.DisableGPU, chromedp.WSURLReadTimeout(time.Minute), chromedp.WindowSize(1400, 900),
		chromedp.Flag("host-resolver-rules", "MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"))...)
	defer stop()
	ctx, closeTab := chromedp.NewContext(ctx)
	defer closeTab()
	evaluate := func(script string) []string {
		t.Helper()
		result, err := chromedp.Run(ctx, chromedp.Evaluate[[]string](script, chromedp.EvalAwaitPromise))
		if err != nil {
			t.Fatal(err)
		}
		return result
	}

	const hits = `[...document.querySelectorAll("a.md-search-result__link")].map(a => a.pathname)`
	if err := chromedp.Do(ctx, chromedp.Navigate(server.URL+"/manual/install.html?q=uninstall")); err != nil {
		t.Fatal(err)
	}
	if _, err := chromedp.Run(ctx, chromedp.Poll[bool](hits+".length > 0", chromedp.WithPollingInterval(50*time.Millisecond), chromedp.WithPollingTimeout(0))); err != nil {
		t.Fatalf("the search finds nothing: %v", err)
	}
	if found := evaluate(hits); !slices.Contains(found, "/manual/install.html") {
		t.Errorf("want the search to find install.html, got %v", found)
	}
	for _, url := range evaluate(`performance.getEntriesByType("resource").map(r => r.name)`) {
		if !strings.HasPrefix(url, server.URL+"/manual/") {
			t.Errorf("the site loads %s", url)
		}
	}

	navigation := evaluate(`[...document.querySelectorAll(".md-nav--primary a")].map(a => a.pathname)`)
	pages, _ := filepath.Glob("../docs/*.md") // the pattern is valid
	for _, page := range pages {
		name := strings.NewReplacer("README.md", "index.html", ".md", ".html").Replace(filepath.Base(page))
		want := name != "earlier-commits.html" // Only the pages on upgrades link to it.
		if got := slices.Contains(navigation, "/manual/"+name); got != want {
			t.Errorf("the navigation has %s: want %t, got %t", name, want, got)
		}
	}
	for _, problem := range evaluate(crawl) {
		t.Error(problem)
	}
}

// crawl reads each page of the navigation, and the one that is not in it. It returns the links to missing
// files or headings, and whatever a page would load from another server.
const crawl = `(async () => {
	const problems = [], fetched = new Map();
	const get = path => {
		if (!fetched.has(path)) fetched.set(path, fetch(path).then(async r => r.ok && new DOMParser().parseFromString(await r.text(), "text/html")));
		return fetched.get(path);
	};
	const listed = [...document.querySelectorAll(".md-nav--primary a")].map(a => a.pathname);
	for (const path of new Set([...listed, "/manual/earlier-commits.html"])) {
		for (const element of (await get(path)).querySelectorAll("[href], [src]")) {
			const url = new URL(element.getAttribute("href") ?? element.getAttribute("src"), location.origin + path);
			if (url.origin !== location.origin) {
				if (element.tagName !== "A") problems.push(path + " loads " + url);
				continue;
			}
			const target = await get(url.pathname);
			if (!target || url.hash && !target.getElementById(decodeURIComponent(url.hash.slice(1)))) problems.push(path + " has a broken link to " + url);
		}
	}
	return problems;
})()`

func needTools(t *testing.T, names ...string) {
	t.Helper()
	for _, name := range names {
		if _, err := exec.LookPath(name); err != nil {
			t.Skipf("needs %s", name)
		}
	}
}
