package web_test

import (
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/cdproto/page"
	"github.com/chromedp/chromedp"

	"github.com/lp2pnode/lp2pnode/api"
	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/testenv"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// beforeEachPage runs a script in each page that the tab loads, before the page's own scripts.
func (b *tab) beforeEachPage(script string) {
	b.t.Helper()
	call(b, page.Enable, page.EnableParams{})
	call(b, page.AddScriptToEvaluateOnNewDocument, page.AddScriptToEvaluateOnNewDocumentParams{Source: script})
}

// visibility is a script that lets a test decide whether a tab is hidden. In a headless browser, none is.
const visibility = `{
	let hidden = false;
	Object.defineProperty(document, "hidden", { get: () => hidden });
	window.setHidden = (now) => { hidden = now; return document.dispatchEvent(new Event("visibilitychange")); };
}`

// TestManyTabsAreLive has more visible tabs than a browser makes connections to one server.
func TestManyTabsAreLive(t *testing.T) {
	tabs := []*tab{openTab(t, phoneWidth, phoneHeight)}
	n := newNode(t, params(), "lp2pnode/1.0 (one)")
	for len(tabs) < tier.Size(8, 20, 20) {
		tabs = append(tabs, openTab(t, phoneWidth, phoneHeight))
	}
	for _, b := range tabs {
		b.beforeEachPage(visibility)
		b.open(n.url + "/#/chain")
		b.awaitText("#connection", "live")
	}
	n.mine(4, "seen in every tab", 1)
	for _, b := range tabs {
		b.awaitText("tbody", "seen in every tab")
		b.checkPage(n.url)
	}
}

// TestHiddenTabsPauseBehindAProxyWithoutWebSockets also checks that they miss nothing.
func TestHiddenTabsPauseBehindAProxyWithoutWebSockets(t *testing.T) {
	tabs := []*tab{openTab(t, phoneWidth, phoneHeight)}
	n := newNode(t, params(), "lp2pnode/1.0 (one)")
	s := api.New(n.Node, api.Config{})
	proxy := newServer(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		r.Header.Del("Upgrade")
		s.ServeHTTP(w, r)
	}))
	for len(tabs) < 7 {
		tabs = append(tabs, openTab(t, phoneWidth, phoneHeight))
	}
	for _, b := range tabs {
		b.beforeEachPage(visibility)
		b.open(proxy.URL + "/#/chain")
		b.awaitText("#connection", "live")
		eval[bool](b, `setHidden(true)`)
	}
	n.mine(4, "mined meanwhile", 1)
	for _, b := range tabs[:2] {
		eval[bool](b, `setHidden(false)`)
		b.awaitText("tbody", "mined meanwhile")
	}
}

// TestPageSaysConnectingWhileItLoads holds back the event stream until the page is drawn.
func TestPageSaysConnectingWhileItLoads(t *testing.T) {
	b := openTab(t, phoneWidth, phoneHeight)
	s, drawn := api.New(newNode(t, params(), "lp2pnode/1.0 (one)").Node, api.Config{}), make(chan struct{})
	slow := newServer(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/v1/events" {
			select {
			case <-drawn:
			case <-r.Context().Done():
			}
		}
		s.ServeHTTP(w, r)
	}))
	b.open(slow.URL + "/")
	if got := eval[string](b, `document.querySelector("#connection").textContent + document.querySelectorAll(".lost, .old").length`); got != "connecting0" {
		t.Errorf("want connecting, and nothing marked as lost; got %q", got)
	}
	close(drawn)
	b.awaitText("#connection", "live")
}

// startNginx runs nginx with the settings of the manual before an API, and returns its URL.
func startNginx(t *testing.T, upstream string) string {
	t.Helper()
	nginx, err := exec.LookPath("nginx")
	if err != nil {
		nginx, err = exec.LookPath("/usr/sbin/nginx") // not in the PATH of ordinary users
	}
	if err != nil {
		t.Skip("NOT TESTED: the page behind a proxy: no nginx in PATH; Debian has it as the package nginx-light")
	}
	manual, err := os.ReadFile("../../docs/access.md")
	block := regexp.MustCompile("(?s)```nginx(.*?)```").FindSubmatch(manual)
	if block == nil {
		t.Fatalf("the manual has no settings for nginx: %v", err)
	}
	address, dir := testenv.FreeAddress(), t.TempDir()
	write(t, filepath.Join(dir, "nginx.conf"), fmt.Appendf(nil, `daemon off; master_process off; pid nginx.pid; events {}
		http { access_log off; client_body_temp_path .; proxy_temp_path .; fastcgi_temp_path .; uwsgi_temp_path .; scgi_temp_path .;
		server { listen %s; location / { return 404; } %s } }`, address, strings.Replace(string(block[1]), "http://127.0.0.1:9471", upstream, 1)))
	cmd := exec.CommandContext(t.Context(), nginx, "-p", dir, "-c", "nginx.conf", "-e", "stderr")
	cmd.Stderr = t.Output()
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Wait() }) // the end of the test kills it
	nodetest.Await(t, "nginx listens", func() bool {
		conn, err := net.Dial("tcp", address)
		return err == nil && conn.Close() == nil
	})
	return "http://" + address
}

