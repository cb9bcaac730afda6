package sim

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/lp2pnode/lp2pnode/api"
	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/doctor"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// viewer shows a simulated node to doctor and to a browser, which both need a real port. It lives outside the
// bubble, and hands their requests to the test's goroutine inside. Virtual time stands still while that
// goroutine waits for the next request, so all views see the same moment.
type viewer struct {
	server   *httptest.Server
	browser  context.Context // nil unless the tier browser runs
	jobs     chan doctor.Config
	requests chan bridgedRequest
	results  chan outsideViews
}

type bridgedRequest struct {
	*http.Request
	response chan *httptest.ResponseRecorder
}

// outsideViews is what doctor and the browser have seen.
type outsideViews struct {
	doctor  []doctor.Result // that fail
	page    pageView
	failure error
}

// pageView is the summary on the first screen of the web UI.
type pageView struct {
	Verdict string   `json:"verdict"`
	Codes   []string `json:"codes"`
}

// views is what a node shows of itself at one moment.
type views struct {
	outsideViews
	status      client.Status
	ready, live client.Health
	metrics     string
}

// newViewer must be called outside a bubble.
func newViewer(t *testing.T) *viewer {
	v := &viewer{jobs: make(chan doctor.Config), requests: make(chan bridgedRequest), results: make(chan outsideViews)}
	v.server = httptest.NewServer(v)
	t.Cleanup(v.server.Close)
	if tier.Asked(tier.Browser) {
		t.Run("browser", func(started *testing.T) { v.browser = startBrowser(started, t.Cleanup) })
	}
	t.Cleanup(func() { close(v.jobs) })
	go func() {
		for cfg := range v.jobs {
			v.results <- v.lookFromOutside(t.Context(), cfg)
		}
	}()
	return v
}

func startBrowser(t *testing.T, cleanup func(func())) context.Context {
	names := []string{"chromium-headless-shell", "chromium", "chromium-browser", "google-chrome", "google-chrome-stable"}
	i := slices.IndexFunc(names, func(name string) bool { _, err := exec.LookPath(name); return err == nil })
	if i < 0 {
		t.Skip("NOT TESTED: the page in a browser: no chromium or google-chrome in PATH; Debian has it as the package chromium")
	}
	options := append(chromedp.DefaultExecAllocatorOptions[:],
		chromedp.ExecPath(names[i]), chromedp.NoSandbox, chromedp.DisableGPU, chromedp.WindowSize(1280, 800),
		chromedp.Flag("disable-dev-shm-usage", true), chromedp.WSURLReadTimeout(time.Minute))
	var err error
	for range 3 { // On a busy machine, Chromium sometimes hangs while it starts.
		allocator, stopAllocator := chromedp.NewExecAllocator(context.Background(), options...)
		browser, stop := chromedp.NewContext(allocator)
		cleanup(stopAllocator)
		cleanup(stop)
		if err = chromedp.Do(browser); err == nil {
			return browser
		}
	}
	t.Fatal(err)
	return nil
}

// ServeHTTP implements http.Handler. An event stream would keep the bubble busy, so the node only says whether it
// would open one, and the stream then has no events.
func (v *viewer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	switch {
	case r.Header.Get("Upgrade") != "":
		w.WriteHeader(http.StatusBadRequest) // The page then asks with HEAD, and falls back to an event source.
		return
	case r.URL.Path == "/v1/events" && r.Method == http.MethodGet:
		w.Header().Set("Content-Type", "text/event-stream")
		_, _ = fmt.Fprint(w, "event: start\ndata: {}\n\n")
		_ = http.NewResponseController(w).Flush()
		<-r.Context().Done()
		return
	}
	bridged := bridgedRequest{r.Clone(r.Context()), make(chan *httptest.ResponseRecorder, 1)}
	select {
	case v.requests <- bridged:
	case <-r.Context().Done():
		return
	}
	select {
	case response := <-bridged.response:
		maps.Copy(w.Header(), response.Header())
		if strings.HasSuffix(r.URL.Path, ".js") { // All nodes have the same scripts, and fetching them takes most of the time.
			w.Header().Set("Cache-Control", "max-age=3600")
		}
		w.WriteHeader(response.Code)
		_, _ = w.Write(response.Body.Bytes()) // The browser may have left the page.
	case <-r.Context().Done():
	}
}

func (v *viewer) lookFromOutside(ctx context.Context, cfg doctor.Config) (seen outsideViews) {
	seen.failure = doctor.Run(ctx, cfg, func(r doctor.Result) {
		if !r.OK {
			seen.doctor = append(seen.doctor, r)
		}
	})
	if seen.failure == nil && v.browser != nil {
		seen.page, seen.failure = v.readPage()
	}
	return seen
}

