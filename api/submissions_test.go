package api

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
)

func TestConcurrentSubmissionsShareAGroupAndKeepTheirErrors(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var sizes []int
		synced := make(chan struct{})
		s := newSubmissions(func(_ context.Context, txs []*chain.Transaction) []error {
			sizes = append(sizes, len(txs))
			<-synced
			return convert(txs, func(tx *chain.Transaction) error { return errors.New(tx.Data) })
		})
		answered := make(chan struct{}, 6)
		for i := range cap(answered) {
			go func() {
				if err := s.add(t.Context(), &chain.Transaction{Data: fmt.Sprint(i)}); err.Error() != fmt.Sprint(i) {
					t.Errorf("request %d got the error of %v", i, err)
				}
				answered <- struct{}{}
			}()
			synctest.Wait()
		}
		for _, want := range []int{0, 1} {
			if len(answered) != want {
				t.Errorf("want %d answers before the sync, got %d", want, len(answered))
			}
			synced <- struct{}{}
			synctest.Wait()
		}
		if !slices.Equal(sizes, []int{1, 5}) || len(answered) != 6 {
			t.Errorf("got groups of %v, and %d answers", sizes, len(answered))
		}
	})
}

func TestPanicInAGroupAnswersTheOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSubmissions(func(context.Context, []*chain.Transaction) []error { panic("bug") })
		s.turn <- struct{}{}
		go func() {
			defer func() { _ = recover() }()
			_ = s.add(t.Context(), nil)
		}()
		synctest.Wait()
		other := make(chan error)
		go func() { other <- s.add(t.Context(), nil) }()
		synctest.Wait()
		<-s.turn
		if err := <-other; !errors.Is(err, errGroupFailed) || len(s.turn) > 0 {
			t.Errorf("got %v, and %d groups under way", err, len(s.turn))
		}
	})
}

func TestSubmissionWithoutASlotGets429Soon(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		leave := make(chan struct{})
		defer close(leave)
		s, _ := serverWith(func(http.ResponseWriter, *http.Request) { <-leave })
		post := func() *httptest.ResponseRecorder {
			r, w := httptest.NewRequest(http.MethodPost, "http://localhost"+submitPath, strings.NewReader("{}")), httptest.NewRecorder()
			s.ServeHTTP(w, r)
			return w
		}
		for range maxWrites {
			go post()
		}
		synctest.Wait()
		began, w := time.Now(), post()
		if p := problemIn(t, w); p.Status != http.StatusTooManyRequests || w.Header().Get("Retry-After") != "1" || time.Since(began) > time.Second {
			t.Errorf("got %+v with %v after %s", p, w.Header(), time.Since(began))
		}
	})
}

func TestFullPoolAsksForAPause(t *testing.T) {
	cfg := toyConfig()
	cfg.Params.MaxBlockBytes = 4096 // so 64 transactions of a sender may wait
	n := openNode(t, cfg)
	url, _ := serve(t, n)
	var lines [][]byte
	for nonce := range uint64(65) {
		lines = append(lines, n.sign(1, chain.Transaction{Nonce: nonce}).Raw())
	}
	_, body := send(t, http.MethodPost, url+submitPath+"/batch", bytes.Join(lines, []byte("\n")), "Content-Type: "+linesType)
	var outcomes []client.Outcome
	if err := json.Unmarshal(body, &outcomes); err != nil || len(outcomes) != 65 || outcomes[63].Problem != nil {
		t.Fatalf("got %s, %v", body, err)
	}
	if p := outcomes[64].Problem; p == nil || p.Status != http.StatusTooManyRequests || p.RetryAfter != 1 {
		t.Errorf("in a batch: got %+v", p)
	}
	for raw, want := range map[string]string{
		string(lines[64]): "1",
		string(n.sign(1, chain.Transaction{Data: "a replacement without a fee"}).Raw()): "", // waiting does not help
	} {
		if resp, body := postJSON(t, url+submitPath, []byte(raw)); resp.StatusCode != http.StatusTooManyRequests || resp.Header.Get("Retry-After") != want {
			t.Errorf("want 429 with Retry-After %q, got %v, %s", want, resp.Header, body)
		}
	}
}

func TestClientsThatWaitForEachAnswerStayInOneGroup(t *testing.T) {
	const syncTakes, rounds = 2 * time.Millisecond, 50
	for _, clients := range []int{1, 16} {
		synctest.Test(t, func(t *testing.T) {
			groups, began := 0, time.Now()
			s := newSubmissions(func(_ context.Context, txs []*chain.Transaction) []error {
				groups++
				time.Sleep(syncTakes)
				return make([]error, len(txs))
			})
			var all sync.WaitGroup
			for i := range clients {
				all.Go(func() {
					for range rounds {
						time.Sleep(time.Duration(i) * 200 * time.Microsecond)
						_ = s.add(t.Context(), nil)
					}
				})
			}
			all.Wait()
			if groups > rounds+3 {
				t.Errorf("%d clients: %d syncs for %d rounds", clients, groups, rounds)
			}
			if took := time.Since(began); clients == 1 && took != rounds*syncTakes {
				t.Errorf("a lone client has waited %v", took-rounds*syncTakes)
			}
		})
	}
}