// TestEverythingWorksBelowAPathOfNginx gets 404 for any request outside /ledger/.
func TestEverythingWorksBelowAPathOfNginx(t *testing.T) {
	b := openTab(t, desktopWidth, desktopHeight)
	n, receipt := recordedText(t)
	base, id := startNginx(t, n.url)+"/ledger", receipt.Transaction.ID().String()
	b.beforeEachPage(`delete window.EventSource`) // so events come by WebSocket, or not at all
	b.open(base)
	b.awaitText("#connection", "live")
	for _, view := range []string{"wall", "chain", "block/1", "tx/" + id, "receipt/" + id, "account/" + string(receipt.Transaction.From), "pool", "forks", "peers", "records"} {
		b.view("#/" + view)
		b.await(`[...document.images].every((e) => e.naturalWidth > 0)`)
		if wrong := eval[string](b, `document.querySelector("main .error:not([hidden])")?.textContent ?? ""`); wrong != "" {
			t.Errorf("%s: %s", view, wrong)
		}
	}
	b.do(chromedp.Click(chromedp.CSS("#makekey")))
	b.paste("#data", "through the proxy")
	b.do(chromedp.Click(chromedp.CSS("#record")))
	b.awaitText(".said", "waiting for a block")
	n.mine(4, "", 1)
	b.awaitText(".said", "block 9")
	checkLinks := func() {
		for _, link := range eval[[]string](b, `[...document.querySelectorAll("[href], [src]")].map((e) => e.href || e.src)`) {
			if !strings.HasPrefix(link, base+"/") {
				t.Errorf("a link leads to %s", link)
			}
		}
	}
	checkLinks()
	b.do(chromedp.Navigate(eval[string](b, `document.querySelector("footer a").href`)))
	b.awaitText("#routes", "/v1/status")
	checkLinks()
	for _, wrong := range b.pageErrors() {
		if !strings.Contains(wrong, "/favicon.ico") { // the browser's own guess
			t.Errorf("error of the page: %s", wrong)
		}
	}

	resp, _ := fetch(t, base+"/v1/headers?from=0&limit=1")
	if link := resp.Header.Get("Link"); link != `</ledger/v1/headers?from=1&limit=1>; rel="next"` {
		t.Errorf("got the link %s", link)
	}
	for e, err := range client.New(base).Events(t.Context(), n.Rules().Genesis().Cursor(), client.EventBlock) {
		if err != nil || e.At != (chain.Cursor{Height: 1, Hash: receipt.Header.Hash}) {
			t.Errorf("want block 1 as a server-sent event, got %v, %v", e.At, err)
		}
		break
	}
}

// TestLabWorksBelowAPathOfNginx: clients of a proxy can watch the lab, but not change it.
func TestLabWorksBelowAPathOfNginx(t *testing.T) {
	b := openTab(t, desktopWidth, desktopHeight)
	b.open(startNginx(t, startLab(t, 2, time.Second)) + "/ledger/#/lab")
	b.awaitText(".agreement", "2 nodes follow the same chain.")
	b.do(chromedp.Click(chromedp.CSS("#do-split")))
	b.awaitText("#watch", "this request needs a token")
}

func TestLostConnectionDoesNotCoverTheLogoOnAPhone(t *testing.T) {
	b := openTab(t, phoneWidth, phoneHeight)
	server := newServer(t, api.New(newOffice(t).Node, api.Config{}))
	b.open(server.URL + "/")
	b.awaitText("#connection", "live")
	server.stop()
	b.awaitText("#connection", "connection lost")
	b.save("connection-lost")
	if eval[bool](b, `((logo) => logo.scrollWidth > logo.clientWidth)(document.querySelector("body > header > :first-child"))`) {
		t.Error("the logo has no room beside the state of the connection")
	}
}
