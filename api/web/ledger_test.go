package web_test

import (
	"crypto/sha256"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	verdict "github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

var founders = []string{"north", "east", "south", "west"}

const firstNodeKey = 40 // the seed of north's node key in startLedger; the other founders have the next ones

// startLedger starts a validator for each of the founders, and has them adopt rules 2. The administrator of founder i has
// the seed i+1.
func startLedger(t *testing.T, changes ...func(*chain.Params)) (nodes []*liveNode) {
	t.Helper()
	p := consortiumParams()
	p.ChainID = "union"
	p.Organisations = map[string]chain.Address{}
	for _, change := range changes {
		change(&p)
	}
	var configs []node.Config
	for i, name := range founders {
		key, address := keyOf(firstNodeKey + byte(i))
		cfg := producerConfig(t, name)
		cfg.NodeSigner = key
		configs = append(configs, cfg)
		p.Validators[address] = 1
		_, p.Organisations[name] = keyOf(byte(i + 1))
	}
	for i, cfg := range configs {
		cfg.Params = p
		cfg.MembersOnly = true // the first one becomes the owner
		n := openNode(t, cfg, nodes[:i]...)
		n.run()
		nodes = append(nodes, n)
	}
	for _, n := range nodes {
		n.until("connect to the others", func() bool { return len(n.Network().NodesAndReaders()) == len(nodes)-1 })
	}
	for _, n := range nodes {
		if err := n.Adoption().Consent(t.Context(), chain.PairRules, false); err != nil {
			t.Fatal(err)
		}
	}
	for _, n := range nodes {
		n.until("rules 2", func() bool { return n.Ledger().RulesVersion() == chain.PairRules })
	}
	return nodes
}

// namedRecord is the transaction that records a file, with the name of that file.
type namedRecord struct {
	id   chain.Hash
	name string
}

// lastRecords has the record that each writer submitted last.
type lastRecords map[chain.Address]namedRecord

// newestOf waits until the records are final, and returns the name of the one that the ledger has last. That need not be
// the one that was submitted last, because organisations take turns in a block.
func (n *liveNode) newestOf(records lastRecords) (name string) {
	n.t.Helper()
	var newest []uint64
	for _, r := range records {
		receipt := n.receipt(r.id)
		position := []uint64{receipt.Header.Height, receipt.TxIndex}
		if slices.Compare(position, newest) > 0 {
			newest = position
			name = r.name
		}
	}
	return name
}

// keepRecording submits records of all founders at a steady rate. stop returns the last one of each founder.
func (n *liveNode) keepRecording(perSecond int) (stop func() lastRecords) {
	kinds := []string{"Delivery note %04d.pdf", "Invoice 2026-%04d.pdf", "Minutes of the meeting of the board, with appendix %d.pdf"}
	nonces := make([]uint64, len(founders))
	for i := range nonces {
		_, address := keyOf(byte(i + 1))
		account, err := n.Ledger().Account(address)
		if err != nil {
			n.t.Fatal(err)
		}
		nonces[i] = account.NextNonce
	}
	var stopping atomic.Bool
	var running sync.WaitGroup
	last := lastRecords{}
	running.Go(func() {
		began := time.Now()
		tick := time.Tick(max(time.Second/time.Duration(perSecond), 20*time.Millisecond))
		for sent := 0; sent == 0 || !stopping.Load(); <-tick {
			var due []*chain.Transaction
			for ; sent <= int(time.Since(began).Seconds()*float64(perSecond)); sent++ {
				writer := sent % len(founders)
				name := fmt.Sprintf(kinds[sent%len(kinds)], sent)
				data, _ := verdict.Record{File: &verdict.File{Name: name, SHA256: sha256.Sum256([]byte(name)), Size: uint64(48_000 + sent%7*31_000)}}.Encode() // it is valid
				tx := n.Rules().Sign(chain.Transaction{Data: data, Nonce: nonces[writer]}, seedOf(byte(writer+1)))
				due = append(due, tx)
				last[tx.From] = namedRecord{id: tx.ID(), name: name}
				nonces[writer]++
			}
			for _, err := range n.SubmitTransactions(n.t.Context(), due...) {
				if err != nil && n.t.Context().Err() == nil {
					n.t.Error(err)
					return
				}
			}
		}
	})
	stop = func() lastRecords {
		stopping.Store(true)
		running.Wait()
		return last
	}
	n.t.Cleanup(func() { stop() })
	return stop
}

// memberRows returns the text of each row of the members.
func (b *tab) memberRows() []string {
	b.t.Helper()
	return eval[[]string](b, `[...document.querySelectorAll("#members tbody tr")].map((row) => row.innerText.replace(/\s+/g, " ").trim())`)
}

// watchCalm watches the view Ledger while its list changes three times. It returns what has moved, overlapped or been
// animated. It measures from the top of the view, because a busy machine may cause a warning above it.
const watchCalm = `new Promise((done) => {
	const found = new Set();
	const boxes = () => [...document.querySelectorAll(".hero > *, .card, .fact, .join, #latest tbody td")];
	const top = () => document.querySelector(".view").getBoundingClientRect().top;
	const places = () => boxes().filter((e) => e.closest(".hero, .columns") && (innerWidth > 640 || e.tagName !== "TD"))
		.map((e) => e.getBoundingClientRect()).map((r) => [r.left, r.top - top(), r.width, r.height].map(Math.round).join()).join(" ");
	const first = places();
	let changes = 0;
	const observer = new MutationObserver(() => {
		if (places() !== first) found.add("the boxes have moved from " + first + " to " + places());
		if (document.getAnimations().some((a) => a.effect.target.closest(".view"))) found.add("an animation runs");
		for (const e of boxes()) for (const other of boxes().filter((o) => !o.contains(e) && !e.contains(o))) {
			const [a, b] = [e.getBoundingClientRect(), other.getBoundingClientRect()];
			if (a.left < b.right - 1 && b.left < a.right - 1 && a.top < b.bottom - 1 && b.top < a.bottom - 1) found.add("overlaps: " + e.innerText);
		}
		if (++changes < 3) return;
		observer.disconnect();
		done([...found]);
	});
	observer.observe(document.querySelector("#latest"), { childList: true, subtree: true });
})`

func TestFirstScreenOfABusyLedgerIsCalmAndTrue(t *testing.T) {
	b := openTab(t, desktopWidth, desktopHeight)
	nodes := startLedger(t)
	n := nodes[1]
	b.open(n.url + "/")
	if title := eval[string](b, `document.querySelector("h1").textContent`); title != "Ledger" {
		t.Fatalf("the first screen is %q", title)
	}
	b.awaitText("#members", "may record")
	want := []string{"east this node online may record", "north online may record", "south online may record", "west online may record"}
	if got := b.memberRows(); !slices.Equal(got, want) {
		t.Errorf("want the members %q, got %q", want, got)
	}
	b.awaitText("#margin", "1 of them may fail")
	b.awaitText("#working", "4 of 4")
	b.awaitText(".join", "run lp2pnode invite on the node of the network’s owner, north.")

	rates := []int{20}
	if tier.Asked(tier.Long) {
		rates = []int{2, 200}
	}
	for _, perSecond := range rates {
		stop := n.keepRecording(perSecond)
		b.await(`document.querySelectorAll("#latest tbody tr").length === 6 && !/^0$/.test(document.querySelector("#rate").innerText)`)
		for _, size := range [][2]int64{{phoneWidth, phoneHeight}, {desktopWidth, desktopHeight}} {
			b.do(chromedp.EmulateViewport(size[0], size[1]))
			for _, wrong := range eval[[]string](b, watchCalm) {
				t.Errorf("%d records a second, %d wide: %s", perSecond, size[0], wrong)
			}
			b.checkWords("busy")
		}
		b.awaitText("#latest tbody tr:first-child", n.newestOf(stop()))
	}

	b.view("#/chain")
	b.await(`[...document.querySelectorAll("#blocks tbody tr")].slice(0, 5).some((row) => /^\d*[13579]–\d*[02468]\D.*\d transaction/s.test(row.innerText.trim()))`)
	b.view("#/peers")
	b.await(`[...document.querySelectorAll('td[data-label="Height"]')].map((e) => e.innerText).join() === "in step,in step,in step"`)
	b.awaitText(`td[data-label="Found"]`, "by --bootstrap")
	if text := strings.ReplaceAll(b.text(), "by --bootstrap", ""); strings.Contains(text, "--bootstrap") || !strings.Contains(text, "lp2pnode invite") {
		t.Errorf("want an invitation as the only way to join, got %s", text)
	}
	b.checkPage(n.url)
}

func TestLedgerSaysWhatFillsTheDisk(t *testing.T) {
	b := openTab(t, desktopWidth, desktopHeight)
	n := newOffice(t)
	n.receipt(n.send(clerk, chain.Transaction{Data: "a record"}).ID())
	b.open(n.url + "/#/network")
	const facts = `[...document.querySelectorAll(".fact")].map((e) => [...e.children].map((c) => c.textContent).join("|"))`
	b.await(facts + `.some((text) => /^Size\|[\d.]+\s\w+\|The growth is shown once/.test(text))`)
	b.await(facts + `.includes("Records of the last week|north 100%|Hardly any are from another organisation.")`)

	// No disk of a test is that full, so the page gets the rest of the status from a script.
	b.beforeEachPage(`const nodeFetch = window.fetch;
		window.fetch = async (...args) => {
			const response = await nodeFetch(...args);
			if (!new URL(response.url).pathname.endsWith("/v1/status")) return response;
			const status = await response.json();
			status.store.days_left = 90;
			status.store.growth_unknown = false;
			status.store.organisations = [{ name: "south", share: 0.75 }, { name: "north", share: 0.25 }];
			status.notes = [{ name: "growth", code: "disk_forecast", detail: "soon", fix: "set a pace" }];
			return new Response(JSON.stringify(status), response);
		}`)
	b.do(chromedp.Reload())
	b.await(facts + `.some((text) => /It grows by about [1-9][\d.]*\s\w+ a day\./.test(text))`)
	b.awaitText(".fact", "The disk is full in 90 days. Advice: set a pace.")
	b.await(facts + `.includes("Records of the last week|south 75%|The others: north 25%.")`)
}

func TestLedgerKeepsTheLinkThatItsUserAimsAt(t *testing.T) {
	b := openTab(t, desktopWidth, desktopHeight)
	n := newOffice(t)
	n.send(clerk, chain.Transaction{Data: "the first"})
	b.open(n.url + "/#/network")
	b.awaitText("#latest tbody", "the first")
	b.await(`((link) => (link.focus(), link.matches(":focus-visible")))(document.querySelector("#latest tbody a"))`)
	n.send(clerk, chain.Transaction{Data: "the second"})
	b.await(`document.querySelector("#latest .paused")`)
	if got := eval[string](b, `document.activeElement.innerText`); got != "the first" {
		t.Errorf("the focus is on %q", got)
	}
	eval[bool](b, `(document.activeElement.blur(), true)`)
	b.awaitText("#latest tbody tr:first-child", "the second")
}

func TestLedgerRaisesNoAlarmForABlockThatWasNotFinal(t *testing.T) {
	b := openTab(t, desktopWidth, desktopHeight)
	n := newOffice(t)
	b.beforeEachPage(`window.WebSocket = class extends WebSocket { constructor(...args) { super(...args); window.socket = this; } }`)
	b.open(n.url + "/#/network")
	b.awaitText("#connection", "live")
	eval[bool](b, `socket.dispatchEvent(new MessageEvent("message", { data: '{"event":"revert","data":{"height":99,"hash":"ab","tx_count":0}}' }))`)
	n.send(clerk, chain.Transaction{Data: "a later record"})
	b.awaitText("main", "a later record")
	if slices.ContainsFunc(b.requests(), func(url string) bool { return strings.Contains(url, "/v1/reorgs") }) {
		t.Error("the page prepares a notice of the reorg")
	}
}

func TestPageNamesAMissingValidator(t *testing.T) {
	b := openTab(t, phoneWidth, phoneHeight)
	cfg, me := validatorConfig(t, "north")
	_, absent := keyOf(minorValidator)
	cfg.Params = consortiumParams()
	cfg.Params.Validators = chain.Validators{me: 9, absent: 1}
	var ahead atomic.Int64
	cfg.Now = func() time.Time { return time.Now().Add(time.Duration(ahead.Load())) }
	n := openNode(t, cfg)
	n.run()
	n.receipt(n.send(northAdmin, chain.Transaction{Data: "a text"}).ID())
	ahead.Store(int64(2 * time.Minute))
	// The node also complains that it has no peers, which would hide the fault.
	b.open(n.withFields("/v1/status", func(int) map[string]any { return map[string]any{"problems": nil, "cut_off": nil} }))
	if got := b.healthCodes(); !slices.Contains(got, "validator_missing") || strings.Contains(b.text(), "Nothing is wrong") {
		t.Fatalf("the page has the codes %q, and says %s", got, b.text())
	}
	b.awaitText("#margin", "no more may fail")
	b.awaitText("#working", "1 of 2")
	b.awaitText(`#members [data-state="missing"]`, "missing")
	b.awaitText("#latest", "a text")
	b.checkWords("missing")
}

func TestMinedChainOfMembersOffersOnlyAnInvitation(t *testing.T) {
	b := openTab(t, desktopWidth, desktopHeight)
	cfg := nodetest.Config()
	cfg.Params = params()
	cfg.MembersOnly = true
	n := openNode(t, cfg)
	b.open(n.url + "/")
	if text := eval[string](b, `document.querySelector(".join").innerText`); !strings.Contains(text, "lp2pnode invite on this node") || strings.Contains(text, "--bootstrap") {
		t.Errorf("the page says %q", text)
	}
	status, err := client.New(n.url).Status(t.Context())
	if err != nil || !status.MembersOnly || string(status.Owner) != n.ID() {
		t.Errorf("want a status that names the node as the owner, got %+v, %v", status, err)
	}
}

func TestLedgerWithCoinsAndWithoutOrganisationsListsItsValidators(t *testing.T) {
	b := openTab(t, desktopWidth, desktopHeight)
	n := newConsortium(t, func(p *chain.Params) {
		p.Organisations = nil
		p.Allocations = params().Allocations
	})
	n.send(1, chain.Transaction{To: chain.Address(n.ID()), Amount: 12, Data: "lunch"})
	b.open(n.url + "/")
	b.awaitText("#members", "one this node")
	b.awaitText("#members", "90\u202f%")
	b.awaitText("#coins", "12 coins")
	b.awaitText("#latest", "lunch")
	b.awaitText(".join", "lp2pnode --ephemeral --bootstrap "+n.Addrs()[0])
	b.prefer("color-scheme", "dark")
	for _, width := range []int64{desktopWidth, phoneWidth} {
		b.do(chromedp.EmulateViewport(width, desktopHeight))
		for _, wrong := range eval[[]string](b, audit) {
			t.Errorf("%d wide: %s", width, wrong)
		}
		b.save(fmt.Sprint("ledger-coins-", width))
	}
	b.checkPage(n.url)
}

// TestScreensOfALedger saves pictures of a ledger under two loads, and with one and two validators missing. It
// takes over three minutes.
func TestScreensOfALedger(t *testing.T) {
	if os.Getenv("LP2P_SCREENS") == "" {
		t.Skip("LP2P_SCREENS names no directory for the pictures")
	}
	nodes := startLedger(t)
	n := nodes[0]
	n.receipt(n.order(northAdmin, chain.AddWriterOrder(n.Rules().SignWriterRequest("north", seedOf(clerk)))).ID())
	shoot := func(name, condition string, views ...string) {
		t.Run(name, func(t *testing.T) {
			b := openTab(t, 1280, 860)
			b.open(n.url + "/")
			b.await(condition)
			for _, view := range views {
				b.view("#/" + view)
				for _, width := range []int64{phoneWidth, 1280} {
					b.do(chromedp.EmulateViewport(width, 860))
					b.save(fmt.Sprintf("ledger-%s-%s-%d", name, view, width))
				}
			}
		})
	}
	const rate = `Number(document.querySelector("#rate").innerText.replace(/\D/g, ""))`
	stop := n.keepRecording(2)
	shoot("2", rate+" >= 120", "network", "chain")
	stop()
	stop = n.keepRecording(200)
	shoot("200", rate+" >= 11000", "network", "chain", "peers", "records", "wall")
	stop()
	stop = n.keepRecording(2)
	nodes[3].stop()
	shoot("missing", `document.querySelector('[data-state="missing"]')`, "network")
	n.newestOf(stop())
	nodes[2].stop()
	t.Run("outage", func(t *testing.T) {
		b := openTab(t, phoneWidth, 640)
		b.openAsClerk(n.url + "/")
		b.recordFile("Contract 17.pdf")
		b.awaitText(".delay", "south and west are offline")
		b.saveWindow("page-outage")
	})
}
