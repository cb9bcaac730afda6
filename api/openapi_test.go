package api

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	neturl "net/url"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/token"
	"github.com/pb33f/libopenapi/datamodel"
	"github.com/santhosh-tekuri/jsonschema/v6"
)

// TestDocsLoadNothingFromOtherServers also checks that their policy forbids it.
func TestDocsLoadNothingFromOtherServers(t *testing.T) {
	url, _ := serve(t, newNode(t))
	local := regexp.MustCompile(`(?:href|src)="([^"]*)"`)
	for path, kind := range map[string]string{
		"/docs":          "text/html; charset=utf-8",
		"/docs/docs.css": "text/css; charset=utf-8",
		"/web/docs.js":   "text/javascript; charset=utf-8",
	} {
		resp, body := call(t, "GET", url+path)
		if resp.StatusCode != http.StatusOK || resp.Header.Get("Content-Type") != kind || len(body) == 0 {
			t.Fatalf("%s: got %s, %s", path, resp.Status, resp.Header.Get("Content-Type"))
		}
		policy := resp.Header.Get("Content-Security-Policy")
		if !strings.HasPrefix(policy, "default-src 'none';") || strings.Contains(policy, "unsafe") || strings.Contains(policy, "http") {
			t.Errorf("%s: policy %q", path, policy)
		}
		if strings.Contains(string(body), "//") && regexp.MustCompile(`(?i)(https?:|["'(])//`).Match(body) {
			t.Errorf("%s has a foreign address", path)
		}
		for _, m := range local.FindAllSubmatch(body, -1) {
			if resp, _ := call(t, "GET", url+"/"+strings.TrimPrefix(string(m[1]), "./")); resp.StatusCode != http.StatusOK {
				t.Errorf("%s requests %s: %s", path, m[1], resp.Status)
			}
		}
	}
}

type openAPIDocument struct {
	OpenAPI string
	Info    struct{ Title, Version string }
	Paths   map[string]map[string]openAPIOperation

	Groups []describedGroup `json:"x-groups"`

	Components struct{ Schemas map[string]map[string]any }
}

type openAPIOperation struct {
	OperationID string
	Summary     string
	Tags        []string
	Responses   map[string]struct {
		Content map[string]struct{ Schema map[string]any }
	}
}

func describe(t *testing.T, url string) (openAPIDocument, []byte) {
	t.Helper()
	resp, raw := call(t, "GET", url+"/openapi.json")
	var d openAPIDocument
	if err := json.Unmarshal(raw, &d); err != nil || resp.StatusCode != http.StatusOK {
		t.Fatalf("%s: %v", resp.Status, err)
	}
	return d, raw
}

func TestDescriptionListsEveryRoute(t *testing.T) {
	url, _ := serve(t, newNode(t))
	d, _ := describe(t, url)
	want := []string{
		"/livez", "/openapi.json", "/readyz", "/v1/accounts/{address}", "/v1/accounts/{address}/history", "/v1/accounts/{address}/pending", "/v1/admin/adoption", "/v1/admin/backup", "/v1/admin/bans", "/v1/admin/blocks", "/v1/admin/invitations", "/v1/admin/members", "/v1/admin/miner/pause", "/v1/admin/miner/resume", "/v1/admin/nominations", "/v1/admin/peers", "/v1/admin/removals", "/v1/admin/tokens", "/v1/admin/verify", "/v1/blocks", "/v1/blocks/{ref}",
		"/v1/blocks/{ref}/names",
		"/v1/budget", "/v1/decisions", "/v1/discovery", "/v1/events", "/v1/explain", "/v1/forks", "/v1/genesis", "/v1/headers", "/v1/lookup", "/v1/organisations", "/v1/organisations/{name}/writers", "/v1/peers", "/v1/pool", "/v1/predecessors", "/v1/receipts/verify",
		"/v1/records", "/v1/records/{sha256}", "/v1/reorgs", "/v1/reorgs/{number}", "/v1/reverted", "/v1/sign-in", "/v1/status", "/v1/template",
		"/v1/transactions", "/v1/transactions/batch", "/v1/transactions/{id}", "/v1/transactions/{id}/receipt", "/v1/validators",
	}
	if got := slices.Sorted(maps.Keys(d.Paths)); !slices.Equal(got, want) {
		t.Errorf("want %v\ngot %v", want, got)
	}
}

