package job

import (
	"crypto/sha256"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
)

func TestEmptyFileSupersedesOnlyWhatHasNoContent(t *testing.T) {
	me, other := chain.AddressOf(make([]byte, 32)), chain.SystemAddress
	file := func(content string) *record.File {
		return &record.File{Name: "a", Size: uint64(len(content)), SHA256: sha256.Sum256([]byte(content))}
	}
	pending := func(from chain.Address, organisation, subject, content string) client.PoolEntry {
		data, err := record.Record{Subject: subject, File: file(content)}.Encode()
		if err != nil {
			t.Fatal(err)
		}
		tx := chain.NewTransaction(chain.Transaction{From: from, Data: data})
		return client.PoolEntry{ID: tx.ID(), Organisation: organisation, Transaction: client.Transaction{Transaction: tx}}
	}
	for name, c := range map[string]struct {
		last                 *client.RecordEntry
		pool                 []client.PoolEntry
		organisation, behind string
		isRefused            bool
	}{
		"nothing":                 {},
		"a node that is behind":   {behind: "it is catching up", isRefused: true},
		"a file":                  {last: &client.RecordEntry{File: file("figures")}, isRefused: true},
		"a text":                  {last: &client.RecordEntry{Text: "figures"}, isRefused: true},
		"a file without bytes":    {last: &client.RecordEntry{File: file("")}},
		"the same file":           {last: &client.RecordEntry{File: file("\n")}},
		"a withdrawal":            {last: &client.RecordEntry{Text: "wrong", Withdrawal: true}},
		"a pending file":          {pool: []client.PoolEntry{pending(me, "", "s", ""), pending(me, "", "s", "figures")}, isRefused: true},
		"a pending empty file":    {last: &client.RecordEntry{Text: "figures"}, pool: []client.PoolEntry{pending(me, "", "s", "")}},
		"others that are pending": {pool: []client.PoolEntry{pending(me, "", "t", "figures"), pending(other, "", "s", "figures")}},
		"a pending colleague":     {organisation: "north", pool: []client.PoolEntry{pending(other, "north", "s", "figures")}, isRefused: true},
		"another organisation":    {organisation: "north", pool: []client.PoolEntry{pending(other, "south", "s", "figures")}},
	} {
		page := client.RecordPage{Behind: c.behind}
		if c.last != nil {
			page.Records = append(page.Records, *c.last)
			page.Records[0].From = me
		}
		answers := map[string]any{
			"/v1/accounts/" + string(me): client.Account{Organisation: c.organisation},
			"/v1/pool":                   client.Pool{Transactions: c.pool},
			"/v1/records":                page,
		}
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Content-Type", "application/json")
			_ = json.NewEncoder(w).Encode(answers[r.URL.Path]) // the client reports a broken answer
		}))
		err := CheckEmptyVersion(t.Context(), client.New(server.URL), me, "s", file("\n"))
		server.Close()
		if c.isRefused && codeOf(err) != CodeEmptyVersion || !c.isRefused && err != nil {
			t.Errorf("%s: got %v", name, err)
		}
	}
}
