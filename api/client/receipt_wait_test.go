package client

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
)

// onlyStatus is the transport to a node that dies after it has sent its status.
type onlyStatus struct{}

func (onlyStatus) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.URL.Path != "/v1/status" {
		return nil, io.ErrUnexpectedEOF
	}
	w := httptest.NewRecorder()
	w.Header().Set("Content-Type", jsonType)
	_, err := w.WriteString("{}")
	return w.Result(), err
}

func TestWaitForAReceiptOfADeadNodeEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, calls, start := New("127.0.0.1:1"), 0, time.Now()
		c.HTTP.Transport = onlyStatus{}
		_, err := c.waitForReceipt(t.Context(), chain.Hash{}, time.Minute, func(*TxStatus) { calls++ })
		if !errors.As(err, new(*UnreachableError)) || calls == 0 || time.Since(start) < time.Minute {
			t.Errorf("got %v after %d calls and %s", err, calls, time.Since(start))
		}
	})
}