// TestEveryRouteHasOneGroupAndNoTag protects generated clients, whose classes are named after tags.
func TestEveryRouteHasOneGroupAndNoTag(t *testing.T) {
	url, _ := serve(t, newNode(t))
	d, _ := describe(t, url)
	var grouped, all []string
	for _, group := range d.Groups {
		if group.Title == "" || len(group.Operations) == 0 {
			t.Errorf("want a group with a title and operations, got %+v", group)
		}
		grouped = append(grouped, group.Operations...)
	}
	for path, methods := range d.Paths {
		for method, op := range methods {
			all = append(all, op.OperationID)
			if len(op.Tags) > 0 {
				t.Errorf("%s %s has the tags %q", method, path, op.Tags)
			}
		}
	}
	slices.Sort(grouped)
	slices.Sort(all)
	if !slices.Equal(grouped, all) {
		t.Errorf("the groups have %v, want %v", grouped, all)
	}
}

func TestDescriptionIsComplete(t *testing.T) {
	url, _ := serve(t, newNode(t))
	d, raw := describe(t, url)
	if d.OpenAPI != "3.1.0" || d.Info.Title == "" || d.Info.Version == "" {
		t.Errorf("got version %q of %+v", d.OpenAPI, d.Info)
	}
	for _, m := range regexp.MustCompile(`"\$ref":"([^"]*)"`).FindAllSubmatch(raw, -1) {
		name, local := strings.CutPrefix(string(m[1]), "#/components/schemas/")
		if _, found := d.Components.Schemas[name]; !local || !found {
			t.Errorf("reference %s has no target", m[1])
		}
	}
	ids := map[string]bool{}
	for path, methods := range d.Paths {
		for method, op := range methods {
			if op.OperationID == "" || ids[op.OperationID] || op.Summary == "" {
				t.Errorf("%s %s: operationId %q, summary %q", method, path, op.OperationID, op.Summary)
			}
			ids[op.OperationID] = true
			if op.Responses["default"].Content["application/problem+json"].Schema == nil {
				t.Errorf("%s %s: its errors are not problems", method, path)
			}
		}
	}
	for _, foreign := range []string{"ErrorModel", "ErrorDetail", "$schema"} {
		if strings.Contains(string(raw), foreign) {
			t.Errorf("the description contains %s", foreign)
		}
	}
}

// TestDescriptionListsTheSignedFields checks the order of the signed bytes.
func TestDescriptionListsTheSignedFields(t *testing.T) {
	url, _ := serve(t, newNode(t))
	d, _ := describe(t, url)
	var names []string
	for _, field := range regexp.MustCompile(`"(\w+)":`).FindAllSubmatch((&chain.Transaction{}).SignedBytes(chain.Hash{}), -1) {
		names = append(names, string(field[1]))
	}
	properties, _ := d.Components.Schemas["Transaction"]["properties"].(map[string]any)
	signature, _ := properties["signature"].(map[string]any)
	about, _ := signature["description"].(string)
	if want := strings.Join(names, ", "); len(names) == 0 || !strings.HasSuffix(about, want) {
		t.Errorf("want a description that ends with %q, got %q", want, about)
	}
}

