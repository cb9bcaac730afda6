package web_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/emulation"
	cdplog "github.com/chromedp/cdproto/log"
	"github.com/chromedp/cdproto/network"
	cdpruntime "github.com/chromedp/cdproto/runtime"
	"github.com/chromedp/chromedp"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// sharedBrowser is a Chromium that starts when a test first needs it.
type sharedBrowser struct {
	program string // preferred to the usual names

	once sync.Once
	ctx  context.Context
	stop func()
	err  error
}

// The headless shell has Chromium's engine, but spends no time on windows and menus.
var (
	headlessShell = &sharedBrowser{program: "chromium-headless-shell", stop: func() {}}
	fullBrowser   = &sharedBrowser{program: "chromium", stop: func() {}}
)

func TestMain(m *testing.M) {
	if code, ran := runInOwnNetwork(); ran {
		os.Exit(code)
	}
	code := m.Run()
	headlessShell.stop()
	fullBrowser.stop()
	os.Exit(code)
}

var errNoBrowser = errors.New("no chromium or google-chrome in PATH; Debian has it as the package chromium")

func launch(program string) (context.Context, func(), error) {
	path := ""
	for _, name := range []string{program, "chromium", "chromium-browser", "google-chrome", "google-chrome-stable"} {
		if found, err := exec.LookPath(name); err == nil {
			path = found
			break
		}
	}
	if path == "" {
		return nil, func() {}, errNoBrowser
	}
	alloc, stopAlloc := chromedp.NewExecAllocator(context.Background(),
		append(chromedp.DefaultExecAllocatorOptions[:],
			chromedp.ExecPath(path), chromedp.NoSandbox, chromedp.DisableGPU,
			chromedp.Flag("disable-dev-shm-usage", true), // it is small in containers
			chromedp.Flag("renderer-process-limit", "2"),
			// Chromium needs less processor time if it does not talk to these services across processes.
			chromedp.Flag("in-process-gpu", true), chromedp.Flag("enable-features", "NetworkServiceInProcess2"),
			chromedp.WSURLReadTimeout(time.Minute))...)
	ctx, stop := chromedp.NewContext(alloc)
	return ctx, func() { stop(); stopAlloc() }, chromedp.Do(ctx)
}

// tabLimit ends a test whose browser does not answer any more.
const tabLimit = 5 * time.Minute

// tab is a tab of the browser. It records all requests and errors of its page.
type tab struct {
	t   testing.TB
	ctx context.Context

	mu     sync.Mutex
	urls   []string // requested; guarded by mu
	errors []string // exceptions, console errors, violated policies; guarded by mu
}

// openTab opens an empty tab of a size in CSS pixels. Benchmarks and the tier long use the full browser.
func openTab(t testing.TB, width, height int64) *tab {
	t.Helper()
	if _, benchmark := t.(*testing.B); benchmark || tier.Asked(tier.Long) {
		return fullBrowser.openTab(t, width, height)
	}
	return headlessShell.openTab(t, width, height)
}

func (browser *sharedBrowser) openTab(t testing.TB, width, height int64) *tab {
	t.Helper()
	tier.Need(t, tier.Browser)
	browser.once.Do(func() {
		for range 3 { // on a busy machine, Chromium sometimes hangs while it starts
			browser.ctx, browser.stop, browser.err = launch(browser.program)
			if browser.err == nil || errors.Is(browser.err, errNoBrowser) {
				return
			}
			browser.stop()
		}
	})
	if errors.Is(browser.err, errNoBrowser) {
		t.Skip("NOT TESTED: the page in a browser:", browser.err)
	}
	if browser.err != nil {
		t.Fatal(browser.err)
	}
	ctx, closeTab := chromedp.NewContext(browser.ctx)
	t.Cleanup(closeTab)
	// The tab outlives the test's limit, so that a test that runs out of time can report what the page shows.
	ctx, endTab := context.WithTimeout(ctx, tabLimit+time.Minute)
	t.Cleanup(endTab)
	limited, cancel := context.WithTimeout(ctx, tabLimit)
	t.Cleanup(cancel)
	b := &tab{t: t, ctx: limited}
	if err := chromedp.Do(ctx); err != nil { // the first call opens the tab
		t.Fatal(err)
	}
	if err := chromedp.Listen(ctx, b.handle); err != nil {
		t.Fatal(err)
	}
	call(b, network.Enable, network.EnableParams{})
	call(b, cdplog.Enable, cdp.Empty{})
	call(b, cdpruntime.Enable, cdp.Empty{})
	b.do(chromedp.EmulateViewport(width, height))
	return b
}

// call sends a command of the DevTools protocol.
func call[P, R any](b *tab, c cdp.Command[P, R], params P) R {
	b.t.Helper()
	result, err := chromedp.Call(b.ctx, c, params)
	if err != nil {
		b.t.Fatalf("%s: %v", c.Method, err)
	}
	return result
}

