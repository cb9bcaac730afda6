package main

import (
	"runtime/debug"
	"testing"
)

// TestVersionNamesTheReleaseOrTheCommit checks that a version set by the build overrides
// Git's.
func TestVersionNamesTheReleaseOrTheCommit(t *testing.T) {
	clone := func(tag, changed string) *debug.BuildInfo {
		return &debug.BuildInfo{Main: debug.Module{Version: tag}, Settings: []debug.BuildSetting{
			{Key: "vcs.revision", Value: "7040a4c0123456789abcdef"}, {Key: "vcs.time", Value: "2026-12-17T12:00:00Z"}, {Key: "vcs.modified", Value: changed},
		}}
	}
	for _, c := range []struct {
		info                *debug.BuildInfo
		release, date       string
		version, dateOfThis string
	}{
		{&debug.BuildInfo{Main: debug.Module{Version: "(devel)"}}, "", "", "devel", ""},
		{clone("v0.0.0-20261217120000-7040a4c01234", "false"), "", "", "7040a4c01234", "2026-12-17T12:00:00Z"},
		{clone("v0.0.0-20261217120000-7040a4c01234+dirty", "true"), "", "", "7040a4c01234+changed", "2026-12-17T12:00:00Z"},
		{clone("v0.1.0", "false"), "", "", "0.1.0", "2026-12-17T12:00:00Z"},
		{clone("v0.1.0", "false"), "v0.2.0", "2027-01-01T00:00:00Z", "0.2.0", "2027-01-01T00:00:00Z"},
	} {
		if b := newBuild(c.info, c.release, "", c.date); b.Version != c.version || b.Date != c.dateOfThis {
			t.Errorf("%+v, release %q: want version %s of %q, got %s of %q", c.info.Main, c.release, c.version, c.dateOfThis, b.Version, b.Date)
		}
	}
}

func TestVersionNamesTheCommitOfAnInstalledModule(t *testing.T) {
	for module, want := range map[string][3]string{
		"v0.0.0-20261217120000-7040a4c01234":   {"7040a4c01234", "7040a4c01234", "2026-12-17T12:00:00Z"},
		"v0.1.1-0.20261217120000-7040a4c01234": {"0.1.1-0.20261217120000-7040a4c01234", "7040a4c01234", "2026-12-17T12:00:00Z"},
		"v0.1.0":                               {"0.1.0", "", ""},
	} {
		b := newBuild(&debug.BuildInfo{Main: debug.Module{Version: module}}, "", "", "")
		if got := [3]string{b.Version, b.Commit, b.Date}; got != want {
			t.Errorf("%s: want %q, got %q", module, want, got)
		}
	}
}
