package web_test

import (
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"net/http"
	"net/http/httputil"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/lp2pnode/lp2pnode/api"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/defaults"
	"github.com/lp2pnode/lp2pnode/internal/token"
)

// The seeds of keys that the tests of the administration admit.
const (
	secondWriter = 60 + iota
	thirdWriter
)

// exportedSeed returns the key of a seed as lp2pnode key export --no-passphrase prints it.
func exportedSeed(seed byte) string {
	key, _ := keyOf(seed)
	return exportedKey(key)
}

// requestLine returns the request of a key to write for north.
func (n *liveNode) requestLine(seed byte) string {
	return n.Rules().SignWriterRequest("north", seedOf(seed)).String()
}

// recordRequests serves a node's API at another origin, so that a tab there has a storage of its own. received returns
// all requests so far, with their headers and bodies.
func (n *liveNode) recordRequests() (origin string, received func() string) {
	var mu sync.Mutex
	var all strings.Builder
	node := api.New(n.Node, api.Config{})
	server := newServer(n.t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		request, err := httputil.DumpRequest(r, true)
		if err != nil {
			panic(http.ErrAbortHandler) // the browser has left
		}
		mu.Lock()
		all.Write(request)
		mu.Unlock()
		node.ServeHTTP(w, r)
	}))
	return server.URL, func() string {
		mu.Lock()
		defer mu.Unlock()
		return all.String()
	}
}

// signInLink returns the link that lp2pnode token add prints.
func (n *liveNode) signInLink(origin, name string) string {
	n.t.Helper()
	secret, _, err := token.SetOf(n).Add(name, false)
	if err != nil {
		n.t.Fatal(err)
	}
	return origin + "/#token=" + secret
}

// pressButton presses a button or a link as soon as it is there.
func (b *tab) pressButton(selector string) {
	b.t.Helper()
	b.await(fmt.Sprintf(`((e) => (e?.click(), e))(document.querySelector(%s))`, quote(selector)))
}

// enterKey answers the question of the form with a key.
func (b *tab) enterKey(key string) {
	b.t.Helper()
	b.await(`document.querySelector("#order button:enabled")`)
	b.paste("#adminkey", key)
	b.do(chromedp.KeyEvent(kb.Enter))
}

// admit sends the order that admits a key to north, and waits until the node has it.
func (b *tab) admit(line, holder string) {
	b.t.Helper()
	b.paste("#writerline", line)
	b.awaitText("#order h2", "Admit this key to north?")
	b.paste("#holder", holder)
	b.enterKey(exportedSeed(northAdmin))
	b.awaitText("#outcomes", holder)
}

// browserContents is everything that a page has stored or shows, including the values of its fields.
const browserContents = `(async () => {
	const result = (request) => new Promise((done) => { request.onsuccess = () => done(request.result); });
	const found = [{ ...localStorage }, { ...sessionStorage }, document.cookie, location.href, history.state, await caches.keys(),
		document.documentElement.outerHTML, [...document.querySelectorAll("input, textarea")].map((e) => e.value)];
	for (const { name } of await indexedDB.databases()) {
		const database = await result(indexedDB.open(name));
		for (const store of database.objectStoreNames) found.push(await result(database.transaction(store).objectStore(store).getAll()));
	}
	return JSON.stringify(found);
})()`

// hasKey reports whether a text has the secret of a key in one of the usual encodings.
func hasKey(text string, seed byte) bool {
	exported := exportedSeed(seed)[:48] // the rest is the public key
	decimal := strings.Join(strings.Fields(strings.Trim(fmt.Sprint(seedOf(seed)), "[]")), ",")
	forms := []string{exported, url.QueryEscape(exported), base64.RawStdEncoding.EncodeToString(seedOf(seed)), hex.EncodeToString(seedOf(seed)), decimal}
	return slices.ContainsFunc(forms, func(form string) bool { return strings.Contains(text, form) })
}

