package api

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	people "github.com/lp2pnode/lp2pnode/internal/input"
)

func reservationOf(l *memoryLimiter, address byte) *reservation {
	return &reservation{limiter: l, from: netip.AddrFrom4([4]byte{192, 0, 2, address}), wait: maxQueueing}
}

func TestRequestsWaitForMemoryInOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newMemoryLimiter(8 << 20)
		admitted := make(chan string, 4)
		ask := func(name string, address byte, bytes int64) *reservation {
			r := reservationOf(l, address)
			go func() {
				if r.grow(t.Context(), bytes) == nil {
					admitted <- name
				}
			}()
			synctest.Wait()
			return r
		}
		want := func(names string) {
			t.Helper()
			synctest.Wait()
			got := ""
			for len(admitted) > 0 {
				got += <-admitted
			}
			if got != names {
				t.Fatalf("want %q to be admitted, got %q", names, got)
			}
		}
		huge := ask("a", 1, 1<<30)
		want("a") // alone, although it needs more than there is
		ask("b", 1, 1<<20)
		ask("c", 2, 1<<20)
		want("c") // the first address has used up its share
		ask("d", 3, 6<<20)
		ask("e", 4, 1<<20)
		want("") // e would fit, but d came first
		huge.shrink(5 << 20)
		want("b")
		huge.shrink(0)
		want("d")
	})
}

func TestASlowReaderHoldsUpNoRequestThatFits(t *testing.T) {
	for name, from := range map[string]netip.Addr{"local": {}, "remote": netip.MustParseAddr("192.0.2.1")} {
		synctest.Test(t, func(t *testing.T) {
			l := newMemoryLimiter(8 << 20)
			request := func() *reservation { return &reservation{limiter: l, from: from, wait: maxSubmitQueueing} }
			reader := request()
			if err := reader.grow(t.Context(), 4<<20); err != nil {
				t.Fatal(err)
			}
			reader.transferring(func() {})
			refused := make(chan error)
			go func() { refused <- request().grow(t.Context(), 5<<20) }()
			synctest.Wait()
			began := time.Now()
			if err := request().grow(t.Context(), 1<<20); err != nil || time.Since(began) > 0 {
				t.Errorf("%s: the small request got %v after %s", name, err, time.Since(began))
			}
			if <-refused == nil {
				t.Errorf("%s: the large request was admitted beyond the capacity", name)
			}
		})
	}
}

func TestLocalClientsHaveNoShare(t *testing.T) {
	l := newMemoryLimiter(8 << 20)
	for _, bytes := range []int64{1 << 30, 1 << 20} {
		if err := (&reservation{limiter: l}).grow(t.Context(), bytes); err != nil {
			t.Errorf("%d bytes: %v", bytes, err)
		}
	}
}

func TestOnlyStalledClientsLoseTheirMemory(t *testing.T) {
	for pause, wantAborted := range map[time.Duration]bool{stalledAfter / 2: false, 2 * stalledAfter: true} {
		synctest.Test(t, func(t *testing.T) {
			l := newMemoryLimiter(8 << 20)
			slow := reservationOf(l, 1)
			if err := slow.grow(t.Context(), 6<<20); err != nil {
				t.Fatal(err)
			}
			client, server := io.Pipe()
			defer client.Close()
			go func() {
				defer slow.shrink(0)
				_, _ = writeInPieces(server, make([]byte, 6<<20), slow, func() { _ = server.Close() })
			}()
			go func() {
				for {
					select {
					case <-time.After(pause):
						_, _ = client.Read(make([]byte, transferBytes))
					case <-t.Context().Done():
						return
					}
				}
			}()
			time.Sleep(10 * stalledAfter) // while nobody waits, a client may take its time
			if err := reservationOf(l, 2).grow(t.Context(), 6<<20); (err == nil) != wantAborted {
				t.Errorf("with pauses of %s, the next request got %v", pause, err)
			}
		})
	}
}

