package web_test

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/lp2pnode/lp2pnode/api/web"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
)

func itoa(n int) string { return strconv.Itoa(n) }

// classroom returns the network of a class after two hours. It has three nodes, a resolved
// fork and a recorded file.
func classroom(t *testing.T) (nodes []*liveNode, recorded *chain.Transaction, report []byte) {
	t.Helper()
	p := params()
	seed := newNode(t, p, "lp2pnode/1.0 teacher")
	seed.minesForItself = true
	rng := rand.New(rand.NewPCG(7, 26))
	seed.fill(700, func(i int) uint64 { return uint64(1000 + rng.ExpFloat64()*9200) })
	seed.run()
	nodes = []*liveNode{seed}
	for _, agent := range []string{"lp2pnode/1.0 window seat", "lp2pnode/1.0 back row"} {
		n := newNode(t, p, agent, nodes...)
		n.minesForItself = true
		n.run()
		nodes = append(nodes, n)
	}
	report = []byte("The report of group 4, as it was on Monday.\n")
	sum := sha256.Sum256(report)
	_, bob := keyOf(2)
	recorded = seed.send(1, chain.Transaction{Data: record("report-group-4.pdf", hex.EncodeToString(sum[:]), len(report))})
	seed.send(1, chain.Transaction{To: bob, Amount: 250, Fee: 2})
	tip := seed.mine(4, "hello from the lab", 1)
	follow(tip, nodes...)
	tip = seed.mine(5, "", 4)
	follow(tip, nodes...)
	// A node that was offline returns with a heavier branch.
	late := newNode(t, p, "lp2pnode/1.0 (library)")
	late.copyFrom(seed)
	seed.send(2, chain.Transaction{Data: "minutes of 28 November: the budget is agreed"})
	seed.mine(4, "", 1)
	tip = nodes[1].awaitTip(seed).mine(5, "", 1)
	follow(tip, nodes...)
	other := late.mine(6, "mined in the library", 3)
	back := newNode(t, p, "lp2pnode/1.0 (library)", nodes...)
	back.copyFrom(late)
	back.run()
	nodes = append(nodes, back)
	follow(other, nodes...)
	tip = nodes[1].mine(4, "", 2)
	follow(tip, nodes...)
	seed.send(1, chain.Transaction{To: bob, Amount: 12, Fee: 1, Data: "lunch"})
	return nodes, recorded, report
}

// copyFrom takes another node's best chain, as sync does.
func (n *liveNode) copyFrom(other *liveNode) {
	n.t.Helper()
	hashes, err := other.Ledger().Store().Hashes(1, 100_000)
	if err != nil {
		n.t.Fatal(err)
	}
	for _, hash := range hashes {
		b, err := other.Ledger().Store().Block(hash)
		if err != nil {
			n.t.Fatal(err)
		}
		if has, err := n.Ledger().Has(hash); err != nil || has {
			continue
		}
		if _, err := n.Ledger().AddBlocks(chain.Source{Origin: chain.FromSync, Peer: other.ID()}, b); err != nil {
			n.t.Fatal(err)
		}
	}
}

func (n *liveNode) awaitTip(other *liveNode) *liveNode {
	want := other.Ledger().Tip().Tip.Hash
	n.until("the tip of the other node", func() bool { return n.Ledger().Tip().Tip.Hash == want })
	return n
}

// healthy is a network after an hour, with a block every ten seconds on average. The node that
// it returns mines the next ones.
func healthy(t *testing.T) *liveNode {
	t.Helper()
	cfg := nodetest.Config()
	cfg.Params, cfg.Agent, cfg.Mine, cfg.MaxHashrate = params(), "lp2pnode/0.1.0 desk-7", true, 1500
	cfg.Params.ChainID, cfg.Params.InitialDifficulty = "our-lab", 12_000
	cfg.Params.Timestamp = uint64(time.Now().Add(-time.Hour).UnixMilli())
	n := openNode(t, cfg)
	n.minesForItself = true
	rng := rand.New(rand.NewPCG(7, 26))
	for {
		behind := uint64(time.Now().UnixMilli()) - n.Ledger().Tip().Tip.Timestamp
		if behind < 5000 {
			break
		}
		n.fill(1, func(int) uint64 { return min(behind, uint64(1000+rng.ExpFloat64()*9000)) })
	}
	n.run()
	for _, agent := range []string{"lp2pnode/0.1.0 desk-1", "lp2pnode/0.1.0 desk-2", "lp2pnode/0.1.0 library"} {
		peer := newNode(t, cfg.Params, agent, n)
		peer.minesForItself = true
		peer.run()
		peer.until("the mesh", func() bool { return len(peer.Network().Mesh()) > 0 })
		peer.until("the chain", func() bool { return peer.Ledger().Tip().Tip == n.Ledger().Tip().Tip })
		height := peer.mine(0, "", 1).Height
		n.until("the peer's block", func() bool { return n.Ledger().Tip().Tip.Height >= height })
	}
	n.until("three peers", func() bool { return len(n.Network().NodesAndReaders()) == 3 })
	_, bob := keyOf(2)
	n.send(2, chain.Transaction{Data: record("report.pdf", strings.Repeat("5e", 32), 48_200)})
	n.send(1, chain.Transaction{To: bob, Amount: 12, Fee: 1, Data: "lunch"})
	n.send(1, chain.Transaction{To: chain.Address(n.ID()), Amount: 250})
	mined := n.Ledger().Tip().Tip.Height + 3
	n.until("blocks of its own", func() bool { return n.Ledger().Tip().Tip.Height >= mined })
	return n
}

