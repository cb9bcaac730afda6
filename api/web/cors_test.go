package web_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/lp2pnode/lp2pnode/api"
	"github.com/lp2pnode/lp2pnode/chain"
)

// application is the script of a web application. Each function resolves to what the page has learnt.
const application = `
const call = (path, token, init = {}) => fetch(node + path, { ...init, headers: { ...init.headers, ...token && { Authorization: "Bearer " + token } } });
const show = (promise) => promise.then(async (r) => r.status + " " + await r.text(), () => "blocked");
const get = (path, token) => show(call(path, token));
const post = (path, token, body) => show(call(path, token, { method: "POST", headers: { "Content-Type": "application/json" }, body }));
const header = (path, token, name) => call(path, token).then((r) => r.headers.get(name), () => "blocked");
const events = (token) => call("/v1/events", token).then(async (r) => {
	const reader = r.body.pipeThrough(new TextDecoderStream()).getReader();
	const { value } = await reader.read();
	await reader.cancel();
	return value;
}, () => "blocked");
const verifyNoReceipt = () => import(node + "/web/lp2pnode.js").then(({ verify }) => verify(new Blob(["{}"]), { trust: "ab".repeat(32) }))
	.catch((error) => error.verdict?.code ?? "blocked");
const socket = (token) => new Promise((resolve) => {
	const s = new WebSocket(node.replace("http", "ws") + "/v1/events", ["lp2p", "lp2p." + token]);
	s.onmessage = (m) => { resolve(m.data); s.close(); };
	s.onerror = () => resolve("blocked");
});`

func TestOnlyPagesOfAnAllowedOriginCallTheNode(t *testing.T) {
	b := openTab(t, desktopWidth, desktopHeight)
	n, addToken := privateNode(t)
	n.send(1, chain.Transaction{Data: "an earlier record"})
	n.mine(4, "", 1)
	var nodeURL string
	page := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, "<!doctype html><title>Application</title><script>const node = %s;%s</script>", quote(nodeURL), application)
	})
	// The allowed origin is of another site than the node, and the other origin differs from the node's only in its port.
	allowed := strings.Replace(newServer(t, page).URL, "127.0.0.1", "localhost", 1)
	other := newServer(t, page).URL
	nodeURL = newServer(t, api.New(n.Node, api.Config{Token: n.APIToken(), CORSOrigins: []string{allowed}})).URL

	key, _ := keyOf(2)
	tx := n.Rules().Sign(chain.Transaction{Data: "from a page"}, key.Seed())
	fill := strings.NewReplacer("READER", quote(addToken("app", false)), "OPERATOR", quote(n.APIToken()), "TX", quote(string(tx.Raw())))
	calls := []struct{ script, want string }{
		{`get("/v1/records", READER)`, `"text":"an earlier record"`},
		{`get("/v1/records", OPERATOR)`, `"text":"an earlier record"`},
		{`get("/v1/records")`, `"code":"token_needed"`},
		{`get("/v1/records?limit=0", READER)`, `"status":422`},
		{`get("/livez")`, `200 {`},
		{`header("/v1/blocks/1", READER, "ETag")`, n.Ledger().Tip().Tip.Hash.String()},
		{`verifyNoReceipt()`, "damaged"},
		{`events(READER)`, "event: start"},
		{`socket(READER)`, `"event":"start"`},
		{`post("/v1/transactions", "", TX)`, `"code":"token_needed"`},
		{`post("/v1/transactions", READER, TX)`, `202 {"id":"` + tx.ID().String()},
		{`get("/v1/admin/tokens", READER)`, `"status":403`},
		{`get("/v1/admin/tokens", OPERATOR)`, `"status":403`},
		{`post("/v1/admin/tokens", OPERATOR, '{"name":"page"}')`, `"status":403`},
		{`post("/v1/blocks", OPERATOR, "{}")`, `"status":403`},
	}
	b.do(chromedp.Navigate(other))
	for _, c := range calls {
		if got := eval[string](b, fill.Replace(c.script)); got != "blocked" {
			t.Errorf("another origin: %s gives %s", c.script, got)
		}
	}
	if n.Ledger().Pool().Len() != 0 {
		t.Fatal("another origin has submitted a transaction")
	}
	b.do(chromedp.Navigate(allowed))
	for _, c := range calls {
		if got := eval[string](b, fill.Replace(c.script)); !strings.Contains(got, c.want) {
			t.Errorf("%s: want %s, got %s", c.script, c.want, got)
		}
	}
	n.mine(4, "", 1)
	if got := eval[string](b, fill.Replace(calls[0].script)); !strings.Contains(got, `"text":"from a page"`) {
		t.Errorf("the page does not find its record in %s", got)
	}
}
