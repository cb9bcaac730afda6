package system_test

import (
	"context"
	"os/exec"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/lp2pnode/lp2pnode/node/nodetest"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// openBrowser returns the context of a tab in a new Chromium.
func openBrowser(t *testing.T) context.Context {
	t.Helper()
	tier.Need(t, tier.Browser)
	path, err := exec.LookPath("chromium-headless-shell")
	if err != nil {
		path, err = exec.LookPath("chromium")
	}
	if err != nil {
		t.Skip("NOT TESTED: the page in a browser:", err)
	}
	options := append(chromedp.DefaultExecAllocatorOptions[:], chromedp.ExecPath(path), chromedp.NoSandbox, chromedp.DisableGPU,
		chromedp.Flag("disable-dev-shm-usage", true), chromedp.WSURLReadTimeout(time.Minute))
	for range 3 { // On a busy machine, Chromium sometimes hangs while it starts.
		browser, stopBrowser := chromedp.NewExecAllocator(context.Background(), options...)
		tab, closeTab := chromedp.NewContext(browser)
		t.Cleanup(stopBrowser)
		t.Cleanup(closeTab)
		if err = chromedp.Do(tab); err == nil {
			return tab
		}
	}
	t.Fatal(err)
	return nil
}

// verdictInBrowser follows a sign-in link, gives a proof and its document to the view Records, and returns the verdict's
// first line.
func verdictInBrowser(t *testing.T, link, proof, document string) (verdict string) {
	t.Helper()
	tab := openBrowser(t)
	evaluate := func(expression string) string {
		text, _ := chromedp.Run(tab, chromedp.Evaluate[string](expression)) // It fails while the page loads itself again.
		return text
	}
	defer func() {
		if t.Failed() {
			t.Logf("the page shows:\n%s", evaluate("document.body.innerText"))
		}
	}()
	if err := chromedp.Do(tab, chromedp.Navigate(link)); err != nil {
		t.Fatal(err)
	}
	nodetest.Await(t, "the page", func() bool { return evaluate(`document.body.dataset.ready ?? ""`) == "true" })
	nodetest.Await(t, "the view Records", func() bool { return evaluate(`document.querySelector("#findfile")?.id ?? ""`) != "" })
	if err := chromedp.Do(tab, chromedp.SetUploadFiles(chromedp.CSS("#findfile"), []string{proof, document})); err != nil {
		t.Fatal(err)
	}
	nodetest.Await(t, "a verdict", func() bool {
		verdict = evaluate(`document.querySelector(".verdict .lead")?.textContent ?? ""`)
		return verdict != ""
	})
	return verdict
}
