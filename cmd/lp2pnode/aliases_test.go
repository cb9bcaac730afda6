package main

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestOtherNamesOfFlagsAndSettingsWork(t *testing.T) {
	for _, row := range [][3]string{
		{"run", "api-cert", "tls-cert"},
		{"serve", "api-key", "tls-key"},
		{"run", "api-hosts", "hosts"},
		{"send", "data", "text"},
		{"key export", "clear", "no-passphrase"},
		{"blocks", "from", "from-height"},
		{"chain export", "to", "to-height"},
		{"verify", "from", "from"},
	} {
		cmd, _, _ := newRoot(newCLI(nil, nil, nil, nil)).Find(strings.Fields(row[0]))
		if flag := cmd.Flags().Lookup(row[1]); flag == nil || flag.Name != row[2] {
			t.Errorf("%s --%s: want --%s, got %v", row[0], row[1], row[2], flag)
		}
	}
	file := filepath.Join(t.TempDir(), "node.toml")
	write(t, file, `api-hosts = ["a.example"]`)
	for _, env := range []string{"LP2P_CONFIG=" + file, "LP2P_API_HOSTS=a.example"} {
		s := newSettings([]string{env})
		if o, err := s.options("hosts"); err != nil || !slices.Equal(o.apiHosts, []string{"a.example"}) || s.unknownVariables() != nil {
			t.Errorf("%s: got %+v, %v", env, o, err)
		}
	}
	write(t, file, "api-hosts = ['a']\nhosts = []")
	if status, _, out := execute(t, nil, "config", "check", file); status != exitUsage || !strings.Contains(out, "keep only one") {
		t.Errorf("both names: got %d, %s", status, out)
	}
}