// TestDescriptionIsValidOpenAPI uses the schemas of OpenAPI and JSON Schema.
func TestDescriptionIsValidOpenAPI(t *testing.T) {
	url, _ := serve(t, newNode(t))
	d, raw := describe(t, url)
	c := jsonschema.NewCompiler()
	if err := c.AddResource("openapi.json", parsed(t, []byte(datamodel.OpenAPI31SchemaData))); err != nil {
		t.Fatal(err)
	}
	if err := c.MustCompile("openapi.json").Validate(parsed(t, raw)); err != nil {
		t.Error(err)
	}
	if err := c.AddResource("ours.json", parsed(t, raw)); err != nil {
		t.Fatal(err)
	}
	for name := range d.Components.Schemas {
		if _, err := c.Compile("ours.json#/components/schemas/" + name); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func parsed(t *testing.T, raw []byte) any {
	t.Helper()
	v, err := jsonschema.UnmarshalJSON(bytes.NewReader(raw))
	if err != nil {
		t.Fatal(err)
	}
	return v
}

// TestResponsesMatchTheDescription checks that each response has a described status and type,
// and exactly the described fields.
func TestResponsesMatchTheDescription(t *testing.T) {
	_, sender := keyOf(1)
	cfg := toyConfig()
	cfg.Params.Validators, cfg.Params.MaxDataBytes = chain.Validators{sender: 1}, 2048
	_, another := keyOf(2)
	cfg.Params.Organisations = map[string]chain.Address{"north": sender, "south": another}
	cfg.Announce, cfg.MembersOnly = []string{"/ip4/203.0.113.5/tcp/9470"}, true // so that it can invite, and has members
	n := openNode(t, cfg)
	first := n.grow(t, n.ledger.Tip(), "first", 1)
	n.grow(t, first[0], "heavier", 2)
	n.mine(t, sender)
	mined := n.add(t, n.sign(1, chain.Transaction{To: testAddress, Amount: 3, Fee: 2, Data: "<&>\u2028 \"quoted\""}))
	n.mine(t, sender)
	n.mine(t, sender)
	waits := n.add(t, n.sign(1, chain.Transaction{Nonce: 1, Data: "a record"}))

	server := httptest.NewServer(New(n.Node, Config{Token: adminToken, Auth: AuthOpen}))
	t.Cleanup(server.Close)
	url := server.URL
	d, raw := describe(t, url)
	schemas := strict(t, raw)
	used := map[string]bool{}
	for _, row := range exchanges(t, n, sender, mined, waits) {
		t.Run(row.openAPIOperation+" "+row.path+" "+strconv.Itoa(row.status), func(t *testing.T) {
			used[row.openAPIOperation] = true
			resp, body := sendExchange(t, row.openAPIOperation, url+row.path, row.body)
			if resp.StatusCode != row.status {
				t.Fatalf("want status %d, got %s: %s", row.status, resp.Status, body)
			}
			at, op := d.find(t, row.openAPIOperation, resp.Request.Method)
			status := strconv.Itoa(row.status)
			if row.status >= http.StatusBadRequest {
				status = "default"
			}
			kind := resp.Header.Get("Content-Type")
			if _, described := op.Responses[status].Content[kind]; !described {
				t.Fatalf("%s with %s is not described", status, kind)
			}
			if kind == "text/event-stream" {
				return
			}
			lines := [][]byte{body}
			if kind == "application/x-ndjson" { // a task reports its progress before its result
				lines = bytes.Split(bytes.TrimSpace(body), []byte("\n"))
			}
			for _, line := range lines {
				if err := schemas(at + "/responses/" + status + "/content/" + escape(kind) + "/schema").Validate(parsed(t, line)); err != nil {
					t.Errorf("%v\n%s", err, line)
				}
			}
		})
	}
	for _, methods := range d.Paths {
		for _, op := range methods {
			if !used[op.OperationID] {
				t.Errorf("%s is described but not tested", op.OperationID)
			}
		}
	}
}

// exchange is a request of an operation, and the status of the response.
type exchange struct {
	openAPIOperation, path string
	body                   []byte
	status                 int
}

// exchanges returns requests of all operations. The node has a mined and a pending transaction
// of sender.
func exchanges(t *testing.T, n *testNode, sender chain.Address, mined, waits *chain.Transaction) []exchange {
	t.Helper()
	receipt, err := n.ledger.Receipt(mined.ID())
	if err != nil {
		t.Fatal(err)
	}
	fresh := n.sign(2, chain.Transaction{Data: "another"})
	unknown := strings.Repeat("ab", 32)
	once, _, err := token.SetOf(n).Add("browser", true)
	if err != nil {
		t.Fatal(err)
	}
	return []exchange{
		{"status", "/v1/status", nil, 200},
		{"blocks", "/v1/blocks?from=0", nil, 200},
		{"block", "/v1/blocks/latest", nil, 200},
		{"block", "/v1/blocks/77", nil, 404},
		{"headers", "/v1/headers", nil, 200},
		{"peers", "/v1/peers", nil, 200},
		{"discovery", "/v1/discovery", nil, 200},
		{"forks", "/v1/forks", nil, 200},
		{"forks", "/v1/forks?depth=2&to=1", nil, 200},
		{"genesis", "/v1/genesis", nil, 200},
		{"history", "/v1/accounts/" + string(sender) + "/history", nil, 200},
		{"history", "/v1/accounts/" + string(sender) + "/history?before=x", nil, 422},
		{"records", "/v1/records/" + chain.DataHashes("a record")[0].String(), nil, 200},
		{"findRecords", "/v1/records?sha256=" + chain.DataHashes("a record")[0].String(), nil, 200},
		{"findRecords", "/v1/records", nil, 200},
		{"findRecords", "/v1/records?sha256=", nil, 422},
		{"organisations", "/v1/organisations", nil, 200},
		{"writers", "/v1/organisations/north/writers", nil, 200},
		{"writers", "/v1/organisations/east/writers", nil, 404},
		{"blockNames", "/v1/blocks/latest/names", nil, 200},
		{"lookup", "/v1/lookup?q=" + mined.ID().Short(), nil, 200},
		{"lookup", "/v1/lookup?q=x", nil, 422},
		{"budget", "/v1/budget", nil, 200},
		{"reorgs", "/v1/reorgs", nil, 200},
		{"reorg", "/v1/reorgs/0", nil, 200},
		{"reorg", "/v1/reorgs/1", nil, 404},
		{"reverted", "/v1/reverted", nil, 200},
		{"reverted", "/v1/reverted?id=x", nil, 422},
		{"accountPending", "/v1/accounts/" + string(sender) + "/pending", nil, 200},
		{"transaction", "/v1/transactions/" + mined.ID().String(), nil, 200},
		{"transaction", "/v1/transactions/" + waits.ID().String(), nil, 200},
		{"transaction", "/v1/transactions/" + unknown, nil, 200},
		{"transaction", "/v1/transactions/77", nil, 422},
		{"submit", "/v1/transactions", fresh.Raw(), 202},
		{"submit", "/v1/transactions", fresh.Raw(), 200},
		{"submit", "/v1/transactions", mined.Raw(), 200},
		{"submit", "/v1/transactions", []byte("{}"), 422},
		{"submitAll", "/v1/transactions/batch", append(append(mined.Raw(), '\n'), "{}"...), 200},
		{"receipt", "/v1/transactions/" + mined.ID().String() + "/receipt", nil, 200},
		{"receipt", "/v1/transactions/" + waits.ID().String() + "/receipt", nil, 409},
		{"receipt", "/v1/transactions/" + unknown + "/receipt", nil, 404},
		{"verifyReceipt", "/v1/receipts/verify", receipt.Canonical(), 200},
		{"verifyReceipt", "/v1/receipts/verify", []byte("{}"), 422},
		{"account", "/v1/accounts/" + string(sender), nil, 200},
		{"account", "/v1/accounts/" + string(testAddress), nil, 200},
		{"account", "/v1/accounts/me", nil, 422},
		{"account", "/v1/accounts/12D3KooWcpJ7As7BWAwRMfu1VU2WCqNjvq387JEYKDBj4kx6nXTN", nil, 422}, // no key
		{"history", "/v1/accounts/12D3KooWcpJ7As7BWAwRMfu1VU2WCqNjvq387JEYKDBj4kx6nXTN/history", nil, 422},
		{"predecessors", "/v1/predecessors", nil, 200},
		{"pool", "/v1/pool", nil, 200},
		{"pool", "/v1/pool?limit=0&size=400", nil, 200},
		{"events", "/v1/events", nil, 200}, // events_test.go tests the stream
		{"events", "/v1/events?from=" + unknown, nil, 422},
		{"ban", "/v1/admin/bans", []byte(`{"id":"` + string(testAddress) + `","seconds":60,"detail":"a test"}`), 200},
		{"ban", "/v1/admin/bans", []byte(`{"id":"somebody"}`), 422},
		{"ban", "/v1/admin/bans", []byte(`{"id":"` + string(testAddress) + `","for":"ever"}`), 422},
		{"forgetPeers", "/v1/admin/peers?id=all", nil, 200},
		{"forgetPeers", "/v1/admin/peers?id=somebody", nil, 422},
		{"connectPeer", "/v1/admin/peers", []byte(`{"address":"no address"}`), 422},
		{"mineBlocks", "/v1/admin/blocks", []byte(`{"count":1,"parent":"` + unknown + `"}`), 409},
		{"pauseMiner", "/v1/admin/miner/pause", []byte("{}"), 409},
		{"resumeMiner", "/v1/admin/miner/resume", []byte("{}"), 409},
		{"bans", "/v1/admin/bans", nil, 200},
		{"unban", "/v1/admin/bans?id=" + string(testAddress), nil, 200},
		{"unban", "/v1/admin/bans?id=somebody", nil, 422},
		{"invite", "/v1/admin/invitations", []byte(`{"seconds":60,"uses":3}`), 200},
		{"invite", "/v1/admin/invitations", []byte(`{"seconds":60,"uses":0}`), 422},
		{"invitations", "/v1/admin/invitations", nil, 200},
		{"revokeInvitation", "/v1/admin/invitations?id=" + string(testAddress), nil, 200},
		{"addToken", "/v1/admin/tokens", []byte(`{"name":"anna"}`), 200},
		{"addToken", "/v1/admin/tokens", []byte(`{"name":"anna"}`), 409},
		{"tokens", "/v1/admin/tokens", nil, 200},
		{"revokeToken", "/v1/admin/tokens?name=anna", nil, 200},
		{"signIn", "/v1/sign-in", []byte(`{"token":"` + once + `"}`), 200},
		{"signIn", "/v1/sign-in", []byte(`{"token":"` + once + `"}`), 422},
		{"members", "/v1/admin/members", nil, 200},
		{"addMember", "/v1/admin/members", []byte(`{"id":"` + string(testAddress) + `"}`), 200},
		{"addMember", "/v1/admin/members", []byte(`{"id":"somebody"}`), 422},
		{"nominateOwner", "/v1/admin/nominations", []byte(`{"id":"` + string(testAddress) + `"}`), 422},
		{"scheduleRemoval", "/v1/admin/removals", []byte(`{"id":"` + string(testAddress) + `","organisation":"north"}`), 200},
		{"scheduleRemoval", "/v1/admin/removals", []byte(`{"id":"somebody"}`), 422},
		{"cancelRemoval", "/v1/admin/removals?id=" + string(testAddress), nil, 200},
		{"cancelRemoval", "/v1/admin/removals?id=somebody", nil, 422},
		{"adoption", "/v1/admin/adoption?version=2", nil, 422}, // blocks are mined here; TestSoleValidatorAdopts has the answers
		{"adopt", "/v1/admin/adoption", []byte(`{"version":2}`), 422},
		{"withdrawAdoption", "/v1/admin/adoption?version=2", nil, 422},
		{"removeMember", "/v1/admin/members?id=" + string(testAddress), nil, 200},
		{"removeMember", "/v1/admin/members?id=" + string(testAddress), nil, 404},
		{"backup", "/v1/admin/backup", []byte(`{"dir":"here"}`), 422},
		{"template", "/v1/template?miner=" + string(testAddress), nil, 200},
		{"template", "/v1/template?miner=me", nil, 422},
		{"submitBlock", "/v1/blocks", n.Rules().Genesis().Raw(), 200},
		{"submitBlock", "/v1/blocks", []byte("{}"), 200},
		{"explain", "/v1/explain", fresh.Raw(), 200},
		{"explain", "/v1/explain", []byte("{}"), 200},
		{"backup", "/v1/admin/backup", fmt.Appendf(nil, `{"dir":%q}`, filepath.Join(t.TempDir(), "backup")), 200},
		{"verify", "/v1/admin/verify", []byte("{}"), 200},
		{"validators", "/v1/validators", nil, 200},
		{"decisions", "/v1/decisions?from=1", nil, 200},
		{"livez", "/livez", nil, 200},
		{"readyz", "/readyz", nil, 200},
		{"openapi", "/openapi.json", nil, 200},
	}
}

// sendExchange sends the request of an operation. It reads only the header of an event stream.
func sendExchange(t *testing.T, openAPIOperation, url string, body []byte) (*http.Response, []byte) {
	t.Helper()
	token := "Authorization: Bearer " + adminToken
	switch {
	case slices.Contains([]string{"unban", "forgetPeers", "revokeInvitation", "revokeToken", "removeMember", "cancelRemoval", "withdrawAdoption"}, openAPIOperation):
		return call(t, "DELETE", url, token)
	case openAPIOperation == "submitAll":
		return send(t, "POST", url, body, token, "Content-Type: application/x-ndjson")
	case body != nil:
		return postJSON(t, url, body, token)
	}
	if openAPIOperation == "events" && !strings.Contains(url, "?") {
		resp, body := call(t, "HEAD", url)
		resp.Request.Method = "GET"
		return resp, body
	}
	return call(t, "GET", url, token)
}

// find returns an operation and its JSON pointer in the description.
func (d *openAPIDocument) find(t *testing.T, id, method string) (string, openAPIOperation) {
	t.Helper()
	for path, methods := range d.Paths {
		if op, found := methods[strings.ToLower(method)]; found && op.OperationID == id {
			return "/paths/" + escape(path) + "/" + strings.ToLower(method), op
		}
	}
	t.Fatalf("%s %s is not described", method, id)
	return "", openAPIOperation{}
}

// escape escapes a name for a JSON pointer in a URL.
func escape(name string) string {
	return neturl.PathEscape(strings.NewReplacer("~", "~0", "/", "~1").Replace(name))
}

// strict compiles schemas of the description, and forbids fields that are not described.
func strict(t *testing.T, raw []byte) func(pointer string) *jsonschema.Schema {
	t.Helper()
	document := parsed(t, raw)
	components := document.(map[string]any)["components"].(map[string]any)["schemas"].(map[string]any)
	for _, v := range components {
		if s := v.(map[string]any); s["properties"] != nil {
			s["additionalProperties"] = false
		}
	}
	c := jsonschema.NewCompiler()
	if err := c.AddResource("ours.json", document); err != nil {
		t.Fatal(err)
	}
	return func(pointer string) *jsonschema.Schema {
		t.Helper()
		s, err := c.Compile("ours.json#" + pointer)
		if err != nil {
			t.Fatal(err)
		}
		return s
	}
}

// TestGeneratedClientsCanFollowTheDescription calls each POST without a body as such a client would.
func TestGeneratedClientsCanFollowTheDescription(t *testing.T) {
	url, _ := serve(t, newMiner(t))
	_, raw := describe(t, url)
	var d struct {
		Paths map[string]map[string]struct {
			RequestBody any
			Parameters  []struct{ Name string }
			Responses   map[string]struct{ Headers map[string]any }
		}
	}
	if err := json.Unmarshal(raw, &d); err != nil {
		t.Fatal(err)
	}
	var posts, conditionals int
	for path, methods := range d.Paths {
		for method, op := range methods {
			if method == "post" && op.RequestBody == nil {
				posts++
				if resp, body := call(t, "POST", url+path, "Authorization: Bearer "+adminToken); resp.StatusCode != http.StatusOK {
					t.Errorf("POST %s: %s", path, body)
				}
			}
			if slices.Contains(op.Parameters, struct{ Name string }{"If-None-Match"}) {
				conditionals++
				if op.Responses["304"].Headers["ETag"] == nil {
					t.Errorf("%s %s: status 304 is not described", method, path)
				}
			}
			if op.Responses["default"].Headers["Retry-After"] == nil {
				t.Errorf("%s %s: Retry-After is not described", method, path)
			}
		}
	}
	if posts == 0 || conditionals == 0 {
		t.Errorf("found %d operations without a body, and %d with If-None-Match", posts, conditionals)
	}
}