func (n *liveNode) accountOf(address chain.Address) chain.Account {
	n.t.Helper()
	account, err := n.Ledger().Store().Account(address)
	if err != nil {
		n.t.Fatal(err)
	}
	return account
}

func TestAdministratorAdmitsAndRevokesAClerkAcrossAnOutageAndAReload(t *testing.T) {
	admin := openTab(t, phoneWidth, phoneHeight)
	nodes := startLedger(t, func(p *chain.Params) { p.Allocations[defaults.ClosedMark] = 0 })
	north := nodes[0]
	origin, received := north.recordRequests()
	_, administrator := keyOf(northAdmin)
	ordersBefore := north.accountOf(administrator).Nonce

	anna := openTab(t, phoneWidth, phoneHeight)
	anna.open(north.signInLink(north.url, "anna"))
	anna.pressButton("#makekey")
	anna.awaitText("#admission", "not admitted")
	anna.do(chromedp.Focus(chromedp.CSS("#organisation")), chromedp.KeyEvent("n"))
	anna.await(`document.querySelector("#request .copy")`)
	line := eval[string](anna, `document.querySelector("#request .copyable code").textContent`)
	annasKey := chain.Address(strings.Split(line, ":")[1])

	admin.open(north.signInLink(origin, "administrator"))
	admin.view("#/organisations")
	admin.changeView(func() { admin.pressButton(`[data-key="north"] > p > a[href="#/organisations/north"]`) })
	admin.admit("Please admit me:\n> "+line[:70]+"\n> "+line[70:]+"\nAnna", "Anna")
	admin.awaitText("#outcomes", "Anna now writes for north.")
	anna.awaitText("#admission", "Your key writes for north.")
	anna.recordFile("Contract 17.pdf")
	anna.awaitRow("Contract 17.pdf", "recorded")

	nodes[2].stop()
	nodes[3].stop()
	admin.admit(north.requestLine(secondWriter), "Ben")
	admin.pressButton(`button[data-key="` + string(annasKey) + `"]`)
	admin.awaitText("#order h2", "Revoke the key of Anna?")
	admin.awaitText("#order", "Contract 17.pdf")
	if got := eval[string](admin, `document.querySelector("#outcomes").textContent`); strings.Contains(got, "Anna") || !strings.Contains(got, "Ben will be") {
		t.Errorf("want only the order that waits below the next question, got %q", got)
	}
	admin.checkWords("revocation")
	admin.enterKey(exportedSeed(northAdmin))
	admin.awaitText("#outcomes", "Anna will be revoked when")
	admin.await(`document.querySelector(".unsettled")`)
	admin.checkWords("orders-in-an-outage")
	before := eval[string](admin, browserContents)

	admin.do(chromedp.Reload())
	admin.await(`document.querySelector(".unsettled")`)
	for _, repeated := range []string{line, north.requestLine(secondWriter), string(annasKey)} {
		admin.paste("#writerline", repeated)
		admin.await(`document.querySelector("#question > p")`)
	}
	admin.admit(north.requestLine(thirdWriter), "Cleo")
	nodes[2].restarted()
	admin.awaitText("#outcomes", "Cleo now writes for north.")
	admin.await(`!document.querySelector(".unsettled") && document.querySelectorAll("tbody button").length === 2`)
	anna.awaitText("#admission", "it is a revoked key of north")

	_, ben := keyOf(secondWriter)
	_, cleo := keyOf(thirdWriter)
	for address, want := range map[chain.Address]chain.WriterState{annasKey: chain.WriterRetired, ben: chain.WriterActive, cleo: chain.WriterActive} {
		if got := north.accountOf(address).Writer().State; got != want {
			t.Errorf("%s is %s, want %s", address, got, want)
		}
	}
	if orders := north.accountOf(administrator).Nonce - ordersBefore; orders != 4 {
		t.Errorf("the chain has %d orders, want 4", orders)
	}
	after := eval[string](admin, browserContents)
	if !strings.Contains(received(), string(annasKey)+`\"}`) || !strings.Contains(after, "lp2pnode.label "+string(ben)) {
		t.Error("the test does not see the bodies of the requests, or the storage")
	}
	for place, text := range map[string]string{"a request": received(), "the browser before the reload": before, "the browser": after} {
		if hasKey(text, northAdmin) {
			t.Errorf("the administration key is in %s", place)
		}
	}
	admin.checkPage(origin)
}

