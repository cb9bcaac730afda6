package peerlink

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

// carry sends through a window for a minute, over a link with a rate in bytes a second, and returns how many bytes
// have arrived.
func carry(w *window, rate float64, roundTrip time.Duration) int64 {
	type answer struct {
		id uint32
		at time.Time
	}
	began := time.Unix(1e9, 0)
	now, free := began, began
	answers := []answer{{w.addPing(now), now.Add(roundTrip)}}
	for now.Sub(began) < time.Minute {
		for w.admit(w.portion()) {
			bytes := w.portion()
			w.queued += int64(bytes)
			if free.Before(now) {
				free = now
			}
			free = free.Add(time.Duration(float64(bytes) / rate * float64(time.Second)))
			if w.wrote(bytes) {
				answers = append(answers, answer{w.addPing(now), free.Add(roundTrip)})
			}
		}
		now = answers[0].at
		w.answer(answers[0].id, now)
		answers = answers[1:]
	}
	return w.confirmed
}

func TestWindowFillsEachLinkWithAShortQueue(t *testing.T) {
	for _, rate := range []float64{4e3, 24e3, 1e6, 20e6} {
		for _, roundTrip := range []time.Duration{time.Millisecond, 100 * time.Millisecond, 700 * time.Millisecond} {
			w := &window{size: firstWindow}
			if used := float64(carry(w, rate, roundTrip)) / rate / 60; used < 0.85 {
				t.Errorf("%v bytes a second, %v: the link is used to %.2f", rate, roundTrip, used)
			}
			if limit := max(rate*(2*roundTrip+queueTime).Seconds(), minWindow); float64(w.size) > 1.05*limit {
				t.Errorf("%v bytes a second, %v: want a window of at most %.0f bytes, got %d", rate, roundTrip, limit, w.size)
			}
		}
	}
}

func TestWindowDoesNotGrowWhileItIsNotNeeded(t *testing.T) {
	w, now := &window{size: firstWindow}, time.Unix(1e9, 0)
	for range 1000 {
		if !w.admit(2000) {
			t.Fatal("a light load has to wait")
		}
		w.queued += 2000
		if w.wrote(2000) {
			w.answer(w.addPing(now), now.Add(time.Millisecond))
		}
		now = now.Add(time.Second)
	}
	if w.size != firstWindow {
		t.Errorf("want the first window, got %d bytes", w.size)
	}
}

func TestOneMessagePassesWholeUnlessTheLinkHasShownAQueue(t *testing.T) {
	const message = 60_000
	for roundTrip, wantsWhole := range map[time.Duration]bool{time.Millisecond: true, 3 * time.Second: false} {
		w, now := &window{size: firstWindow}, time.Unix(1e9, 0)
		w.answer(w.addPing(now), now.Add(time.Millisecond))
		w.answer(w.addPing(now), now.Add(roundTrip))
		w.widenFor(message, now.Add(time.Minute))
		if isWhole := w.size >= message; isWhole != wantsWhole {
			t.Errorf("after a round trip of %v, the window has %d bytes", roundTrip, w.size)
		}
		w.widenFor(1<<20, now.Add(time.Minute))
		if w.size > maxMessageWindow {
			t.Errorf("a large message has widened the window to %d bytes", w.size)
		}
	}
}

func TestOnlyAStandingQueueMakesALinkSlow(t *testing.T) {
	w, now := &window{size: firstWindow}, time.Unix(1e9, 0)
	w.answer(w.addPing(now), now.Add(time.Millisecond))
	now = now.Add(time.Second)
	first, second := w.addPing(now), w.addPing(now)
	now = now.Add(5 * time.Second)
	w.answer(first, now)
	third := w.addPing(now)
	now = now.Add(time.Second)
	w.answer(second, now)
	if !w.slowUntil.IsZero() {
		t.Error("one pause has made the link slow")
	}
	w.answer(third, now.Add(time.Second))
	if w.slowUntil.IsZero() {
		t.Error("a late round trip after the pause has not made the link slow")
	}
}

func answersIn(pieces ...[]byte) (ids []uint32) {
	var s frameScanner
	for _, piece := range pieces {
		s.scan(piece, func(id uint32) { ids = append(ids, id) })
	}
	return ids
}

func TestScannerSkipsAnswersInsideData(t *testing.T) {
	answer := func(id byte) []byte { return []byte{0, typePing, 0, flagACK, 0, 0, 0, 0, 0, 0, 0, id} }
	data := []byte{0, typeData, 0, 0, 0, 0, 0, 1, 0, 0, 0, headerBytes}
	sent := slices.Concat(answer(1), data, answer(2), appendPing(nil, 3), answer(4))
	if got := answersIn(sent); !slices.Equal(got, []uint32{1, 4}) {
		t.Errorf("want the answers 1 and 4, got %v", got)
	}
}

