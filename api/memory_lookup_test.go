package api

import (
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"

	"github.com/lp2pnode/lp2pnode/chain"
)

func TestOneLookupAtATimePassesWhileSlowReadersHoldAllMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newMemoryLimiter(8 << 20)
		for address := range byte(2) {
			reader := reservationOf(l, address)
			if err := reader.grow(t.Context(), 4<<20); err != nil {
				t.Fatal(err)
			}
			reader.transferring(func() {})
		}
		admitted := make(chan *reservation, 3)
		for _, isLookup := range []bool{false, true, true} {
			r := reservationOf(l, 1)
			r.isLookup = isLookup
			go func() {
				if r.grow(t.Context(), 4<<20) == nil {
					admitted <- r
				}
			}()
			synctest.Wait()
		}
		for range 2 {
			if len(admitted) != 1 || l.used > 13<<20 {
				t.Fatalf("want one lookup admitted, got %d requests, and %d bytes in use", len(admitted), l.used)
			}
			r := <-admitted
			if !r.isLookup {
				t.Fatal("a request that is no lookup has passed the limit")
			}
			r.shrink(40 << 10) // its response
			synctest.Wait()
		}
	})
}

func TestLookupsAreAnsweredWhileTheMemoryIsInUse(t *testing.T) {
	n := newNode(t)
	id := n.add(t, n.sign(1, chain.Transaction{Data: "a record"})).ID().String()
	_, miner := keyOf(2)
	n.mine(t, miner)
	n.mine(t, miner)
	s := New(n.Node, Config{})
	full := s.limits.work
	for address := range byte(2) {
		if err := reservationOf(full, address).grow(t.Context(), full.capacity/2); err != nil {
			t.Fatal(err)
		}
	}
	before := full.used
	for _, path := range []string{
		"/v1/transactions/" + id, "/v1/transactions/" + id + "/receipt", "/v1/records?id=" + id,
		"/v1/records?sha256=" + id, "/v1/records?subject=a&limit=1&whole_texts=true",
	} {
		w := httptest.NewRecorder()
		s.ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), http.MethodGet, "http://localhost"+path, nil))
		if w.Code != http.StatusOK || full.used != before {
			t.Errorf("%s: got %d, and it keeps %d bytes: %s", path, w.Code, full.used-before, w.Body)
		}
	}
}
