package main

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/lp2pnode/lp2pnode/node"
)

// writeConfig returns the path of a new configuration file.
func writeConfig(t *testing.T, format string, args ...any) string {
	path := filepath.Join(t.TempDir(), "node.toml")
	if err := os.WriteFile(path, fmt.Appendf(nil, format, args...), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestListOfNodesHasTheFormsOfEveryList(t *testing.T) {
	d := newDesk(t, func(*node.Config) {})
	broken := httptest.NewServer(http.NotFoundHandler())
	defer broken.Close()
	up := environment(d.env).setting("api")
	down := broken.Listener.Addr().String() + "/ledger"
	env := []string{"LP2P_DATA_DIR=" + t.TempDir()}
	for _, pair := range [][2]string{{up, down}, {down, strings.TrimPrefix(up, "http://")}, {up, "anna:secret@" + down}} {
		for _, flags := range [][]string{
			{"--api", pair[0], "--api", pair[1]},
			{"--api", "off", "--api", pair[0], "--api", pair[1], "--api", pair[0]},
			{"--config", writeConfig(t, "api = [%q, %q]", pair[0], pair[1])},
		} {
			if code, _, stderr := execute(t, env, append([]string{"records"}, flags...)...); code != exitSuccess {
				t.Errorf("%q: %s", flags, stderr)
			}
		}
	}
	for _, list := range []string{up + " " + down, down + "\n" + up, down + "," + strings.TrimPrefix(up, "http://")} {
		if code, _, stderr := execute(t, append(env, "LP2P_API="+list), "records"); code != exitSuccess {
			t.Errorf("%q: %s", list, stderr)
		}
	}
	d.want("status --api "+down+" --api "+up, exitSuccess, "genesis")
}

func TestOnlyCommandsForSeveralNodesCollectARepeatedFlag(t *testing.T) {
	for line, want := range map[string]string{
		"serve": "a:1,b:2", "record": "a:1,b:2", "verify": "a:1,b:2", "run": "b:2", "doctor": "b:2", "status": "b:2", "ban list": "b:2", "expel": "b:2", "validator withdraw": "b:2",
	} {
		c := newCLI(nil, nil, nil, nil)
		cmd, _, err := newRoot(c).Find(strings.Fields(line))
		if err != nil {
			t.Fatal(err)
		}
		if err := cmd.ParseFlags([]string{"--api", "a:1", "--api", "b:2"}); err != nil || *c.settings.flags["api"].given != want {
			t.Errorf("%s: want %s, got %s, %v", line, want, *c.settings.flags["api"].given, err)
		}
	}
}

func TestConfigCheckKnowsTheAddressesOfClients(t *testing.T) {
	for text, want := range map[string]string{
		`api = "127.0.0.1:1"`:                "is valid\n",
		`api = ["127.0.0.1:1"]`:              "is valid\n",
		`api = "a:1,b:2"`:                    "is valid for commands",
		`api = ["a:1", "https://b/ledger"]`:  "is valid for commands",
		`api = "https://anna:secret@b"`:      "is valid for commands",
		`api = ["a:1", "ftp://u:secret@b"]`:  "node.toml:1: api: want HOST:PORT or a URL",
		`api = ["a:1", 2]`:                   "node.toml:1: api: want an address in quotes, or a list",
		"api = 'a:1 b:2'\nmax-peers = 50000": "node.toml:2: max-peers",
	} {
		code, stdout, stderr := execute(t, []string{"HOME=" + t.TempDir()}, "config", "check", writeConfig(t, "%s", text))
		got := stdout + stderr
		if !strings.Contains(got, want) || strings.Contains(got, "secret") || (code == exitSuccess) != strings.HasPrefix(want, "is valid") {
			t.Errorf("%s: want %q, got status %d and %s", text, want, code, got)
		}
	}
}

func TestConfigShowsTheAddressesOfClientsWithoutPasswords(t *testing.T) {
	for api, want := range map[string]string{
		"127.0.0.1:1":                     `"127.0.0.1:1"`,
		"a:1,b:2":                         `["a:1","b:2"]`,
		"https://anna:secret@b":           `"https://USER:PASSWORD@b"`,
		"a:1 https://anna:secret,2@b/api": `["a:1","https://USER:PASSWORD@b/api"]`,
	} {
		for _, given := range []struct{ env, flags []string }{
			{env: []string{"LP2P_API=" + api}},
			{flags: []string{"--api", api}},
			{flags: []string{"--config", writeConfig(t, "api = [%q]", api)}},
		} {
			code, stdout, stderr := execute(t, append(given.env, "HOME="+t.TempDir()), append([]string{"config"}, given.flags...)...)
			if code != exitSuccess || !strings.Contains(stdout, " "+want+" ") || strings.Contains(stdout+stderr, "secret") {
				t.Errorf("%q: want %s, got status %d and %s%s", given, want, code, stdout, stderr)
			}
		}
	}
}

func TestRepeatedFlagWithASingleTokenMeansTheLastAddress(t *testing.T) {
	var mu sync.Mutex
	var sent []string // the address and the token of each request
	serve := func() string {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			mu.Lock()
			defer mu.Unlock()
			sent = append(sent, r.Host+" "+r.Header.Get("Authorization"))
			w.Header().Set("Content-Type", "application/problem+json")
			w.WriteHeader(http.StatusUnauthorized)
			fmt.Fprint(w, `{"status":401,"code":"token_needed"}`)
		}))
		t.Cleanup(server.Close)
		return server.Listener.Addr().String()
	}
	first, last := serve(), serve()
	repeated := " --api " + first + " --api " + last
	for _, test := range []struct{ env, flags, token string }{
		{"LP2P_TOKEN=one", repeated, "one"},
		{"LP2P_TOKEN=one", " --api " + last + repeated, "one"},
		{"LP2P_TOKEN=one", " --api " + first + "," + last + " --api " + last, "one"},
		{"LP2P_TOKEN=one,two LP2P_API=" + last + "," + first, repeated, "one"},
		{"LP2P_TOKEN=one", " --api " + first + "," + last, ""},
	} {
		env := append(strings.Fields(test.env), "LP2P_DATA_DIR="+t.TempDir())
		code, _, stderr := execute(t, env, strings.Fields("records"+test.flags)...)
		mu.Lock()
		got := slices.Compact(sent)
		sent = nil
		mu.Unlock()
		if test.token == "" && (code != exitUsage || len(got) > 0) {
			t.Errorf("%+v: want a usage error, got status %d and the requests %q", test, code, got)
		}
		if test.token != "" && !slices.Equal(got, []string{last + " ", last + " Bearer " + test.token}) {
			t.Errorf("%+v: want requests only to %s, got %q and %s", test, last, got, stderr)
		}
	}
}
