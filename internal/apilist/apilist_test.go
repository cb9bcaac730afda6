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
		"a:1 b:2\tc\u00a0d\n":             {"a:1", "b:2", "c", "d"},
		"http://a/x http://b/x":           {"http://a/x", "http://b/x"},
		"a/x,b/x":                         {"a/x", "b/x"},
		"a/x, b":                          {"a/x", "b"},
		"https://a/x,b:2/x,c.example":     {"https://a/x", "b:2/x", "c.example"},
		"https://a/x,y/z":                 {"https://a/x,y/z"},
		"https://u:p,w@a/x b:2":           {"https://u:p,w@a/x", "b:2"},
		"https://u:pass word@a":           {"https://u:pass word@a"},
		"a 9471":                          {"a 9471"},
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

func TestJoinedEntriesStayApart(t *testing.T) {
	for _, c := range []struct{ entries, want []string }{
		{[]string{"a:1", "", " b:2 c:3"}, []string{"a:1", "b:2", "c:3"}},
		{[]string{"https://a/x", "b"}, []string{"https://a/x", "http://b"}},
		{[]string{"a:1", "u:p@b"}, []string{"http://a:1", "http://u:p@b"}},
		{[]string{"u:p,w@a", "v:q@b"}, []string{"http://u:p,w@a", "http://v:q@b"}},
	} {
		if got := Addresses(Join(c.entries)); !slices.Equal(got, c.want) {
			t.Errorf("%q: want %q, got %q", c.entries, c.want, got)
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