// TestLargeRequestsAreRefusedWhileTheMemoryIsInUse also checks that each gives its memory back.
func TestLargeRequestsAreRefusedWhileTheMemoryIsInUse(t *testing.T) {
	n := newNode(t)
	tx := n.add(t, n.sign(1, chain.Transaction{Data: "a record"}))
	_, miner := keyOf(2)
	n.mine(t, miner)
	n.mine(t, miner)
	s := New(n.Node, Config{Token: adminToken})
	large := string(tx.Raw()) + strings.Repeat(" ", maxSmallBody)
	for _, row := range []struct {
		route, body string
		full        *memoryLimiter
		refused     bool
	}{
		{"GET /v1/status", "", s.limits.work, false},
		{"GET /v1/pool?limit=0", "", s.limits.work, false},
		{"GET /v1/blocks", "", s.limits.bodies, false},
		{"GET /v1/blocks", "", s.limits.work, true},
		{"GET /v1/blocks/1", "", s.limits.work, true},
		{"GET /v1/pool", "", s.limits.work, true},
		{"GET /v1/records", "", s.limits.work, true},
		{"GET /v1/events", "", s.limits.work, true},
		{"GET /v1/records?subject=a&whole_texts=true", "", s.limits.work, true},
		{"POST /v1/explain", "{}", s.limits.work, true},
		{"POST /v1/blocks", "{}", s.limits.work, true},
		{"POST /v1/receipts/verify", "{}", s.limits.work, true},
		{"POST /v1/transactions", large, s.limits.work, true},
		{"POST /v1/transactions/batch", strings.Repeat("1\n", 100), s.limits.work, true},
		{"POST /v1/explain", large, s.limits.bodies, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			for address := range byte(2) {
				other := reservationOf(row.full, address)
				if err := other.grow(t.Context(), row.full.capacity/2); err != nil {
					t.Fatal(err)
				}
				defer other.shrink(0)
			}
			method, path, _ := strings.Cut(row.route, " ")
			r := httptest.NewRequestWithContext(t.Context(), method, "http://localhost"+path, strings.NewReader(row.body))
			r.Header.Set("Authorization", "Bearer "+adminToken)
			r.Header.Set("Content-Type", "application/json")
			if strings.HasSuffix(path, "batch") {
				r.Header.Set("Content-Type", linesType)
			}
			w := httptest.NewRecorder()
			s.ServeHTTP(w, r)
			if refused := w.Code == http.StatusTooManyRequests && w.Header().Get("Retry-After") == "1"; refused != row.refused {
				t.Errorf("%s: got %d, %s", row.route, w.Code, w.Body)
			}
		})
		if used := s.limits.work.used + s.limits.bodies.used; used != 0 {
			t.Fatalf("%s keeps %d bytes", row.route, used)
		}
	}
}

func TestInputBeyondALimitGetsAnErrorThatNamesIt(t *testing.T) {
	n := newNode(t)
	url, _ := serve(t, n)
	maxBlock := int(n.Rules().Params.MaxBlockBytes)
	maxValues := (maxBlock + contentMargin) / bytesPerValue
	tx := n.sign(1, chain.Transaction{}).Raw()
	padded := func(size int) string { return string(tx) + strings.Repeat(" ", size-len(tx)) }
	long := `{"data":"` + strings.Repeat("x", maxBlock+contentMargin) + `"}`
	many := `{"transactions":[` + strings.Repeat("0,", maxValues) + `0]}`
	for _, row := range []struct{ path, body, want string }{
		{"/v1/explain", padded(maxBodyBytes), `"rule":"signature","ok":true`},
		{"/v1/explain", padded(maxBodyBytes + 1), fmt.Sprintf("at most %d bytes, and a block of this chain has at most %d", maxBodyBytes, maxBlock)},
		{"/v1/transactions", padded(maxBlock + 1), fmt.Sprintf("at most %d bytes", maxBlock)},
		{"/v1/admin/bans", padded(16<<10 + 1), "at most 16384 bytes"},
		{"/v1/explain", long, "max_block_bytes"},
		{"/v1/blocks", long, "max_block_bytes"},
		{"/v1/receipts/verify", long, "max_block_bytes"},
		{"/v1/explain", many, fmt.Sprintf("at most %d JSON values", maxValues)},
		{"/v1/explain", `{"transactions":[[[[[[[[]]]]]]]]}`, "at most 8 levels"},
	} {
		// A reader that hides its length makes the client send chunks.
		for _, body := range []io.Reader{strings.NewReader(row.body), io.MultiReader(strings.NewReader(row.body))} {
			r, _ := http.NewRequestWithContext(t.Context(), http.MethodPost, url+row.path, body)
			r.Header.Set("Authorization", "Bearer "+adminToken)
			r.Header.Set("Content-Type", "application/json")
			resp, err := http.DefaultClient.Do(r)
			if err != nil {
				t.Fatal(err)
			}
			answer, err := io.ReadAll(resp.Body)
			_ = resp.Body.Close()
			if err != nil || !bytes.Contains(answer, []byte(row.want)) {
				t.Errorf("%s with %d bytes: want %q, got %.300s, %v", row.path, len(row.body), row.want, answer, err)
			}
		}
	}
}

func TestSmallestTransactionsStayWithinTheLimitOfValues(t *testing.T) {
	_, from := keyOf(1)
	content, values := measureJSON(chain.NewTransaction(chain.Transaction{From: from}).Raw())
	if content/(values+1) < bytesPerValue {
		t.Errorf("a transaction has %d values in %d bytes", values, content)
	}
}

// FuzzMeasureJSON checks that no layout makes a block or transaction seem larger than it is.
func FuzzMeasureJSON(f *testing.F) {
	f.Add([]byte(` { "a" : [ 1, "\u0041\ud83d\ude00 \"\\\/" ] } `))
	f.Add([]byte(`"\u`))
	f.Fuzz(func(t *testing.T, text []byte) {
		content, _ := measureJSON(text)
		if canonical, err := people.JSON(text); err == nil && content > int64(len(canonical)) {
			t.Errorf("%q measures %d bytes, but is %q", text, content, canonical)
		}
	})
}