func TestFormSendsNothingThatTheAdministratorCannotMean(t *testing.T) {
	b := openTab(t, phoneWidth, phoneHeight)
	n := newOffice(t)
	origin, received := n.recordRequests()
	_, clerksKey := keyOf(clerk)
	b.open(origin + "/#/organisations/north")

	b.paste("#writerline", n.requestLine(clerk))
	b.awaitText("#question .note", "This key is already admitted.")
	b.paste("#writerline", "north")
	b.awaitText("#question .error", "whole line")
	b.paste("#writerline", n.requestLine(secondWriter))
	for key, refusal := range map[string]string{
		exportedSeed(southAdmin): "not the administration key of north", exportedSeed(clerk): "not the administration key of north",
		"a passphrase": "Paste the line that", "-----BEGIN AGE ENCRYPTED FILE-----": "This key is encrypted.",
	} {
		b.enterKey(key)
		b.awaitText("#order .error", refusal)
		b.awaitText("#order .error", "“lp2pnode key export admin --no-passphrase”")
	}
	eval[string](b, `document.querySelector("#holder").value = `+quote(exportedSeed(northAdmin))) // An extension may send no event.
	b.enterKey(exportedSeed(northAdmin))
	b.awaitText("#order .error", "had a secret key in it")
	b.checkWords("admission-refused")
	if hasKey(eval[string](b, browserContents), northAdmin) {
		t.Error("the browser has the administration key")
	}

	n.receipt(n.send(clerk, chain.Transaction{Data: `{"files":2,"root":"` + strings.Repeat("ab", 32) + `"}`}).ID())
	b.pressButton(`button[data-key="` + string(clerksKey) + `"]`)
	b.awaitText("#order h2", "Revoke this key?")
	b.awaitText("#order", "is: an archive of 2 files")
	n.receipt(n.order(northAdmin, chain.RevokeWriterOrder(clerksKey, 1)).ID())
	b.enterKey(exportedSeed(northAdmin))
	b.awaitText("#outcomes", "stays marked as stolen since block 1. Nothing was sent.")
	if requests := received(); strings.Contains(requests, "POST ") || hasKey(requests, northAdmin) {
		t.Errorf("the page has sent an order or the key:\n%s", requests)
	}

	eval[bool](b, losePosts)
	b.paste("#writerline", n.requestLine(secondWriter))
	b.enterKey(exportedSeed(northAdmin))
	b.awaitText("#order .error", "because the node does not answer. It is safe to try again.")
}

func TestKeyInAFieldThatIsNotMeantForItGoesNowhere(t *testing.T) {
	b := openTab(t, desktopWidth, desktopHeight)
	n := newOffice(t)
	origin, received := n.recordRequests()
	b.open(origin + "/#/organisations/north")
	for _, field := range []string{"#writerline", "#search"} {
		b.paste(field, exportedSeed(northAdmin))
		if why := eval[string](b, `document.activeElement.validationMessage`); !strings.Contains(why, "not meant for a secret key") {
			t.Errorf("%s says %q", field, why)
		}
		b.do(chromedp.KeyEvent(kb.Enter))
		if hasKey(eval[string](b, browserContents), northAdmin) {
			t.Errorf("%s has kept the key", field)
		}
	}
	b.paste("#search", "south")
	b.do(chromedp.KeyEvent(kb.Enter))
	b.awaitText("h1", "Organisation south")
	if hasKey(received(), northAdmin) {
		t.Error("the key is in a request")
	}
}

