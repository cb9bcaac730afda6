package serve

import (
	"fmt"
	"net/http"
	"sync"
	"testing"
)

// Released nodes refuse a query parameter that they do not know.
func TestRecordsGetReceiptsFromANodeThatCannotExpectThem(t *testing.T) {
	w := newWorld(t, nil)
	w.between.Store(new(func(out http.ResponseWriter, r *http.Request, node http.Handler) {
		if r.URL.Query().Has("expect") {
			r.URL.RawQuery = "unknown=true"
		}
		node.ServeHTTP(out, r)
	}))
	const count = 3
	var all sync.WaitGroup
	for i := range count {
		all.Go(func() {
			if tx := w.valid(w.post(fmt.Sprint(i), fmt.Sprintf(`{"text":"%d"}`, i))); tx.Data != fmt.Sprint(i) {
				t.Errorf("request %d has the receipt of %s", i, tx.Raw())
			}
		})
	}
	all.Wait()
	w.wantRecords(count)
}