// offlineFiles writes the offline verifier and the receipt of a transaction, and returns their paths.
func offlineFiles(t *testing.T, n *liveNode, tx *chain.Transaction) (verifier, receipt string) {
	t.Helper()
	page, err := web.Checker(nil)
	if err != nil {
		t.Fatal(err)
	}
	r, err := n.Ledger().Receipt(tx.ID())
	if err != nil {
		t.Fatal(err)
	}
	verifier, receipt = filepath.Join(t.TempDir(), "verify.html"), filepath.Join(t.TempDir(), "receipt.json")
	write(t, verifier, page)
	write(t, receipt, r.Canonical())
	return verifier, receipt
}

// TestScreens saves pictures of each view in the directory LP2P_SCREENS.
func TestScreens(t *testing.T) {
	dir := os.Getenv("LP2P_SCREENS")
	if dir == "" {
		t.Skip("LP2P_SCREENS names no directory for the pictures")
	}
	nodes, recorded, report := classroom(t)
	n := nodes[0]
	file := filepath.Join(t.TempDir(), "report-group-4.pdf")
	if err := os.WriteFile(file, report, 0o600); err != nil {
		t.Fatal(err)
	}
	verifier, receipt := offlineFiles(t, n, recorded)
	calm, office := healthy(t), newOffice(t)
	office.sampleRecords()
	views := []struct{ name, hash string }{
		{"chain", "#/chain"},
		{"block", "#/block/701"},
		{"tx", "#/tx/" + recorded.ID().String()},
		{"page-forks", "#/forks"},
		{"peers", "#/peers"},
		{"records", "#/records"},
		{"receipt", "#/receipt/" + recorded.ID().String()},
		{"account", "#/account/" + string(recorded.From)},
		{"pool", "#/pool"},
		{"mine", "#/mine"},
		{"search", "#/search/0000…"},
	}
	for _, size := range []struct {
		name          string
		width, height int64
	}{{"wide", 1280, 860}, {"phone", 390, 844}, {"large", 1920, 1080}} {
		for _, scheme := range []string{"light", "dark"} {
			t.Run(size.name+"-"+scheme, func(t *testing.T) {
				shoot := func(b *tab, view string) {
					b.await(`!document.querySelector(".nodemap") || document.querySelector(".group")`)
					b.await(`!document.querySelector("#recent > div:empty")`)
					b.await(`document.getAnimations().every((a) => a.effect.target.closest(".bar"))`) // the bar moves until a block is late
					png, err := run(b, chromedp.FullScreenshot(100))
					if err != nil {
						t.Fatal(err)
					}
					if err := os.WriteFile(filepath.Join(dir, fmt.Sprintf("%s-%s-%s.png", view, size.name, scheme)), png, 0o600); err != nil {
						t.Fatal(err)
					}
				}
				b := openTab(t, size.width, size.height)
				b.prefer("color-scheme", scheme)
				b.open(calm.url + "/")
				b.view("#/network")
				shoot(b, "page-network")
				b.view("#/wall")
				shoot(b, "wall")
				b.view("#/pay")
				shoot(b, "pay-start")

				b = openTab(t, size.width, size.height)
				b.prefer("color-scheme", scheme)
				b.open(office.url + "/")
				for _, view := range []string{"network", "chain", "peers"} {
					b.view("#/" + view)
					shoot(b, "ledger-"+view)
				}

				follow(nodes[1].mine(4, "", 1), nodes...) // otherwise the page warns that nobody mines
				b = openTab(t, size.width, size.height)
				b.prefer("color-scheme", scheme)
				b.open(n.url + "/")
				for _, v := range views {
					b.view(v.hash)
					if v.name == "records" {
						b.do(chromedp.SetUploadFiles(chromedp.CSS("#findfile"), []string{file}))
						b.awaitText("#found", "On record")
					}
					if v.name == "mine" {
						b.awaitText("#said", "All blocks are valid")
						b.do(chromedp.SendKeys(chromedp.CSS("#note3"), "0"))
					}
					shoot(b, v.name)
				}
				me := eval[string](b, `import(new URL("keys.js", document.querySelector("script[src]").src)).then((keys) => (keys.makeKey(), keys.storedKey().address))`)
				n.send(1, chain.Transaction{To: chain.Address(me), Amount: 1000})
				follow(n.mine(4, "", 1), nodes...)
				b.view("#/pay/" + string(recorded.From))
				b.do(chromedp.SendKeys(chromedp.CSS("#amount"), "250"))
				shoot(b, "pay")
				b.do(chromedp.KeyEvent(kb.Enter))
				b.awaitText("#confirm", "Pay 250 coins?")
				shoot(b, "pay-confirm")
				b.checkPage(n.url)

				b.do(chromedp.Navigate("file://"+verifier), chromedp.SetUploadFiles(chromedp.CSS("#thefile"), []string{file}),
					chromedp.SetUploadFiles(chromedp.CSS("#receiptfile"), []string{receipt}))
				b.awaitText("#verdict", "NOT PROVED YET")
				shoot(b, "offline")

				b.open(startLab(t, 6, time.Second) + "/#/lab")
				b.await(`document.querySelectorAll(".blocks li").length > 3`)
				b.do(chromedp.Click(chromedp.CSS("#do-split")))
				b.awaitText(".events", "no longer reach")
				shoot(b, "lab")
			})
		}
	}
}

