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
