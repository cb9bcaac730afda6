package publisher

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"
)

func TestPublisherIsAliveAtOnceAndReadyAfterARound(t *testing.T) {
	m := NewMetrics()
	want := func(ready int) {
		t.Helper()
		for path, status := range map[string]int{"/livez": http.StatusOK, "/readyz": ready} {
			got := httptest.NewRecorder()
			m.Handler().ServeHTTP(got, httptest.NewRequest(http.MethodGet, path, nil))
			if got.Code != status {
				t.Errorf("%s: want %d, got %d %s", path, status, got.Code, got.Body)
			}
		}
	}
	want(http.StatusServiceUnavailable)
	m.Observe(nil, nil, time.Now())
	want(http.StatusOK)
	m.Observe(nil, errors.New("the node is away"), time.Now())
	want(http.StatusServiceUnavailable)
}