// summaryScript waits for the summary, and opens its details, and returns its verdict and the codes that begin on
// the first screen.
const summaryScript = `(async () => {
	while (!document.querySelector("#health b")) await new Promise((done) => setTimeout(done, 10));
	document.querySelector("#health details")?.setAttribute("open", "");
	const shown = (e) => e.checkVisibility() && e.getBoundingClientRect().top < innerHeight;
	const codes = [...document.querySelectorAll("[data-code]")].filter(shown).map((e) => e.dataset.code);
	return { verdict: document.querySelector("#health b").innerText, codes };
})()`

// pageReloaded matches the errors of a script whose page has loaded itself again. The page does that if the browser
// aborts a request, as it does whenever another test adds a network interface to the machine.
var pageReloaded = regexp.MustCompile("context was destroyed|navigated or closed|Cannot find context")

func (v *viewer) readPage() (pageView, error) {
	ctx, cancel := context.WithTimeout(v.browser, time.Minute)
	defer cancel()
	if err := chromedp.Do(ctx, chromedp.Navigate(v.server.URL)); err != nil {
		return pageView{}, err
	}
	summary := chromedp.Evaluate[pageView](summaryScript, chromedp.EvalAwaitPromise)
	page, err := chromedp.Run(ctx, summary)
	for err != nil && pageReloaded.MatchString(err.Error()) {
		page, err = chromedp.Run(ctx, summary)
	}
	if err != nil {
		return page, fmt.Errorf("the page shows no summary: %w", err)
	}
	return page, chromedp.Do(ctx, chromedp.Navigate("about:blank"))
}

// look returns all views of a node. Call it in the node's bubble.
func (v *viewer) look(t *testing.T, n *node.Node, server *api.Server) (seen views) {
	t.Helper()
	serve := func(method, uri string, header http.Header) *httptest.ResponseRecorder {
		r := httptest.NewRequestWithContext(t.Context(), method, "http://localhost"+uri, nil)
		r.RemoteAddr = "127.0.0.1:1"
		maps.Copy(r.Header, header)
		w := httptest.NewRecorder()
		server.ServeHTTP(w, r)
		return w
	}
	read := func(path string, into any) {
		t.Helper()
		if w := serve(http.MethodGet, path, nil); json.Unmarshal(w.Body.Bytes(), into) != nil {
			t.Fatalf("%s: got %d %s", path, w.Code, w.Body)
		}
	}
	n.Behind(t.Context()) // Doctor causes a roll call, which would let time pass. It now gets this one's result.
	synctest.Wait()
	read("/v1/status", &seen.status)
	read("/readyz", &seen.ready)
	read("/livez", &seen.live)
	seen.metrics = serve(http.MethodGet, "/metrics", nil).Body.String()

	// Without bootstrap addresses and mDNS, doctor connects to nothing but the viewer.
	now := time.Now()
	settings := node.Config{Params: n.Rules().Params, Now: func() time.Time { return now }}
	v.jobs <- doctor.Config{Node: settings, API: strings.TrimPrefix(v.server.URL, "http://"), Token: n.APIToken()}
	for {
		select {
		case r := <-v.requests:
			answer := func() { r.response <- serve(r.Method, r.RequestURI, r.Header) }
			if n.Ledger().Busy() > 0 { // Some requests of the page wait for a stuck ledger, and the others must not wait for them.
				go answer()
			} else {
				answer()
			}
		case seen.outsideViews = <-v.results:
			if seen.failure != nil {
				t.Fatal(seen.failure)
			}
			return seen
		}
	}
}

var raisedProblem = regexp.MustCompile(`(?m)^lp2pnode_problem\{code="(.*)"\} 1$`)

// metricCodes returns the codes for which lp2pnode_problem is 1.
func (v *views) metricCodes() (codes []string) {
	for _, match := range raisedProblem.FindAllStringSubmatch(v.metrics, -1) {
		codes = append(codes, match[1])
	}
	return setOf(codes)
}

// failingCodes returns the codes of the checks that are not OK.
func failingCodes(lists ...[]client.Check) (codes []string) {
	for _, c := range slices.Concat(lists...) {
		if !c.OK {
			codes = append(codes, c.Code)
		}
	}
	return setOf(codes)
}

func setOf(codes []string) []string { return slices.Compact(slices.Sorted(slices.Values(codes))) }
