package client

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/chain"
)

// releasedNode returns the client of a node that lists all its records in one page, however large they
// are, and truncates them without a mark. It has lost the transactions if lost is set.
func releasedNode(t *testing.T, txs []*chain.Transaction, lost bool) *Client {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.FormValue("whole_texts") != "" {
			w.Header().Set("Content-Type", "application/problem+json")
			w.WriteHeader(http.StatusUnprocessableEntity)
			fmt.Fprint(w, `{"status":422,"detail":"query.whole_texts: unknown query parameter"}`)
			return
		}
		var page RecordPage
		var answer any = &page
		for i, tx := range txs {
			if r.URL.Path == "/v1/transactions/"+tx.ID().String() {
				status := TxStatus{ID: tx.ID(), State: StateUnknown}
				if !lost {
					status = TxStatus{ID: tx.ID(), State: StateIncluded, Transaction: Transaction{tx}}
				}
				answer = status
			}
			page.Records = append(page.Records, RecordEntry{Location: Location{Height: 1, Index: uint64(i)}, ID: tx.ID(), Text: tx.Data[:1024]})
			if r.FormValue("after") == fmt.Sprint("1:", i) {
				page.Records = nil
			}
		}
		w.Header().Set("Content-Type", jsonType)
		_ = json.NewEncoder(w).Encode(answer) // the client reports it
	}))
	t.Cleanup(server.Close)
	return New(server.URL)
}

func TestPageOfLargeTextsEndsEarlyAndLosesNoRecord(t *testing.T) {
	var txs []*chain.Transaction
	for _, letter := range []string{"a", "b", "c"} {
		txs = append(txs, chain.NewTransaction(chain.Transaction{Data: strings.Repeat(letter, 1<<20)}))
	}
	var sizes []int
	for page, err := range releasedNode(t, txs, false).RecordPages(t.Context(), RecordQuery{All: true}) {
		if err != nil {
			t.Fatal(err)
		}
		sizes = append(sizes, len(page.Records))
		for _, r := range page.Records {
			if r.Text != txs[r.Index].Data {
				t.Errorf("record %d has %d bytes", r.Index, len(r.Text))
			}
		}
	}
	if !slices.Equal(sizes, []int{2, 1}) {
		t.Errorf("want pages of 2 and 1 records, got %v", sizes)
	}
}

func TestTextThatCannotBeCompletedIsAnErrorThatMayPass(t *testing.T) {
	tx := chain.NewTransaction(chain.Transaction{Data: strings.Repeat("x", 2000)})
	page, err := releasedNode(t, []*chain.Transaction{tx}, true).FindRecords(t.Context(), RecordQuery{All: true})
	if page != nil || !MayPass(err) {
		t.Errorf("got %+v, %v", page, err)
	}
}
