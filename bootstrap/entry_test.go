package bootstrap

import (
	"strings"
	"testing"
)

const someID = "12D3KooWD3eckifWpRn9wQpMG9R9hX3sD158z7EqHWmweQAJU5SA"

func TestEveryFormOfEntryIsAccepted(t *testing.T) {
	for text, want := range map[string]string{
		"192.168.1.5":                    "/ip4/192.168.1.5/tcp/9470",
		"192.168.1.5:7000":               "/ip4/192.168.1.5/tcp/7000",
		"fd00::5":                        "/ip6/fd00::5/tcp/9470",
		"[fd00::5]:7000":                 "/ip6/fd00::5/tcp/7000",
		"node.example.org":               "/dns/node.example.org/tcp/9470",
		"my_node:7000":                   "/dns/my_node/tcp/7000",
		"bücher.example:7000":            "/dns/bücher.example/tcp/7000",
		"/dnsaddr/example.org":           "",
		"/ip6/::1/tcp/9470":              "",
		"/dns4/host/tcp/9470":            "",
		"/ip4/10.0.0.1/tcp/1/":           "/ip4/10.0.0.1/tcp/1",
		"/dns4/h.org/tcp/1/wss":          "",
		"/ip4/10.0.0.1/udp/9470/quic-v1": "",
	} {
		if want == "" {
			want = text
		}
		entries, err := ParseEntries([]string{text})
		if err != nil || len(entries) != 1 || entries[0].Addr.String() != want || entries[0].ID != "" || entries[0].Text != text {
			t.Errorf("%s: want %s, got %+v, %v", text, want, entries, err)
		}
		if !strings.HasPrefix(text, "/") {
			continue
		}
		named, err := ParseEntries([]string{strings.TrimSuffix(text, "/") + "/p2p/" + someID})
		if err != nil || named[0].ID.String() != someID || named[0].Addr.String() != want {
			t.Errorf("%s with a peer id: got %+v, %v", text, named, err)
		}
	}
}

func TestEntriesMayBeCommaSeparated(t *testing.T) {
	entries, err := ParseEntries([]string{"/ip4/10.0.0.1/tcp/1, /ip4/10.0.0.2/tcp/2,", "", "/ip4/10.0.0.3/tcp/3,/ip4/10.0.0.1/tcp/1"})
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, e := range entries {
		got = append(got, e.Text)
	}
	if want := "/ip4/10.0.0.1/tcp/1 /ip4/10.0.0.2/tcp/2 /ip4/10.0.0.3/tcp/3"; strings.Join(got, " ") != want {
		t.Fatalf("got %v, want %s", got, want)
	}
}

func TestInvalidEntryIsReportedInOneLine(t *testing.T) {
	for text, problem := range map[string]string{
		"/ip4/10.0.0.300/tcp/9470":                           "10.0.0.300",
		"/ip4/10.0.0.5:9470":                                 "10.0.0.5:9470",
		"/ip4/0.0.0.0/tcp/9470":                              "0.0.0.0 cannot be dialled",
		"/ip4/224.0.0.251/tcp/9470":                          "224.0.0.251 cannot be dialled",
		"/ip6/fe80::1/tcp/9470":                              "fe80::1 cannot be dialled",
		"/ip4/10.0.0.5":                                      "no port",
		"/ip4/10.0.0.5/tcp/1/p2p/" + someID + "/p2p-circuit": "no peer id after /p2p-circuit",
		"/ip4/10.0.0.5/tcp/0":                                "the port is not a number from 1 to 65535",
		"/ip4/10.0.0.5/p2p/" + someID:                        "no port",
		"/ip4/10.0.0.5/udp/9470":                             "no protocol after the UDP port",
		"/ip4/10.0.0.5/tcp/99999":                            "the port is not a number from 1 to 65535",
		"/ipv4/10.0.0.5/tcp/9470":                            "unknown protocol ipv4",
		"/unix/tmp/socket":                                   "/unix/tmp/socket is not an address",
		"/":                                                  "empty multiaddr",
		"/ip4/10.0.0.5/tcp/9470/p2p/12D3KooWnope":            "12D3KooWnope",
		"/p2p/" + someID:                                     "no address before /p2p",
		someID:                                               "a peer id without an address",
		"http://node.example.org:9470/x":                     "neither a host name, an IP address nor a multiaddr",
		"10.0.0.300":                                         "neither a host name, an IP address",
		"10.0.1:9470":                                        "neither a host name, an IP address",
		"9470":                                               "neither a host name, an IP address",
		"what ever":                                          "neither a host name",
		"10.0.0.5:65536":                                     "the port is not a number from 1 to 65535",
		"10.0.0.5:port":                                      "the port is not a number from 1 to 65535",
		"10.0.0.5:-1":                                        "the port is not a number from 1 to 65535",
		"/ip4/10.0.0.5/udp/65536/quic-v1":                    "the port is not a number from 1 to 65535",
		"/dns4/tcp/tcp/9470/p2p/bad":                         "for protocol p2p",
		"/ip4/10.0.0.300/tcp/65535":                          "for protocol ip4",
		"/ip4/10.0.0.5/tcp/1/" + strings.Repeat("x", 2000): "longer than 1024 bytes",
	} {
		_, err := ParseEntries([]string{"/ip4/10.0.0.1/tcp/1", text})
		if err == nil {
			t.Errorf("%s: want an error, got none", text)
			continue
		}
		if got := err.Error(); !strings.HasPrefix(got, `bootstrap "`) || !strings.Contains(got, problem) || strings.Contains(got, "\n") || len(got) > 600 {
			t.Errorf("%s: want one short line with %q, got %q", text, problem, got)
		}
	}
}

// FuzzParseEntries checks that every error is one line, and that an accepted address can be
// encoded and parsed again.
func FuzzParseEntries(f *testing.F) {
	for _, seed := range []string{
		"/ip4/10.0.0.1/tcp/1", "host:1", "[::1]:1", "http://x", "/dnsaddr/x/p2p/" + someID, "/ip6zone/e/ip6/fe80::1/tcp/1",
		"/ip4/1.2.3.4/tcp/1/p2p/" + someID + "/p2p-circuit/p2p/" + someID, "/unix/a/b", "/ip4/1.1.1.1/tcp/1/http-path/%2f", "/ip4/1.1.1.1/tcp/1/ws,,",
		"/ip4/1.1.1.1/udp/1/quic-v1/webtransport/certhash/uEi", "/ip4/\n/tcp", "/dns4/\x00/tcp/1", "/dns4/x/tcp/1/tls/sni/y/ws", "fe80::1%eth0",
	} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		entries, err := ParseEntries([]string{text})
		if err != nil {
			if strings.ContainsAny(err.Error(), "\n\r") || !strings.HasPrefix(err.Error(), "bootstrap ") {
				t.Fatalf("want one line, got %q", err)
			}
			return
		}
		for _, e := range entries {
			again, err := ParseEntries([]string{e.Addr.String()})
			if e.ID == "" && (err != nil || len(again) != 1 || !again[0].Addr.Equal(e.Addr)) {
				t.Fatalf("%q: %s parsed again: got %v, %v", e.Text, e.Addr, again, err)
			}
		}
	})
}
