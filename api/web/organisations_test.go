package web_test

import (
	"bytes"
	"crypto/ed25519"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/chain"
	verdict "github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/internal/defaults"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
)

// The seeds of keys on the chain of newConsortium.
const (
	northAdmin = iota + 1
	southAdmin
	minorValidator
	eastAdmin
)

// producerConfig returns the settings of a node that produces blocks, without its chain and its key.
func producerConfig(t testing.TB, name string) node.Config {
	t.Helper()
	cfg := nodetest.Config()
	cfg.Params, cfg.Agent, cfg.FS, cfg.Mine, cfg.MineEmpty = params(), "lp2pnode/1.0 "+name, vfs.NewMem(), true, false
	if err := cfg.FS.MkdirAll("/lp2pnode", 0o700); err != nil {
		t.Fatal(err)
	}
	return cfg
}

// validatorConfig returns the settings of a validator without its chain, and its address.
func validatorConfig(t testing.TB, name string) (node.Config, chain.Address) {
	t.Helper()
	cfg := producerConfig(t, name)
	me, err := node.Address(cfg)
	if err != nil {
		t.Fatal(err)
	}
	return cfg, me
}

// consortiumParams returns a chain with a schedule and two organisations, which still needs its validators.
func consortiumParams() chain.Params {
	address := func(seed byte) chain.Address { _, a := keyOf(seed); return a }
	p := params()
	p.Consensus, p.BlockIntervalMS, p.InitialDifficulty, p.RetargetWindow, p.Reward = "authority", 200, 1, 0, 0
	p.Allocations, p.Validators = map[chain.Address]uint64{}, chain.Validators{}
	p.Organisations = map[string]chain.Address{"north": address(northAdmin), "south": address(southAdmin)}
	return p
}

// newConsortium starts a node that makes all blocks final, on a chain with a schedule and two organisations.
func newConsortium(t testing.TB, changes ...func(*chain.Params)) *liveNode {
	t.Helper()
	cfg, me := validatorConfig(t, "one")
	_, minor := keyOf(minorValidator)
	cfg.Params = consortiumParams()
	cfg.Params.Validators = chain.Validators{me: 9, minor: 1}
	p := &cfg.Params
	for _, change := range changes {
		change(p)
	}
	cfg.MembersOnly = defaults.Closed(cfg.Params)
	n := openNode(t, cfg)
	n.run()
	return n
}

func seedOf(key byte) []byte { return bytes.Repeat([]byte{key}, ed25519.SeedSize) }

func (n *liveNode) order(seed byte, data string) *chain.Transaction {
	n.t.Helper()
	return n.send(seed, chain.Transaction{To: chain.SystemAddress, Data: data})
}

// receipt waits for the receipt of a transaction.
func (n *liveNode) receipt(id chain.Hash) (r *chain.Receipt) {
	n.t.Helper()
	n.until("a receipt of "+id.Short(), func() bool {
		r, _ = n.Ledger().Receipt(id)
		return r != nil && r.Finality != nil
	})
	return r
}

// checkWords fails if a view of a consortium speaks of mining or coins, or is not accessible.
func (b *tab) checkWords(screen string) {
	b.t.Helper()
	if found := regexp.MustCompile(`(?i).*(\bmin(e|ed|ers?|ing)\b|hash rate|H/s|difficulty|\b(fees?|units?|coins?|balance|pay)\b).*`).FindString(b.text()); found != "" {
		b.t.Errorf("%s says %q", screen, found)
	}
	for _, wrong := range eval[[]string](b, audit) {
		b.t.Errorf("%s: %s", screen, wrong)
	}
	b.save("organisations-" + screen)
}

// getAdmitted chooses a file, creates a key in the page, and lets north add it with the line that the page shows.
func (b *tab) getAdmitted(n *liveNode) chain.Address {
	b.t.Helper()
	b.choose("#findfile", "final.txt", []byte("final"))
	b.awaitRow("final.txt", "new")
	b.checkWords("newcomer")
	b.do(chromedp.Click(chromedp.CSS("#makekey")))
	b.awaitText("#admission", "Your key is not admitted yet.")
	if eval[bool](b, `document.querySelector(".offer").checkVisibility()`) {
		b.t.Error("a key that is not admitted can try to record")
	}
	b.do(chromedp.Focus(chromedp.CSS("#organisation")), chromedp.KeyEvent("n"))
	b.await(`document.querySelector("#request .copy")`)
	b.checkWords("request")
	request, err := chain.ParseWriterRequest(eval[string](b, `document.querySelector("#request .copyable code").textContent`))
	if err != nil {
		b.t.Fatal(err)
	}
	n.order(northAdmin, chain.AddWriterOrder(request))
	b.awaitText("#admission", "Your key writes for north.")
	return request.Key
}

// recordVersion records the file of getAdmitted about the subject, by keyboard.
func (b *tab) recordVersion(n *liveNode) *chain.Receipt {
	b.t.Helper()
	b.paste(".offer input", testSubject)
	b.do(chromedp.KeyEvent(kb.Enter))
	b.awaitRow("final.txt", "recorded")
	id, err := chain.ParseHash(eval[string](b, `document.querySelector(".actions a").hash.slice(-64)`))
	if err != nil {
		b.t.Fatal(err)
	}
	receipt := n.receipt(id)
	if want, _ := version("final").Encode(); receipt.Transaction.Data != want {
		b.t.Errorf("want %s, got %s", want, receipt.Transaction.Data)
	}
	return receipt
}

