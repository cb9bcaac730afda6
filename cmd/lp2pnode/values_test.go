package main

import (
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// spellings returns the ways in which people type or paste a clean value.
func spellings(kind, clean string) []string {
	all := []string{clean, " " + clean + " ", clean + "\r", "\uFEFF" + clean + "\u00A0"}
	half := len(clean) / 2
	switch kind {
	case "hash":
		return append(all, strings.ToUpper(clean), "0x"+clean, clean[:half]+"\r\n  "+clean[half:])
	case "address":
		return append(all, clean[:half]+"\n"+clean[half:])
	case "number":
		return append(all, "0"+clean, "+"+clean)
	case "no":
		return append(all, "no", "No", "OFF", "0", "False")
	case "word":
		return append(all, strings.ToUpper(clean))
	case "list":
		return append(all, clean+",", strings.ReplaceAll(clean, ",", ", "), strings.ReplaceAll(clean, ",", " "), strings.ReplaceAll(clean, ",", "\r\n"))
	case "day":
		return append(all, "1d", "0.5d 12h", "1 d")
	}
	return all
}

const someAddress = "12D3KooWGC6TvWhfapngX6wvJHMYvKpDMXPb3ZnCZ6dMoaMtimQ5"

func TestEverySpellingOfASettingGivesTheCleanValue(t *testing.T) {
	home := t.TempDir()
	genesis := filepath.Join(home, "g.json")
	outcome(t, nil, "genesis", "new", genesis)
	for _, s := range []struct{ name, kind, typed, want string }{
		{name: "trust", kind: "hash", typed: strings.Repeat("ab", 32)},
		{name: "miner-address", kind: "address", typed: someAddress},
		{name: "min-fee", kind: "number", typed: "50"},
		{name: "max-hashrate", kind: "number", typed: "50"},
		{name: "mine", kind: "no", typed: "false"},
		{name: "log-level", kind: "word", typed: "debug"},
		{name: "bootstrap", kind: "list", typed: "a.example,b.example:9470"},
		{name: "api", typed: "127.0.0.1:1"},
		{name: "name", typed: "desk 7"},
		{"data-dir", "", "~/a b", filepath.Join(home, "a b")},
		{"data-dir", "", "~", home},
		{"genesis", "", "~/g.json", genesis},
	} {
		if s.want == "" {
			s.want = s.typed
		}
		for _, text := range spellings(s.kind, s.typed) {
			env := []string{"HOME=" + home}
			save(t, filepath.Join(home, "node.toml"), s.name+" = "+strconv.QuoteToASCII(text))
			for _, given := range []*settings{
				parse(t, env, "--"+s.name+"="+text), parse(t, append(env, variable(s.name)+"="+text)), parse(t, append(env, "LP2P_CONFIG=~/node.toml\r")),
			} {
				if o, err := given.options(s.name); err != nil && strings.Contains(err.Error(), aboutBackslashes) && given.env.get("LP2P_CONFIG") != "" {
					continue // in TOML, a carriage return is a backslash that was misread
				} else if err != nil {
					t.Errorf("%s %q: %v", s.name, text, err)
				} else if got := o.values[s.name]; got.text != s.want {
					t.Errorf("%s %q from %s: want %q, got %q", s.name, text, got.where, s.want, got.text)
				}
			}
		}
	}
}

func TestEverySpellingInACommandOrURLGivesTheCleanResult(t *testing.T) {
	tier.Need(t, tier.Slow)
	c, home := serveVerdictChains(t)[0], t.TempDir()
	r, err := chain.DecodeReceipt([]byte(c.Vectors[0].Receipt))
	if err != nil {
		t.Fatal(err)
	}
	receipt := save(t, filepath.Join(home, "r.json"), c.Vectors[0].Receipt)
	id, tip, from := chain.NewTransaction(r.Transaction).ID().String(), r.Tip.Hash.String(), string(r.Transaction.From)
	now := regexp.MustCompile(`"timestamp": \d+`)
	result := func(line, value string) string {
		if route, ok := strings.CutPrefix(line, "POST "); ok {
			return post(t, c.url+strings.Replace(route, "*", url.QueryEscape(value), 1), "application/json", receipt)
		} else if route, ok := strings.CutPrefix(line, "GET "); ok {
			response, err := http.Get(c.url + strings.Replace(route, "*", strings.ReplaceAll(url.QueryEscape(value), "+", "%20"), 1))
			if err != nil {
				t.Fatal(err)
			}
			defer response.Body.Close()
			body, _ := io.ReadAll(response.Body)
			return response.Status + string(body)
		}
		args := strings.Fields(line)
		for i := range args {
			args[i] = strings.Replace(args[i], "*", value, 1)
		}
		return now.ReplaceAllString(outcome(t, []string{"HOME=" + home, "LP2P_API=" + c.url + "\r"}, args...), "")
	}
	for _, row := range []struct {
		kind, clean string
		lines       []string
	}{
		{"hash", id, []string{"tx *", "receipt *", "chain explain *", "GET /v1/transactions/*", "GET /v1/records/*"}},
		{"hash", tip, []string{"block *", "verify ~/r.json --trust *", "receipt " + id + " --at *", "GET /v1/blocks/*", "POST /v1/receipts/verify?trust=*"}},
		{"address", from, []string{"account *", "verify ~/r.json --from *", "genesis new --allocate *=010", "GET /v1/accounts/*", "POST /v1/receipts/verify?from=*"}},
		{"number", "2", []string{"block * --json", "blocks --json --from-height *", "pool --limit *", "GET /v1/blocks/*", "GET /v1/headers?from=*", "GET /v1/headers?limit=*"}},
		{"number", "50", []string{"genesis new --reward *"}},
		{"no", "false", []string{"tx " + id + " --json=*"}},
		{"word", "latest", []string{"block *", "GET /v1/blocks/*"}},
		{"list", from + "," + someAddress, []string{"genesis new --validator *"}},
		{"list", from + "=1," + someAddress + "=2", []string{"genesis new --validator *", "genesis new --allocate *"}},
		{"list", id + "," + tip, []string{"verify ~/r.json --trust " + tip + " --api off --recovery *", "POST /v1/receipts/verify?recovery=*"}},
		{"day", "24h", []string{"genesis new --interval *"}},
	} {
		for _, line := range row.lines {
			want := result(line, row.clean)
			if !strings.HasPrefix(want, "status 0") && !strings.HasPrefix(want, "200 OK") {
				t.Fatalf("%s: %s", line, want)
			}
			for _, text := range spellings(row.kind, row.clean)[1:] {
				if got := result(line, text); got != want {
					t.Errorf("%s with %q: want %s\ngot %s", line, text, want, got)
				}
			}
		}
	}
	if got, want := result("tx "+id[:30]+" "+id[30:], ""), result("tx *", id); got != want {
		t.Errorf("a hash in two words: got %s", got)
	}
	if got := result("join lp2p1abc def --api=off", ""); !strings.Contains(got, "invitation") {
		t.Errorf("an invitation in two words: got %s", got)
	}
	for _, row := range [][2]string{
		{"genesis new --validator *", from + " ~/a"},
		{"genesis new --validator *", "~/a ~/b"},
		{"genesis new --validator *", from + "=1 ~/a"},
		{"GET /v1/headers?from=5%", ""},
		{"GET /v1/headers?from=1&from=*", "2"},
		{"chain import - --min-free-mib=1", ""},
		{"block *", "0x01"},
		{"block *", "000001"},
		{"GET /v1/blocks/*", "000000000001"},
	} {
		if got := result(row[0], row[1]); strings.HasPrefix(got, "status 0") || strings.HasPrefix(got, "200") {
			t.Errorf("want %q refused, got %s", row, got)
		}
	}
	if got := result("key new --no-passphrase --data-dir ~/other", ""); !strings.Contains(got, "--data-dir "+shellQuote(filepath.Join(home, "other"))+" --out") {
		t.Errorf("want an export of this directory's key, got %s", got)
	}
	result("genesis new --validator=~/node1", "")
	if _, err := os.Stat(filepath.Join(home, "node1", "node.key")); err != nil {
		t.Error(err)
	}
}

func TestEveryFlagAndArgumentHasAKind(t *testing.T) {
	var visit func(cmd *cobra.Command)
	visit = func(cmd *cobra.Command) {
		if cmd.Name() == "help" || cmd.Name() == "completion" {
			return
		}
		for _, name := range strings.Fields(cmd.Use)[1:] {
			if _, known := environment(nil).cleaner(name); !known {
				t.Errorf("%s: add %s to values.go", cmd.CommandPath(), name)
			}
		}
		cmd.Flags().VisitAll(func(f *pflag.Flag) {
			_, isSetting := f.Value.(*flagValue)
			if _, known := environment(nil).flagCleaner(f); !known && !isSetting {
				t.Errorf("%s: add the value of --%s to values.go", cmd.CommandPath(), f.Name)
			}
		})
		for _, sub := range cmd.Commands() {
			visit(sub)
		}
	}
	visit(newRoot(newCLI(nil, nil, io.Discard, io.Discard)))
}

func TestAmbiguousSettingsNameTheCause(t *testing.T) {
	for text, want := range map[string]string{
		`data-dir = "D:\temp\node"`: "single quotes", `data-dir = "C:\Users\ann"`: "single quotes", `data-dir = "D:\ends"`: "single quotes",
		"min-fee = 1.000": "without a point", "min-fee = 050": "without zeros", "name = “x”": "straight quotes", `data-dir = "\node"`: "single quotes", `data-dir = "D:\r"`: "single quotes", "mine = no\r\n": "true or false",
		"name = \"b\xfccher\"": "UTF-8", `min-fee = "1,000"`: "a number", `bootstrap = "10.0.0.1 9470"`: `"9470"`,
	} {
		if got := outcome(t, nil, "config", "check", save(t, filepath.Join(t.TempDir(), "node.toml"), text)); !strings.HasPrefix(got, "status 2") || !strings.Contains(got, want) {
			t.Errorf("%s: want %s, got %s", text, want, got)
		}
	}
}

func TestWindowsPathIsNeverReadWithAHexadecimalEscape(t *testing.T) {
	for _, text := range []string{`data-dir = "D:\x64"`, `data-dir = """D:\x64"""`, `bootstrap = ["a", "D:\\\x64"]`} {
		_, err := decodeTOML("node.toml", []byte("mine = true\n"+text))
		if err == nil || !strings.HasPrefix(err.Error(), "node.toml:2: ") || !strings.Contains(err.Error(), aboutBackslashes) {
			t.Errorf("%s: want its line and the advice to use single quotes, got %v", text, err)
		}
	}
	for _, text := range []string{`data-dir = 'D:\x64\ends'`, `data-dir = "D:\\x64\\ends" # not "D:\x64"`} {
		if tree, err := decodeTOML("node.toml", []byte(text)); err != nil || tree["data-dir"] != `D:\x64\ends` {
			t.Errorf("%s: got %q, %v", text, tree, err)
		}
	}
}

// TestDirectoryThatWasMisreadStaysInUse keeps a node's identity, if its variable always had a line end.
func TestDirectoryThatWasMisreadStaysInUse(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "node\r")
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Skip(err)
	}
	if o, err := parse(t, []string{"LP2P_DATA_DIR=" + dir}).options("data-dir"); err != nil || o.node.DataDir != dir {
		t.Errorf("got %+v, %v", o, err)
	}
}

