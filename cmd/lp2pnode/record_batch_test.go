package main

import (
	"encoding/json"
	"errors"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/api"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

func TestArchivesAndLogsFromTheCommandLine(t *testing.T) {
	tier.Need(t, tier.Processes) // it waits for blocks
	cfg := nodetest.Config()
	cfg.Mine, cfg.Params.BlockIntervalMS, cfg.Params.InitialDifficulty, cfg.MaxHashrate = true, 100, 20, 1000
	server := httptest.NewServer(api.New(nodetest.Start(t, cfg).Node, api.Config{}))
	defer server.Close()
	env, dir := []string{"LP2P_API=" + server.URL, "LP2P_DATA_DIR=" + t.TempDir()}, t.TempDir()
	at := func(name string) string { return filepath.Join(dir, name) }
	if err := errors.Join(os.MkdirAll(at("d/sub"), 0o700), os.Mkdir(at("empty"), 0o700)); err != nil {
		t.Fatal(err)
	}
	for name, text := range map[string]string{"d/a": "1", "d/sub/b": "2", "log": "one\ntwo\n", "longer": "one\r\ntwo\r\nthree\r\n", "other": "one\n2\nthree\n", "torn": "one\ntwo\nthree\nfo", "gz": "\x1f\x8b"} {
		write(t, at(name), text)
	}
	copyOf := func(from, to string) func() {
		return func() { raw, _ := os.ReadFile(at(from)); write(t, at(to), string(raw)) }
	}
	old := func() *chain.Receipt { // of the first batch of the log
		raw, _ := os.ReadFile(at("old"))
		lines := strings.Split(strings.TrimSpace(string(raw)), "\n")
		r, err := record.ParseReceipt([]byte(lines[len(lines)-1]))
		if err != nil {
			t.Fatal(err)
		}
		return r
	}
	for _, row := range []struct {
		before func()
		line   string
		status int
		want   string
	}{
		{nil, "key new --no-passphrase", exitSuccess, "address"},
		{nil, "record @empty --receipt @r", exitUsage, "has no files"},
		{nil, "record @d --receipt @no/r", exitFailure, "create the directory"},
		{nil, "record @d --receipt @log", exitUsage, "log exists, but line 1"},
		{nil, "record @d --receipt @r --embed", exitUsage, "leave out"},
		{nil, "record @d --receipt @d/r", exitSuccess, "2 .2 new.*lp2pnode verify .* --file .*nobody can make it again"},
		{nil, "record @d --receipt @d/r --json", exitSuccess, `"state": "recorded",\s+"reused": true,\s+"items": 2,\s+"new": 0`},
		{nil, "verify @d/r --file @d", exitSuccess, "^VALID: .* with 2 files was on record by"},
		{nil, "verify @d/r --api off", exitUsage, "^NOT PROVED YET"},
		{nil, "verify @d/r --file @d/sub/b --json", exitSuccess, `"item": "sub/b",\s+"differences": \[\s+\]`},
		{nil, "verify @d/r --from 12D3KooWJWoaqZhDaoEFshF7Rh1bpY9ohihFhzcW6d69Lr2NASuq", exitFailure, "^NOT VALID: the record is not from"},
		{nil, "verify @d/r --trust " + strings.Repeat("1", 64), exitUsage, `--at 1+ >> `},
		{nil, "verify @d/r --file @nothing", exitUsage, "nothing"},
		{nil, `receipt extract @d/r sub\b --out @b.json`, exitSuccess, "wrote"},
		{nil, "verify @b.json --file @d/sub/b", exitSuccess, `^VALID: .*as "sub/b", was on record`},
		{nil, "verify @b.json --file @d/a", exitFailure, "^NOT VALID"},
		{nil, "receipt erase @d/r a c", exitUsage, `has no item "c"`},
		{nil, "receipt erase @d/r a", exitSuccess, "erased 1 item"},
		{nil, "verify @d/r --file @d --json", exitFailure, `"erased": 1.*"change":"new","path":"a"`},
		{func() { _ = os.Remove(at("d/a")) }, "verify @d/r --file @d", exitFailure, "(?s)^NOT VALID.*1 erased item.*--accept\\s+erased"},
		{nil, "verify @d/r --file @d --accept erased", exitSuccess, "except for 1 erased item"},
		{nil, "verify @d/r --file @d --accept erased --complete", exitFailure, "not complete"},
		{nil, "verify @d/r --file @d --accept differs", exitUsage, `--accept: want stolen, erased, log_restarted or log_forked, got "differs"`},
		{nil, "verify @d/r --file @d --accept=", exitUsage, "--accept: want"},
		{copyOf("log", "d/sub/b"), "record @d --receipt @d/r", exitUsage, `before "sub/b" changed`},
		{nil, "record --lines --receipt @l", exitSuccess, "2 .2 new"},
		{copyOf("l", "old"), "record @longer --lines --receipt @l", exitSuccess, "3 .1 new"},
		{nil, "record @other --lines --receipt @l", exitUsage, "does not have its line 2"},
		{nil, "verify @l --file @longer", exitSuccess, "^VALID: .* with 3 lines"},
		{nil, "verify @l --file @other", exitFailure, `line 2 of .* was changed.*on record is "two".*changed  line 2`},
		{nil, "verify @old --file @longer --json", exitFailure, `"result": "NOT VALID",\s+"code": "log_goes_on"`},
		{nil, "record @torn --lines --receipt @l", exitSuccess, "left out .*pass --finished.*3 .0 new"},
		{nil, "verify @l --file @torn --json", exitUsage, `"code": "log_grown".*no later batch.*"proved_lines": 3`},
		{nil, "record @torn --lines --finished --receipt @l", exitSuccess, "4 .1 new"},
		{nil, "verify @l --file @torn", exitSuccess, "^VALID: .* with 4 lines"},
		{
			func() {
				raw, _ := os.ReadFile(at("l"))
				write(t, at("bad"), strings.Replace(string(raw), "one", "0ne", 1))
			},
			"receipt extract @bad 3 --out @3.json", exitSuccess, "warning: .*damaged in line 2.*wrote",
		},
		{nil, "verify @3.json --file @torn", exitSuccess, "^VALID: line 3"},
		{nil, "receipt extract @l 4", exitFailure, "line 4 has no line end"},
		{nil, "receipt extract @bad 2", exitFailure, "is damaged"},
		{nil, "record @torn --follow --receipt @l", exitUsage, "pass --lines too"},
		{nil, "record --lines --follow --receipt @l", exitUsage, "needs the path"},
		{nil, "record @torn --every 10s", exitUsage, "--every is for a log"},
		{nil, "record @torn --lines --every -1s --receipt @l", exitUsage, "--every"},
		{nil, "record @torn --lines --rotated old/* --receipt @l", exitUsage, "pass --lines and --follow too"},
		{nil, "record @torn --lines --follow --rotated old/*[ --receipt @l", exitUsage, "pattern .* syntax error"},
		{nil, "record @torn --lines --follow --finished --receipt @l", exitUsage, "leave out"},
		{nil, "record @gz --lines --follow --receipt @l", exitUsage, "cannot follow .* compressed"},
		{nil, "verify @old --file @log", exitSuccess, "but the log goes on"},
		{nil, "verify @old --trust TIP --api " + server.URL, exitSuccess, "^VALID[^\n]*but the log goes on"},
		{nil, "verify @old --trust TIP --current", exitFailure, "^NOT VALID[^\n]*but the log goes on"},
		{nil, "verify @old --current --json", exitFailure, `"result": "NOT VALID".*"continued": "`},
		{nil, "verify @l --current", exitSuccess, "^VALID.*status of a log is that of its last batch"},
		{nil, "withdraw ID", exitFailure, "a log that goes on in .* its last batch"},
		{nil, "verify -", exitUsage, "standard input: it is not a receipt"},
		{nil, "receipt extract @l 5", exitUsage, "its last line has the number 4"},
	} {
		if row.before != nil {
			row.before()
		}
		args := strings.Fields(row.line)
		for i, arg := range args {
			if name, ok := strings.CutPrefix(arg, "@"); ok {
				args[i] = at(name)
			} else if arg == "TIP" {
				args[i] = old().Tip.Hash.String()
			} else if arg == "ID" {
				args[i] = chain.NewTransaction(old().Transaction).ID().String()
			}
		}
		var out strings.Builder
		status := run(t.Context(), args, env, strings.NewReader("one\ntwo"), &out, &out)
		if status != row.status || !regexp.MustCompile("(?s)"+row.want).MatchString(out.String()) || strings.Contains(row.line, "--json") && !json.Valid([]byte(out.String())) {
			t.Errorf("%s: want status %d and %s, got %d, %s", row.line, row.status, row.want, status, &out)
		}
	}
}
