package app

import (
	"errors"
	"fmt"
	"maps"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// obey runs the words of a transaction as commands. Its result has all that it could read.
func obey(s State, tx Transaction) (string, error) {
	for word := range strings.FieldsSeq(tx.Data) {
		switch command, key, _ := strings.Cut(word, ":"); command {
		case "set":
			s.Set(key, tx.Data)
		case "delete":
			s.Delete(key)
		case "copy":
			for k, v := range s.Range(key, "") {
				s.Set(k+"x", v)
			}
		case "refuse":
			return "ignored", errors.New(strings.Repeat(key, maxRefusalBytes))
		case "recover":
			defer func() { _ = recover() }()
		case "long-key":
			s.Set(strings.Repeat("k", maxKeyBytes+1), "")
		case "flood":
			for value := strings.Repeat("v", 1<<20); ; {
				s.Set("k", value)
			}
		case "long-result":
			return strings.Repeat("r", maxResultBytes+1), nil
		case "panic":
			panic("as you wish")
		}
	}
	value, found := s.Get("a")
	return fmt.Sprintln(s.Height(), value, found, list(s.View, "", ""), list(s.View, "a", "ax")), nil
}

func TestApplyToMapDoesWhatAnAppDoes(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	a := w.start(vfs.NewMem(), obey)
	state := map[string]string{}
	refusals := 0
	for _, data := range []string{
		"", "set:a set:b set:", "copy:a copy:a", "set:c delete:a refuse:üx", "delete:b refuse:", "set:c long-key",
		"set:c recover long-key", "delete:a flood", "set:c long-result", "delete:a delete:none copy:", "delete:b set:b set:c delete:c",
	} {
		want := a.outcome(w.final(data)[0])
		got := ApplyToMap(obey, state, Transaction{ID: want.ID, Height: want.Height, Data: data})
		if got != want {
			t.Errorf("%s: got %+v, want %+v", data, got, want)
		}
		if got.Refusal != "" {
			refusals++
		}
		check(t, a.Read(func(v View) error {
			if want := maps.Collect(v.Range("", "")); !maps.Equal(state, want) {
				t.Errorf("%s: got the state %q, want %q", data, state, want)
			}
			return nil
		}))
	}
	if refusals != 6 {
		t.Errorf("got %d refusals, want 6", refusals)
	}
}

func TestApplyToMapPassesAPanicOnAndKeepsTheMap(t *testing.T) {
	t.Parallel()
	state := map[string]string{"a": "1"}
	defer func() {
		if cause := recover(); cause != "as you wish" || !maps.Equal(state, map[string]string{"a": "1"}) {
			t.Errorf("got the panic %v and the state %q", cause, state)
		}
	}()
	ApplyToMap(obey, state, Transaction{Data: "delete:a set:b panic"})
}