// saveWindow saves a picture of the first screen in the directory LP2P_SCREENS.
func (b *tab) saveWindow(name string) {
	b.t.Helper()
	eval[bool](b, `(document.activeElement.blur(), scrollTo(0, 0), true)`)
	png, err := run(b, chromedp.CaptureScreenshot())
	if err != nil {
		b.t.Fatal(err)
	}
	write(b.t, filepath.Join(os.Getenv("LP2P_SCREENS"), name+".png"), png)
}

// TestScreensOfRecords saves the pictures of the view Records and of the administrator's form that the manual has.
func TestScreensOfRecords(t *testing.T) {
	if os.Getenv("LP2P_SCREENS") == "" {
		t.Skip("LP2P_SCREENS names no directory for the pictures")
	}
	b, n := openTab(t, 1280, 800), newOffice(t)
	const signed, offer = "Contract 17.pdf", "Offer 2026-031.pdf"
	text := strings.Repeat("pay 100\n", 11_250)
	n.sampleRecords()
	receipt := n.receipt(n.send(clerk, chain.Transaction{Data: recordOfFile(signed, text)}).ID())
	files := writeFolder(t, map[string]string{signed: text, offer: text[:41_000], "altered/" + signed: "9" + text[1:], "receipt.json": string(receipt.Canonical())})
	b.open(n.url + "/#/records")
	b.do(chromedp.Click(chromedp.CSS("#makekey")))
	b.awaitText("#admission", "not admitted")
	b.do(chromedp.Focus(chromedp.CSS("#organisation")), chromedp.KeyEvent("n"))
	b.await(`document.querySelector("#request .copy")`)
	b.saveWindow("page-admission")

	b.do(chromedp.EmulateViewport(1280, 1320))
	b.openAsClerk(n.url + "/")
	b.drop("#findfile", filepath.Join(files, offer), filepath.Join(files, signed))
	b.awaitRow(offer, "new")
	b.awaitRow(signed, "recorded")
	b.awaitText("#list", signed)
	b.saveWindow("page-records")

	b.do(chromedp.EmulateViewport(phoneWidth, 780))
	b.open(n.url + "/")
	b.drop("#findfile", filepath.Join(files, "altered", signed), filepath.Join(files, "receipt.json"))
	b.awaitText("#verdict", "NOT VALID")
	b.saveWindow("page-phone")

	b.do(chromedp.EmulateViewport(phoneWidth, 1100))
	b.view("#/organisations/north")
	b.paste("#writerline", n.requestLine(secondWriter))
	b.awaitText("#order h2", "Admit")
	b.paste("#holder", "Anna")
	b.paste("#adminkey", exportedSeed(northAdmin))
	b.saveWindow("page-administration")
}