// FuzzScanner checks that the answers do not depend on how the bytes are cut into pieces.
func FuzzScanner(f *testing.F) {
	f.Add(bytes.Repeat([]byte{0, typePing, 0, flagACK, 0, 0, 0, 0, 0, 0, 0, 7}, 3), uint8(5))
	f.Add([]byte{0, typeData, 0, 0, 0, 0, 0, 1, 255, 255, 255, 255, 1}, uint8(0))
	f.Fuzz(func(t *testing.T, sent []byte, size uint8) {
		if whole, cut := answersIn(sent), answersIn(slices.Collect(slices.Chunk(sent, int(size)+1))...); !slices.Equal(whole, cut) {
			t.Errorf("got %v at once, and %v in pieces", whole, cut)
		}
	})
}

func TestOnlyAQueueOfOverASecondJamsALink(t *testing.T) {
	const shortest = 20 * time.Millisecond
	for queue, want := range map[time.Duration]bool{400 * time.Millisecond: false, time.Second: false, 1100 * time.Millisecond: true} {
		w, now := &window{size: firstWindow}, time.Unix(1e9, 0)
		for _, roundTrip := range []time.Duration{shortest, shortest + queue, shortest + queue} {
			w.answer(w.addPing(now), now.Add(roundTrip))
			now = now.Add(roundTrip)
		}
		if isSlow, isJammed := now.Before(w.slowUntil), now.Before(w.jammedUntil); !isSlow || isJammed != want {
			t.Errorf("behind a queue of %v, the link is slow: %t, and jammed: %t", queue, isSlow, isJammed)
		}
	}
}

func TestCongestionLastsInProportionToItsDelayOrUntilAPromptRoundTrip(t *testing.T) {
	const shortest = 20 * time.Millisecond
	for delay, want := range map[time.Duration]time.Duration{400 * time.Millisecond: 12 * time.Second, time.Minute: 3 * time.Minute} {
		w, now := &window{size: firstWindow}, time.Unix(1e9, 0)
		w.answer(w.addPing(now), now.Add(shortest))
		late := w.addPing(now)
		now = now.Add(shortest + delay)
		w.noteArrival(now)
		w.answer(late, now)
		if got := w.congestedUntil.Sub(now); got != want {
			t.Errorf("a delay of %v counts for %v, want %v", delay, got, want)
		}
		w.answer(w.addPing(now), now.Add(shortest))
		if now.Before(w.congestedUntil) {
			t.Errorf("a delay of %v still counts after a prompt round trip", delay)
		}
	}
}

func TestWindowKeepsItsInvariants(t *testing.T) {
	for seed := range uint64(20) {
		rng := rand.New(rand.NewPCG(seed, 0))
		w, now := &window{size: firstWindow}, time.Unix(1e9, 0)
		for range 2000 {
			before := *w
			now = now.Add(rng.N(time.Microsecond << seed))
			switch bytes := 1 + rng.IntN(w.portion()); rng.IntN(8) {
			case 0: // The peer may have dropped the answers to earlier pings.
				if len(w.pings) > 0 {
					w.answer(w.pings[rng.IntN(len(w.pings))].id, now)
				}
			case 1:
				w.addPing(now)
			case 2:
				w.widenFor(rng.IntN(1<<20), now)
			default:
				if w.admit(bytes) {
					w.queued += int64(bytes)
					if w.wrote(bytes) {
						w.addPing(now)
					}
				}
			}
			positions := []int64{before.confirmed, w.confirmed}
			for _, p := range w.pings {
				positions = append(positions, p.position)
			}
			isOrdered := slices.IsSorted(append(positions, w.pinged, w.written)) && w.limitedAt <= w.queued
			isBounded := minWindow <= w.size && w.size <= maxWindow
			if !isOrdered || !isBounded {
				t.Fatalf("seed %d: the window went from %+v to %+v", seed, before, *w)
			}
		}
	}
}

func TestLinkIsNotClearWhileARequestWouldWaitInThisNode(t *testing.T) {
	w, now := &window{size: firstWindow}, time.Unix(1e9, 0)
	w.queued = 200_000
	w.answer(w.addPing(now), now.Add(time.Millisecond))
	if w.isClear(now, now.Add(time.Second)) {
		t.Error("a prompt round trip hides the data that yamux has not written")
	}
	w.wrote(200_000)
	if !w.isClear(now, now.Add(time.Second)) {
		t.Error("the link is not clear once that data is written")
	}
}
