package app

import (
	"errors"
	"fmt"
	"iter"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
)

func TestApplyGetsOnlyFinalTransactionsOfItsApplication(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	for _, data := range []string{"", "a", "lp2p.app:test", "lp2p.app:tests:a", "lp2p.app:other:a", " lp2p.app:test:a", "LP2P.APP:test:a"} {
		w.submit("bob", chain.Transaction{Data: data})
	}
	w.submit("bob", chain.Transaction{To: address("ann"), Data: "lp2p.app:test:a"})
	ids := w.final("lp2p.app:test: \"ü\"\n", "")
	at := time.UnixMilli(int64(w.node.Ledger().Tip().Tip.Timestamp)).UTC()
	w.block("not final")
	var got []Transaction
	a := w.start(vfs.NewMem(), func(_ State, tx Transaction) (string, error) {
		got = append(got, tx)
		return "", nil
	})
	a.at(1)
	check(t, a.Close())
	want := []Transaction{
		{ID: ids[0], From: address("ann"), Height: 1, Time: at, Data: "lp2p.app:test: \"ü\"\n"},
		{ID: ids[1], From: address("ann"), Height: 1, Time: at},
	}
	if err := a.ended(); err != nil || !slices.Equal(got, want) {
		t.Errorf("got %+v, %v, want %+v", got, err, want)
	}
}

func TestOrganisationIsTheSameAfterARevocation(t *testing.T) {
	t.Parallel()
	w := newWorld(t, func(p *chain.Params) {
		p.Organisations = map[string]chain.Address{"north": address("north"), "south": address("south")}
	})
	apply := func(s State, tx Transaction) (string, error) {
		s.Set(tx.Data, tx.Organisation)
		return "", nil
	}
	a := w.start(vfs.NewMem(), apply)
	if _, err := a.Submit(t.Context(), key("ann"), "stranger"); err == nil || errors.Is(err, client.ErrUndecided) {
		t.Errorf("a key without an organisation: got %v", err)
	}
	request := w.node.Rules().SignWriterRequest("north", key("ann").Seed())
	w.submit("north", chain.Transaction{To: chain.SystemAddress, Data: chain.AddWriterOrder(request)})
	w.final()
	w.submit("south", chain.Transaction{Data: "lp2p.app:test:administrator"})
	w.final("first", "second")
	const want = "administrator=south first=north second=north"
	a.want(2, want)
	w.submit("north", chain.Transaction{To: chain.SystemAddress, Data: chain.RevokeWriterOrder(address("ann"), 2)})
	w.final()
	if account, err := w.client.Account(t.Context(), address("ann")); err != nil || account.Writer.State != chain.WriterStolen {
		t.Fatalf("got %+v, %v", account, err)
	}
	w.start(vfs.NewMem(), apply).want(3, want)
}

func TestRefusalChangesNothing(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	ids := w.final("a", "a b refuse", "a")
	a := w.start(vfs.NewMem(), count)
	a.want(1, "a=2")
	for i, want := range []Outcome{{ids[0], 1, "1", ""}, {ids[1], 1, "", "as you wish"}, {ids[2], 1, "2", ""}} {
		if got := a.outcome(ids[i]); got != want {
			t.Errorf("got %+v, want %+v", got, want)
		}
	}
}

func TestExceededLimitsAreRefusals(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	ids := w.final("key", "recovered", "writes", "result", "long refusal", "empty refusal", "fits")
	a := w.start(vfs.NewMem(), func(s State, tx Transaction) (string, error) {
		s.Set(tx.Data, "")
		switch tx.Data {
		case "recovered":
			defer func() { _ = recover() }()
			fallthrough
		case "key":
			s.Set(strings.Repeat("k", maxKeyBytes+1), "")
		case "writes":
			for value := strings.Repeat("v", 1<<20); ; {
				s.Set("k", value)
			}
		case "result":
			return strings.Repeat("r", maxResultBytes+1), nil
		case "long refusal":
			return "", errors.New("x" + strings.Repeat("ü", maxRefusalBytes))
		case "empty refusal":
			return "", errors.New("")
		}
		s.Delete(strings.Repeat("k", maxKeyBytes))
		return strings.Repeat("r", maxResultBytes), nil
	})
	a.want(1, "fits=")
	const long = "want a key of at most 4096 bytes, got 4097"
	for i, want := range []string{
		long, long, "the transaction writes more than 16777216 bytes", "want a result of at most 65536 bytes, got 65537",
		"x" + strings.Repeat("ü", 511), "refused", "",
	} {
		if got := a.outcome(ids[i]).Refusal; got != want {
			t.Errorf("got the refusal %q, want %q", got, want)
		}
	}
}

