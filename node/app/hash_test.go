package app

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/chain"
)

func TestDependenceOnTheOrderOfAMapIsCaught(t *testing.T) {
	t.Parallel()
	w, players := newWorld(t), map[string]bool{}
	for i := range 1000 {
		players[fmt.Sprint(i)] = true
	}
	apply := func(s State, tx Transaction) (string, error) {
		var order string
		for name := range players {
			s.Set(name, tx.Data) // harmless in any order
			order += name
		}
		if s.Delete("order"); tx.Data == "draw" {
			s.Set("order", order)
		}
		return "", nil
	}
	a, b := w.start(vfs.NewMem(), apply), w.start(vfs.NewMem(), apply)
	w.final("join")
	w.final()
	w.final("join")
	a.at(3)
	if height, err := a.Compare(t.Context(), b.Hash); height != 0 || err != nil {
		t.Fatalf("equal instances differ at %d, %v", height, err)
	}
	w.final("draw", "draw", "draw", "draw")
	w.final("join") // the states are equal again
	w.final()
	if a.at(6) != b.at(6) {
		t.Fatal("the states differ")
	}
	if height, err := a.Compare(t.Context(), b.Hash); height != 4 || err != nil {
		t.Errorf("got block %d, %v; want block 4", height, err)
	}
}

// TestRulesChangeFromAHeightOn also finds each possible first difference.
func TestRulesChangeFromAHeightOn(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	const tip = 6
	for range tip {
		w.final("a")
	}
	old := w.start(vfs.NewMem(), count)
	old.at(tip)
	for from := uint64(1); from <= tip+1; from++ {
		changed := w.start(vfs.NewMem(), func(s State, tx Transaction) (string, error) {
			result, err := count(s, tx)
			switch {
			case tx.Height < from:
			case from%2 == 0:
				result += "!"
			default:
				err = errors.New("closed")
			}
			return result, err
		})
		if height, err := old.Compare(t.Context(), changed.Hash); height != from%(tip+1) || err != nil {
			t.Errorf("rules from block %d: got block %d, %v", from, height, err)
		}
	}
	_, err := old.Compare(t.Context(), func(context.Context, uint64) (chain.Hash, error) { return chain.Hash{}, errors.New("offline") })
	wantError(t, err, "block 6", "offline")
}

// TestHashIsAsInTheManual keeps instances of different releases comparable.
func TestHashIsAsInTheManual(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.final()
	ids := w.final("b a", "c refuse")
	w.final()
	a := w.start(vfs.NewMem(), func(s State, tx Transaction) (string, error) {
		s.Delete("z")
		return count(s, tx)
	})
	const one, none = "\x00\x00\x00\x01", "\x00\x00\x00\x00"
	first := sha256.Sum256([]byte(string(make([]byte, 32)) + string(ids[0][:]) + "\x00" + one + "1" +
		one + "a\x00" + one + "1" + one + "b\x00" + one + "1" + one + "z\x01" + none))
	second := sha256.Sum256([]byte(string(first[:]) + string(ids[1][:]) + "\x01" + none))
	for height, want := range []chain.Hash{{}, {}, second, second} {
		if got, err := a.Hash(t.Context(), uint64(height)); got != want || err != nil {
			t.Errorf("height %d: got %s, %v, want %s", height, got, err, want)
		}
	}
}
