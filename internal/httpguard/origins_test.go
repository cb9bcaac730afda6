package httpguard

import (
	"strings"
	"testing"
)

func TestOriginIsSpelledAsBrowsersSendIt(t *testing.T) {
	for text, want := range map[string]string{
		"https://app.example.org":       "https://app.example.org",
		"HTTPS://App.Example.org/":      "https://app.example.org",
		"https://app.example.org:443":   "https://app.example.org",
		"http://app.example.org:80/":    "http://app.example.org",
		"http://app.example.org:443":    "http://app.example.org:443",
		"http://localhost:03000":        "http://localhost:3000",
		"tauri://localhost":             "tauri://localhost",
		"Capacitor://localhost/":        "capacitor://localhost",
		"chrome-extension://aaaabbbb":   "chrome-extension://aaaabbbb",
		"moz-extension://0A1B-2c3d":     "moz-extension://0a1b-2c3d",
		"app://.":                       "app://.",
		"app://-:80":                    "app://-:80",
		"http://127.0.0.1:3000":         "http://127.0.0.1:3000",
		"http://[2001:DB8:0:0::1]:8080": "http://[2001:db8::1]:8080",
	} {
		if got, err := ParseOrigin(text); got != want || err != nil {
			t.Errorf("%s: want %s, got %q, %v", text, want, got, err)
		}
	}
}

func TestBadOriginIsRefusedWithItsReason(t *testing.T) {
	for words, texts := range map[string][]string{
		"no wildcard":     {"*", "https://*.example.org", "http://localhost:*"},
		"instead of null": {"null", "NULL"},
		"or http://local": {"", "app.example.org", "localhost:3000", "file:///app.html", "file://localhost", "//localhost", "tauri://", "ws://localhost", "https://", "http://a:b"},
		"only the scheme": {"https://example.org/app", "https://example.org?", "https://example.org/#x", "https://anna:secret@example.org"},
		"in ASCII":        {"https://bücher.example", "https://a..example", "http://:3000", "http://."},
		"from 1 to 65535": {"http://localhost:0", "http://localhost:65536"},
	} {
		for _, text := range texts {
			if got, err := ParseOrigin(text); err == nil || !strings.Contains(err.Error(), words) {
				t.Errorf("%q: want an error with %q, got %q, %v", text, words, got, err)
			}
		}
	}
}

func FuzzParseOrigin(f *testing.F) {
	f.Add("HTTPS://App.Example.org:443/")
	f.Add("http://[::1]:3000")
	f.Fuzz(func(t *testing.T, text string) {
		origin, err := ParseOrigin(text)
		if err != nil {
			return
		}
		if again, err := ParseOrigin(origin); again != origin || err != nil {
			t.Errorf("%q is %q, and that is %q, %v", text, origin, again, err)
		}
	})
}
