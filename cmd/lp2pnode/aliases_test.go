package main

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestFormerNamesOfStoredSettingsWork(t *testing.T) {
	file := filepath.Join(t.TempDir(), "node.toml")
	write(t, file, `api-hosts = ["a.example"]`)
	if o, err := newSettings(environment{"LP2P_CONFIG=" + file}).options("hosts"); err != nil || !slices.Equal(o.apiHosts, []string{"a.example"}) {
		t.Errorf("got %+v, %v", o, err)
	}
	write(t, file, "api-hosts = ['a']\nhosts = []")
	if status, _, out := execute(t, nil, "config", "check", file); status != exitUsage || !strings.Contains(out, "keep only one") {
		t.Errorf("both names: got %d, %s", status, out)
	}
}