func TestNoEscapeInAFileNameIsPrinted(t *testing.T) {
	home := t.TempDir()
	name := filepath.Join(home, "a\x1b[2J\u009b")
	if err := os.WriteFile(name, []byte(strings.Repeat("ab", 32)), 0o600); err != nil {
		t.Skip(err)
	}
	url := serveVerdictChains(t)[0].url
	for _, args := range [][]string{
		{"key", "import", "a", name, "--no-passphrase"}, {"genesis", "new", name + "g"}, {"chain", "export", name + "e", "--api", url}, {"verify", name},
	} {
		if got := outcome(t, []string{"HOME=" + home}, args...); strings.ContainsAny(got, "\x1b\u009b") || !strings.Contains(got, "[2J") {
			t.Errorf("%s: got %q", args[0], got)
		}
	}
}

func TestPathsAreQuotedForTheShellsOfWindows(t *testing.T) {
	for text, want := range map[string]string{
		`C:\a\b.txt`: `C:\a\b.txt C:\a\b.txt`, `a b&c`: `"a b&c" "a b&c"`, `it's $5`: `"it's $5" 'it''s $5'`,
		`a\%b%`: `"a\\"^%"b"^%"" 'a\%b%'`,
	} {
		if got := fmt.Sprint(quoteForCmd(text), " ", quoteForPowerShell(text)); got != want {
			t.Errorf("want %s, got %s", want, got)
		}
	}
}
