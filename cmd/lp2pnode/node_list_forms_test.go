package main

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/internal/apilist"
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
			{"--api", apilist.Join(pair[:])},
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
}

func TestRepeatedAPIFlagIsRefusedBeforeAnyRequest(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { t.Errorf("a node has got %s", r.URL) }))
	defer server.Close()
	a, b := server.URL+"/a", server.URL+"/b"
	both := " --api " + a + " --api " + b
	list := "as the list --api " + shellQuote(a+","+b) + "\n"
	one := "one of the addresses " + shellQuote(a+","+b)
	for line, want := range map[string]string{
		"record --text drill" + both:                               list,
		"serve" + both:                                             list,
		"verify receipt.json --api off" + both:                     list,
		"records --api " + a + "," + b + " --api " + b:             list,
		"records --api " + a + " --api " + a:                       "pass it only once",
		"records" + both + " --api http://anna:secret@127.0.0.1:1": b + ",http://",
		"status" + both:                                            one,
		"ban list" + both:                                          one,
	} {
		code, _, stderr := execute(t, []string{"XDG_DATA_HOME=" + t.TempDir(), "LP2P_TOKEN=one"}, strings.Fields(line)...)
		if code != exitUsage || !strings.Contains(stderr, want) || strings.Contains(stderr, "secret") {
			t.Errorf("%s: want %q, got status %d and %s", line, want, code, stderr)
		}
	}
}

func TestLastAPIFlagIsWhereANodeListens(t *testing.T) {
	env := []string{"XDG_DATA_HOME=" + t.TempDir()}
	code, stdout, stderr := execute(t, env, "config", "--api", "127.0.0.1:1", "--api", "127.0.0.1:2")
	if code != exitSuccess || !strings.Contains(stdout, `"127.0.0.1:2"`) {
		t.Errorf("got status %d and %s%s", code, stdout, stderr)
	}
	for _, name := range []string{"run", "found", "join", "doctor"} {
		c := newCLI(env, nil, nil, nil)
		cmd, _, _ := newRoot(c).Find([]string{name})
		if err := errors.Join(cmd.ParseFlags([]string{"--api", "127.0.0.1:1", "--api", "off"}), c.refuseRepeatedAPI(cmd)); err != nil {
			t.Errorf("%s: %v", name, err)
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