func TestFormIsAbsentWhereTheKeyWouldNotBeSafe(t *testing.T) {
	b := openTab(t, desktopWidth, desktopHeight)
	n := newOffice(t)
	const controls = `document.querySelectorAll("#writerline, tbody button").length`
	ofSouth := n.withFields("/v1/validators", func(int) map[string]any {
		return map[string]any{"validators": []map[string]any{{"address": n.ID(), "power": 1, "own": true, "connected": true, "organisation": "south"}}}
	})
	ended := n.withFields("/v1/status", func(int) map[string]any { return map[string]any{"ended": map[string]any{"height": 2, "timestamp": 1}} })
	ending := n.withFields("/v1/status", func(int) map[string]any {
		return map[string]any{"votes": []map[string]any{{"kind": "end", "goal": "end the ledger", "detail": "it is decided", "decided_at": 9}}}
	})
	for page, want := range map[string]int{
		n.url + "/#/organisations/north": 2, n.url + "/?#/organisations/nobody": 0, ended + "/#/organisations/north": 0,
		ofSouth + "/#/organisations/north": 0, ofSouth + "/?#/organisations/south": 1, ending + "/#/organisations/north": 0,
	} {
		b.open(page)
		if got := eval[int](b, controls); got != want {
			t.Errorf("%s has %d controls, want %d", page, got, want)
		}
	}
	b.beforeEachPage(`Object.defineProperty(window, "isSecureContext", { value: false })`) // loopback always is one
	b.open(n.url + "/?insecure#/organisations/north")
	b.pressButton("#administration summary")
	b.awaitText("#administration", "This needs HTTPS")
	if got := eval[int](b, controls); got != 0 {
		t.Errorf("over plain HTTP, the page has %d controls", got)
	}
}

func TestPageWarnsOfAnImportedAdministrationKey(t *testing.T) {
	b := openTab(t, phoneWidth, phoneHeight)
	_, administrator := keyOf(northAdmin)
	n := newOffice(t, func(p *chain.Params) { p.Allocations[administrator] = 100 })
	for seed, view := range map[byte]string{northAdmin: "pay", southAdmin: "records", clerk: "records"} {
		b.open(fmt.Sprintf("%s/?%d#/%s", n.url, seed, view))
		b.paste("#importkey", exportedSeed(seed))
		b.do(chromedp.KeyEvent(kb.Enter))
		b.await(`document.querySelector("#amount, #admission .organisation")`)
		if warns := strings.Contains(b.text(), "this browser stores it unencrypted"); warns != (seed != clerk) {
			t.Errorf("with the key %d, the view %s says:\n%s", seed, view, b.text())
		}
		if !hasKey(eval[string](b, browserContents), seed) {
			t.Errorf("the key %d is not stored", seed)
		}
		b.save(fmt.Sprint("imported-", seed))
		eval[bool](b, `(localStorage.clear(), true)`)
	}
}

func TestNameOfAWriterIsCorrectedAndShownWithItsRecords(t *testing.T) {
	b := openTab(t, phoneWidth, phoneHeight)
	n := newOffice(t)
	n.receipt(n.send(clerk, chain.Transaction{Data: "minutes"}).ID())
	b.open(n.url + "/#/organisations/north")
	for _, name := range []string{"Hanna", "Anna Berg"} {
		b.paste("#writerline", n.requestLine(clerk))
		b.await(`document.querySelector("#rename")`)
		eval[string](b, `document.querySelector("#holder").value = `+quote(exportedSeed(northAdmin)))
		b.pressButton("#rename button")
		b.awaitText("#outcomes .error", "had a secret key in it")
		b.paste("#holder", name)
		b.checkWords("rename")
		b.pressButton("#rename button")
		b.awaitText(`[data-key="north"] table`, name)
	}
	b.view("#/records")
	b.awaitText("#list tbody", "Anna Berg")
	b.checkWords("named-records")
}
