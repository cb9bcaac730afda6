package main

import (
	"strings"
	"testing"
)

// FuzzConfigFile checks that each key in a configuration file gives a setting with its line,
// or an error that names the file.
func FuzzConfigFile(f *testing.F) {
	f.Add("mine = false\nbootstrap = [\"/ip4/10.0.0.1/tcp/9470\"]\nmax-hashrate = 1e6\n")
	f.Add("listen = \"/ip4/0.0.0.0/tcp/9470/ws\"\nmin-fee = 1\n[table]\nx = 1979-05-27T07:32:00Z\n")
	f.Add("\"a\\u0062\" = inf\n'quoted' = nan\na.b.c = {}\n")
	s := newSettings(nil)
	f.Fuzz(func(t *testing.T, raw string) {
		values, err := parseConfig("node.toml", []byte(raw), s.table)
		if err != nil && !strings.HasPrefix(err.Error(), "node.toml") {
			t.Errorf("the error does not name the file: %v", err)
		}
		for name, v := range values {
			if s.flags[name] == nil || !strings.HasPrefix(v.where, "node.toml:") {
				t.Errorf("%q is %+v", name, v)
			}
		}
	})
}

// FuzzSettings checks that each setting accepts a text or returns an error that is not empty.
func FuzzSettings(f *testing.F) {
	for i, row := range newSettings(nil).table {
		f.Add(uint(i), row.def)
		f.Add(uint(i), "/dns4/node.example/tcp/9470,10.0.0.1:9470")
	}
	f.Fuzz(func(t *testing.T, at uint, value string) {
		rows := new(options).settings()
		row := rows[at%uint(len(rows))]
		if row.name == "genesis" || row.name == "data-dir" {
			return // these settings open files
		}
		if err := row.set(value); err != nil && err.Error() == "" {
			t.Errorf("%s %q: the error is empty", row.name, value)
		}
	})
}