func (b *tab) checkCertificate(wanted ...string) {
	b.t.Helper()
	call(b, emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{Media: "print"})
	for _, text := range append(wanted, "Certificate of a record", "Organisation\nnorth") {
		if paper := b.text(); !strings.Contains(paper, text) {
			b.t.Errorf("want %q on paper, got:\n%s", text, paper)
		}
	}
	b.save(fmt.Sprint("organisations-certificate", len(wanted)))
	call(b, emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{})
}

func TestKeyOfThePageWritesForAnOrganisationUntilItIsStolen(t *testing.T) {
	b := openTab(t, desktopWidth, desktopHeight)
	n := newConsortium(t)
	first := n.sendRecord(northAdmin, version("draft"))
	n.sendRecord(southAdmin, verdict.Record{Subject: testSubject, Withdrawn: true}) // withdraws nothing of north
	n.order(minorValidator, chain.AdministratorOrder(n.Rules().SignWriterRequest("east", seedOf(eastAdmin))))
	b.open(n.url + "/#/records")
	key := b.getAdmitted(n)
	receipt := b.recordVersion(n)
	b.checkWords("admitted")
	id := chain.NewTransaction(receipt.Transaction).ID().String()

	b.choose("#findfile", "copy.txt", []byte("draft"))
	b.awaitRow("copy.txt", "recorded")
	b.press("copy.txt", "summary") // A click would miss it if the list of records moves it.
	b.awaitText(".versions h3", "signed by north")
	if got := b.statuses(".versions"); !slices.Equal(got, []string{"unknown", "replaced"}) { // the node has no peers
		t.Errorf("want the versions of both keys of north, got %q", got)
	}
	b.view("#/receipt/" + id)
	b.awaitText("#verdict", " UTC, from north; no file was compared.")
	b.checkCertificate(" UTC, from north; no file was compared.")
	b.paste("#from", "south")
	b.awaitText("#verdict", "NOT VALID: the record is not from south.")

	b.view("#/records")
	b.awaitText("#admission", "Your key writes for north.")
	n.order(northAdmin, chain.RevokeWriterOrder(key, receipt.Header.Height))
	b.awaitText("#admission", "north has reported it as stolen")
	b.await(`!document.querySelector(".offer").checkVisibility()`)
	waiting := n.Rules().Sign(chain.Transaction{Data: "after a gap", Nonce: 2}, seedOf(southAdmin))
	if err := n.SubmitTransaction(t.Context(), waiting); err != nil {
		t.Fatal(err)
	}
	b.checkViewsOfTheft(key, id, receipt.Header.Height)
	b.view("#/receipt/" + first.ID().String())
	b.awaitText("#verdict", " UTC, from north; no file was compared.") // a stolen key replaces nothing
	b.checkPage(n.url)

	inBothPages(b, n.url, func(offline bool) {
		end := ", from north, but its key was reported stolen for that time; no file was compared."
		notice := fmt.Sprintf("stolen since block %d.", receipt.Header.Height)
		if offline {
			end, notice = " UTC, from north; no file was compared.", "or reported its key as stolen"
			b.choose("#genesisfile", "genesis.json", n.Rules().Params.Canonical())
		}
		b.choose("#receiptfile", "receipt.json", receipt.Canonical())
		if !offline {
			b.awaitText("#verdict", "NOT VALID: stolen: ")
			eval[bool](b, `(document.querySelector("#acceptstolen").click(), true)`)
		}
		b.awaitText("#verdict", end)
		b.checkCertificate(end, notice)
	})
}

// checkViewsOfTheft visits the views that show the record of a stolen key.
func (b *tab) checkViewsOfTheft(key chain.Address, id string, height uint64) {
	b.t.Helper()
	for screen, hash := range map[string]string{
		"block": fmt.Sprint("#/block/", height), "transaction": "#/tx/" + id, "account": "#/account/" + string(key),
		"history": "#/history/" + url.PathEscape(testSubject), "all": "#/organisations",
	} {
		b.view(hash)
		b.awaitText("main .organisation", "north")
		b.awaitText("main .tag.stolen", "stolen")
		b.checkWords(screen)
	}
	for _, screen := range []string{"network", "chain", "forks", "pool"} {
		b.view("#/" + screen)
		b.checkWords(screen)
	}
	b.awaitText(`td[data-label="From"]`, "south")
	b.do(chromedp.EmulateViewport(phoneWidth, phoneHeight))
	b.view("#/organisations")
	b.awaitText("#votes", "admit east with the administration key")
	b.awaitText("#votes", "1 of 7 needed votes")
	b.checkWords("phone")
	if eval[bool](b, `((nav) => nav.scrollWidth > nav.clientWidth)(document.querySelector("header nav"))`) {
		b.t.Error("the tabs do not fit on a phone")
	}
	b.do(chromedp.EmulateViewport(desktopWidth, desktopHeight))
	b.paste("#search", "South")
	b.do(chromedp.KeyEvent(kb.Enter))
	b.awaitText("h1", "Organisation south")
	b.paste("#search", "dra")
	b.do(chromedp.KeyEvent(kb.Enter))
	b.await(`document.querySelectorAll("#list tbody tr").length === 1`)
	b.awaitText("#list tbody", "draft.txt")
}
