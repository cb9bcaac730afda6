package apilist

import (
	"slices"
	"strings"
	"testing"
)

func TestAddressesAreSplitOnlyBetweenAddresses(t *testing.T) {
	for text, want := range map[string][]string{
		"":                                {""},
		",":                               {","},
		" a:1":                            {" a:1"},
		"a:1,b:2,c":                       {"a:1", "b:2", "c"},
		" a:1 , b:2,\r\n":                 {"a:1", "b:2"},
		"a:1,,b:2":                        {"a:1", "b:2"},
		"[::1]:1,[::1]:2":                 {"[::1]:1", "[::1]:2"},
		"http://a/,b:2":                   {"http://a/", "b:2"},
		"https://a/x, HTTPS://b/y":        {"https://a/x", "HTTPS://b/y"},
		"https://a/x,y":                   {"https://a/x,y"},
		"https://u:12,pw@a":               {"https://u:12,pw@a"},
		"https://u:p,w@a,b:2":             {"https://u:p,w@a", "b:2"},
		"a:1,https://u:p,w@b,https://v@c": {"a:1", "https://u:p,w@b", "https://v@c"},
	} {
		if got := Addresses(text); !slices.Equal(got, want) {
			t.Errorf("%q: want %q, got %q", text, want, got)
		}
	}
}

func TestTokensKeepTheirPositions(t *testing.T) {
	if got, want := Tokens("a,, c ,"), []string{"a", "", "c", ""}; !slices.Equal(got, want) {
		t.Errorf("want %q, got %q", want, got)
	}
}

func FuzzAddresses(f *testing.F) {
	f.Add("a:1,https://u:p,w@b/x,y, c")
	f.Fuzz(func(t *testing.T, text string) {
		addresses := Addresses(text)
		if len(addresses) == 0 {
			t.Fatal("want at least one address")
		}
		for _, address := range addresses {
			if !strings.Contains(text, address) {
				t.Errorf("%q is not in %q", address, text)
			}
		}
	})
}