func TestPanicStopsAtItsTransactionAndCorrectedCodeContinues(t *testing.T) {
	t.Parallel()
	w, disk := newWorld(t), vfs.NewMem()
	w.final("a")
	ids := w.final("a", "b", "a")
	faulty := func(s State, tx Transaction) (string, error) {
		result, err := count(s, tx)
		if tx.Data == "b" {
			panic("no b\nplease")
		}
		return result, err
	}
	for range 2 {
		a := w.start(disk, faulty)
		wantError(t, a.ended(), "application test", ids[1].String(), "block 2", "no b")
		a.want(1, "a=2")
		if o := a.outcome(ids[0]); o.Result != "2" || !a.log.has("apply_test.go") {
			t.Errorf("want the outcome before the panic, and the stack in the log; got %+v", o)
		}
		_, err := a.Outcome(t.Context(), ids[2])
		wantError(t, err, ids[1].String())
		_, err = a.Submit(t.Context(), key("bob"), "c")
		if wantError(t, err, ids[1].String()); w.pending() > 0 {
			t.Error("a stopped application has submitted a transaction")
		}
		check(t, a.Close())
	}
	w.final("c") // the node goes on
	a, fresh := w.start(disk, count), w.start(vfs.NewMem(), count)
	a.want(3, "a=3 b=1 c=1")
	if height, err := a.Compare(t.Context(), fresh.Hash); height != 0 || err != nil {
		t.Errorf("it differs from a new instance at %d, %v", height, err)
	}
}

// TestStateIsLikeASortedMap compares random writes, refusals and reads with a map.
func TestStateIsLikeASortedMap(t *testing.T) {
	t.Parallel()
	w, random, model := newWorld(t), rand.New(rand.NewPCG(1, 2)), map[string]string{}
	word := func() (s string) {
		for range random.IntN(4) {
			s += []string{"\x00", "a", "\xff"}[random.IntN(3)]
		}
		return s
	}
	a := w.start(vfs.NewMem(), func(s State, _ Transaction) (string, error) {
		next := maps.Clone(model)
		for i := range 20 {
			if k := word(); random.IntN(3) == 0 {
				s.Delete(k)
				delete(next, k)
			} else {
				next[k] = strings.Repeat("v", i%3)
				s.Set(k, next[k])
			}
			prefix, from := word(), word()
			var want []string
			for _, k := range slices.Sorted(maps.Keys(next)) {
				if strings.HasPrefix(k, prefix) && k >= from {
					want = append(want, k+"="+next[k])
				}
			}
			value, found := s.Get(from)
			if v, ok := next[from]; v != value || ok != found || list(s.View, prefix, from) != strings.Join(want, " ") {
				t.Errorf("%q from %q: got %q and %q, %v; want %q", prefix, from, list(s.View, prefix, from), value, found, want)
			}
			for range s.Range(prefix, from) {
				break
			}
		}
		if random.IntN(4) == 0 {
			return "", errors.New("no")
		}
		model = next
		return "", nil
	})
	for height := range uint64(5) {
		w.final(make([]string, 8)...)
		a.at(height + 1)
	}
}

func TestLoopDoesNotSeeItsOwnWrites(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.final("a", "b")
	w.start(vfs.NewMem(), func(s State, tx Transaction) (string, error) {
		s.Set(tx.Data, "1")
		for k, v := range s.Range("", "") {
			s.Set(k+"x", v+"1")
			s.Delete("b")
		}
		return "", nil
	}).want(1, "a=1 ax=11 axx=111 bx=11")
}

func TestReadSeesOneStateWhileBlocksAreApplied(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.final("a b")
	a := w.start(vfs.NewMem(), count)
	a.at(1)
	own := errors.New("of the reader")
	if err := a.Read(func(v View) error {
		w.final("a b c")
		a.want(2, "a=2 b=2 c=1")
		if got := list(v, "", ""); got != "a=1 b=1" || v.Height() != 1 {
			t.Errorf("got %q at height %d", got, v.Height())
		}
		return own
	}); !errors.Is(err, own) {
		t.Errorf("got %v", err)
	}
}

func TestViewEndsWithItsFunction(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.final("a b")
	a := w.start(vfs.NewMem(), count)
	a.at(1)
	var kept View
	var next func() (string, string, bool)
	check(t, a.Read(func(v View) error {
		kept = v
		next, _ = iter.Pull2(v.Range("", ""))
		next()
		return nil
	}))
	check(t, a.Close()) // Pebble fails if an iterator is open
	for _, use := range []func(){func() { kept.Get("a") }, func() { next() }, func() { State{kept}.Set("a", "") }} {
		func() {
			defer func() { wantError(t, fmt.Errorf("%v", recover()), "after the function") }()
			use()
		}()
	}
	wantError(t, a.Read(func(View) error { return nil }), "closed")
}

func FuzzOutcome(f *testing.F) {
	f.Add(string(encodeOutcome(Outcome{Height: 1, Result: "r"})))
	f.Add(string(encodeOutcome(Outcome{Height: 2, Refusal: "no"})))
	f.Fuzz(func(t *testing.T, row string) {
		if o, err := decodeOutcome(chain.Hash{}, row); err == nil && string(encodeOutcome(o)) != row {
			t.Errorf("%q is decoded as %+v", row, o)
		}
	})
}