// run runs an action and returns its value.
func run[T any](b *tab, a chromedp.Action[T]) (T, error) { return chromedp.Run(b.ctx, a) }

func (b *tab) handle(event any) {
	b.mu.Lock()
	defer b.mu.Unlock()
	switch e := event.(type) {
	case *network.EventRequestWillBeSent:
		b.urls = append(b.urls, e.Request.URL)
	case *cdpruntime.EventExceptionThrown:
		b.errors = append(b.errors, fmt.Sprintf("exception: %s %+v", e.ExceptionDetails.Text, e.ExceptionDetails.Exception))
	case *cdplog.EventEntryAdded:
		if e.Entry.Level == cdplog.EntryLevelError {
			b.errors = append(b.errors, string(e.Entry.Source)+": "+e.Entry.Text+" "+e.Entry.URL)
		}
	}
}

// do runs actions.
func (b *tab) do(actions ...chromedp.Action[chromedp.Void]) {
	b.t.Helper()
	for _, action := range actions {
		_, err := run(b, action)
		for err != nil && strings.Contains(err.Error(), "Could not find node with given id") {
			_, err = run(b, action) // the page has replaced that element
		}
		if err != nil {
			b.t.Fatalf("%v\nthe page shows: %.2000s\nerrors: %q", err, b.text(), b.pageErrors())
		}
	}
}

// text returns what the page shows, for messages only.
func (b *tab) text() string {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(b.ctx), 5*time.Second) // b.ctx may have ended
	defer cancel()
	text, _ := chromedp.Run(ctx, chromedp.Evaluate[string](`document.body ? document.body.innerText : ""`))
	return text
}

func (b *tab) pageErrors() []string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return append([]string{}, b.errors...)
}

func (b *tab) requests() []string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return append([]string{}, b.urls...)
}

// open goes to a URL and waits until the page shows its view.
func (b *tab) open(url string) {
	b.t.Helper()
	b.do(chromedp.Navigate(url))
	b.await(`document.body?.dataset.ready === "true"`)
}

// view goes to another view of the page.
func (b *tab) view(hash string) {
	b.t.Helper()
	b.changeView(func() { eval[string](b, `location.hash = `+quote(hash)) })
}

// changeView waits until the page shows the view that an action leads to. The address changes before
// the page learns of it, so it is no sign of that.
func (b *tab) changeView(action func()) {
	b.t.Helper()
	b.await(`document.querySelector(".view")`) // the page may be connected before it shows its first view
	eval[string](b, `document.querySelector(".view").dataset.old = "1"`)
	action()
	b.await(`document.querySelector(".view:not([data-old])") !== null`)
}

// await waits until an expression is true, also if the page loads itself again.
func (b *tab) await(expression string) {
	b.t.Helper()
	poll := chromedp.Poll[bool]("!!("+expression+")", chromedp.WithPollingInterval(20*time.Millisecond), chromedp.WithPollingTimeout(0))
	_, err := run(b, poll)
	reloaded := regexp.MustCompile("context was destroyed|navigated or closed|Cannot find context")
	for err != nil && reloaded.MatchString(err.Error()) {
		_, err = run(b, poll)
	}
	if err != nil {
		b.t.Fatalf("await %s: %v\nthe page shows: %.2000s\nerrors: %q", expression, err, b.text(), b.pageErrors())
	}
}

// awaitText waits until an element has a text in it. The details of a verdict count also while they are folded.
func (b *tab) awaitText(selector, text string) {
	b.t.Helper()
	b.await(fmt.Sprintf(`[...document.querySelectorAll(%s)].some((e) => (e.closest("#details") ? e.textContent : e.innerText).includes(%s))`, quote(selector), quote(text)))
}

// eval returns the value of an expression, which may be a promise.
func eval[T any](b *tab, expression string) T {
	b.t.Helper()
	v, err := run(b, chromedp.Evaluate[T](expression, chromedp.EvalAwaitPromise))
	if err != nil {
		b.t.Fatalf("%s: %v", expression, err)
	}
	return v
}

// prefer sets a preference of the user, "color-scheme" or "reduced-motion".
func (b *tab) prefer(what, value string) {
	b.t.Helper()
	call(b, emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{Features: []*emulation.MediaFeature{{Name: "prefers-" + what, Value: value}}})
}

// quote writes a text as JavaScript does.
func quote(s string) string {
	raw, err := json.Marshal(s)
	if err != nil {
		panic(err) // a string always marshals
	}
	return string(raw)
}

// checkPage fails if the page had errors, or sent requests to another server than its node.
func (b *tab) checkPage(origin string) {
	b.t.Helper()
	for _, c := range b.pageErrors() {
		b.t.Errorf("error of the page: %s", c)
	}
	for _, url := range b.requests() {
		if !strings.HasPrefix(url, origin+"/") && !strings.HasPrefix(url, "blob:"+origin) && url != "about:blank" && !strings.HasPrefix(url, "data:") {
			b.t.Errorf("request to another server: %s", url)
		}
	}
}
