package token

import (
	"encoding/json/v2"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
)

func valid(t *testing.T, s *Set, secret string) bool {
	_, done, ok := s.Use(t.Context(), secret)
	if ok {
		done()
	}
	return ok
}

func TestChangeThatIsNotSavedHasNoEffect(t *testing.T) {
	var disk error
	s := NewSet(nil, func([]Entry) error { return disk })
	secret, _, _ := s.Add("anna", false)
	disk = errors.New("disk full")
	_, _, errAdd := s.Add("ben", false)
	revoked, errRevoke := s.Revoke("anna")
	if !errors.Is(errAdd, disk) || !errors.Is(errRevoke, disk) || revoked || len(s.All()) != 1 || !valid(t, s, secret) {
		t.Errorf("got %v, %v, %+v", errAdd, errRevoke, s.All())
	}
}

func TestTokenForOneUseIsOnlyExchangedAndOnlyOnce(t *testing.T) {
	s := NewSet(nil, func([]Entry) error { return nil })
	once, _, _ := s.Add("browser", true)
	if valid(t, s, once) {
		t.Error("it reads before the exchange")
	}
	lasting, _ := s.Exchange(once)
	again, _ := s.Exchange(once)
	further, _ := s.Exchange(lasting)
	if !valid(t, s, lasting) || valid(t, s, once) || again+further != "" {
		t.Errorf("got %q, %q, %q", lasting, again, further)
	}
}

func TestAddRefusesBadAndTakenNamesAndTooMany(t *testing.T) {
	var entries []Entry
	for i := range MaxEntries - 1 {
		entries = append(entries, Entry{Name: fmt.Sprint(i)})
	}
	s := NewSet(entries, func([]Entry) error { return nil })
	for _, row := range []struct {
		name string
		want error
	}{
		{"", ErrName},
		{"Anna", ErrName},
		{"a\n", ErrName},
		{strings.Repeat("a", 65), ErrName},
		{"7", ErrExists},
		{"anna@north.example", nil},
		{"ben", ErrFull},
	} {
		if _, _, err := s.Add(row.name, false); !errors.Is(err, row.want) {
			t.Errorf("%q: want %v, got %v", row.name, row.want, err)
		}
	}
}

func FuzzDecode(f *testing.F) {
	entry := `{"name":"anna","sha256":"` + hash("x") + `","since":"2026-01-01T00:00:00Z"}`
	for _, seed := range []string{"[" + entry + "]", "[" + entry + "," + entry + "]", `[{"name":"a"}]`, "null", ""} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, raw []byte) {
		entries, err := Decode(raw)
		if err != nil {
			return
		}
		s := NewSet(entries, func(saved []Entry) error {
			raw, err := json.Marshal(saved)
			if err == nil {
				_, err = Decode(raw)
			}
			return err
		})
		for _, e := range entries {
			revoked, err := s.Revoke(e.Name)
			if !revoked || slices.ContainsFunc(s.All(), func(o Entry) bool { return o.Name == e.Name || o.SHA256 == e.SHA256 }) {
				t.Fatalf("%+v outlives its revocation: %v", e, err)
			}
		}
	})
}
