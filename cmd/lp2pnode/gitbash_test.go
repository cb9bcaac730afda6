package main

import (
	"strings"
	"testing"
)

func TestArgumentsThatGitBashHasChangedAreRestoredOrNamed(t *testing.T) {
	for given, want := range map[string]string{
		"C:/Program Files/Git/ip4/10.0.0.1/tcp/1":                  "/ip4/10.0.0.1/tcp/1",
		"D:/msys64/dns4/a.test/tcp/1,D:/msys64/ip4/10.0.0.1/tcp/1": "/dns4/a.test/tcp/1,/ip4/10.0.0.1/tcp/1",
		"/ip6/a::/tcp/1,b:9470":                                    "/ip6/a::/tcp/1,b:9470",
		`C:\Program Files\Git\ip6\2001;db8;1\tcp\9470`:             "",
	} {
		if got, err := cleanList(given); got != want || (want == "") != (err != nil) {
			t.Errorf("%s: got %q and %v, want %q", given, got, err, want)
		}
	}
	var out strings.Builder
	shell := environment{"MSYSTEM=MINGW64", `EXEPATH=C:\Git\bin`}
	shell.warnOfGitBash(&out, []string{"--subject", "C:/Git/permits/7", "C:/Users/a.pdf", "--bootstrap=C:/Git/ip4/10.0.0.1/tcp/1"})
	if got := out.String(); strings.Count(got, "\n") != 1 || !strings.Contains(got, `"/permits/7"`) {
		t.Errorf("got %q", got)
	}
}
