package serve

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
)

func TestLargeAnswersShareAConnectionWithOthers(t *testing.T) {
	w := newWorld(t, nil)
	transport := &http.Transport{MaxConnsPerHost: 1}
	defer transport.CloseIdleConnections()
	for i, text := range []string{strings.Repeat("x", 5000), "", "short"} {
		r, _ := http.NewRequest(http.MethodPost, w.url+"/v1/records", strings.NewReader(fmt.Sprintf(`{"text":%q}`, text)))
		r.Header = http.Header{"Authorization": {"Bearer " + testToken}, "Idempotency-Key": {fmt.Sprint(i)}}
		response, err := transport.RoundTrip(r)
		if err != nil {
			t.Fatal(err)
		}
		raw, err := io.ReadAll(response.Body)
		if err != nil || response.Body.Close() != nil || response.Close {
			t.Fatalf("answer %d has ended its connection: %v", i, err)
		}
		if got := (answer{response.StatusCode, response.Header, string(raw)}); text == "" {
			w.wantProblem(got, http.StatusBadRequest, "invalid_request")
		} else if tx := w.valid(got); tx.Data != text {
			t.Errorf("answer %d is the receipt of %.20q", i, tx.Data)
		}
	}
}
