package main

import (
	"slices"
	"strings"
	"testing"
)

func TestOnlyTheArgumentOfJoinIsHidden(t *testing.T) {
	const invitation = "lp2pf1example"
	for line, want := range map[string]string{
		"join @": "join -",
		"--data-dir join join --mine=false @ --organisation east": "--data-dir join join --mine=false - --organisation east",
		"join lp2pf1ex am ple --mine=false":                       "join - --mine=false",
		"find @ --data-dir join":                                  "",
		"join 127.0.0.1":                                          "",
		"join 127.0.0.1 --name @":                                 "",
		"join @ --no-such-flag":                                   "",
		"find @":                                                  "",
	} {
		args := strings.Fields(strings.ReplaceAll(line, "@", invitation))
		rest, hidden := withoutInvitation(args)
		if want == "" && (hidden != "" || !slices.Equal(rest, args)) || want != "" && (hidden != invitation || strings.Join(rest, " ") != want) {
			t.Errorf("%s: got %q and %q", line, rest, hidden)
		}
	}
}

func TestJoinReadsItsArgumentFromStandardInput(t *testing.T) {
	for _, row := range []struct{ line, input, want string }{
		{"join", "", "ADDRESS|INVITATION is missing"},
		{"join --confirm " + strings.Repeat("ab", 32) + " --api off", "127.0.0.1:1\r\n", "--confirm needs an invitation instead of an address"},
		{"join - --rules 1 --api off", "127.0.0.1:1", "--rules needs an invitation instead of an address"},
	} {
		var out strings.Builder
		code := run(t.Context(), strings.Fields(row.line), []string{"XDG_DATA_HOME=" + t.TempDir()}, strings.NewReader(row.input), &out, &out)
		if code != exitUsage || !strings.Contains(out.String(), row.want) {
			t.Errorf("%s: want %q, got status %d and %s", row.line, row.want, code, &out)
		}
	}
}
