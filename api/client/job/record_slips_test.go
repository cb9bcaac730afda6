package job

import (
	"errors"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// siteWith makes a directory with a secret in the current directory. $HERE in a list stands for that one.
func siteWith(t *testing.T, more map[string]string) {
	files := map[string]string{"site/index": "for all", "site/private/deploy.key": "secret"}
	maps.Copy(files, more)
	writeFiles(t, files)
	here, err := os.Getwd()
	for name, content := range more {
		err = errors.Join(err, os.WriteFile(name, []byte(strings.ReplaceAll(content, "$HERE", filepath.ToSlash(here))), 0o600))
	}
	if err != nil {
		t.Fatal(err)
	}
}

// attempt returns what a job sends, and its warnings.
func attempt(t *testing.T, o RecordOptions) (sent, warnings string, err error) {
	s := &noter{}
	o.Warn = func(why error) { warnings += why.Error() }
	_, err = Record(t.Context(), nil, s, o)
	return strings.Join(s.data, "\n"), warnings, err
}

func wantRefusal(t *testing.T, o RecordOptions, words string) {
	t.Helper()
	if sent, _, err := attempt(t, o); codeOf(err) != CodeIgnored || sent != "" || !strings.Contains(err.Error(), words) {
		t.Errorf("%+v: want a refusal with %q, got %v, and sent %s", o, words, err, sent)
	}
}

func TestPatternThatMissesItsFileIsRefused(t *testing.T) {
	for line, words := range map[string]string{
		"*.key  # never these": "comment", "*.key#never": "comment", "private/ ; salaries": "comment",
		"$HERE/site/private": "begins at", "/srv/moved/site/private/": "begins at", "site/private": "begins at",
		"~/private": "begins at", "$PWD/private/*.key": "begins at", "C:/web/site/private": "begins at",
		`"*.key"`: "quotes", "'private/'": "quotes", "“*.key”": "quotes",
		"*.pem *.key": "one pattern", "*.pem, *.key": "one pattern", "tmp;private": "one pattern", "*.key,": "one pattern",
		"*.{pem,key}": "braces", "- *.key": "option", "--exclude='*.key'": "option", "^deploy.*$": "regular expression",
		"*.key\u00a0": "invisible", "\ufeff*.key": "invisible", "*.\u200bkey": "invisible",
		"*.KEY": "case", "Private/": "case", "*.KEY # never": "comment", "site/Private": "begins at",
		"*.key (secret)": "one pattern", "*.pem private": "one pattern", "private/ salaries": "one pattern",
		"• private": "bullet", ".key": "write *.key", ".KEY": "write *.key", ".pem, .key": "whole name",
	} {
		t.Run(line, func(t *testing.T) {
			siteWith(t, map[string]string{"site/.lp2pignore": "*.tmp\r\n" + line + "\r\n"})
			wantRefusal(t, RecordOptions{Path: "site"}, words)
			wantRefusal(t, RecordOptions{Path: "site", Embed: true}, "line 2")
		})
	}
}

func TestListThatIsNotObeyedIsRefused(t *testing.T) {
	for name, words := range map[string]string{
		"site/private/.lp2pignore": "only the list at the top", ".lp2pignore": "only if you record the directory that has it",
		"site/.lp2pignore.txt": "rename", "site/lp2pignore": "rename", "site/.LP2PIGNORE": "rename", "site/.lp2p-ignore": "rename",
		"site/.lp2ignore": "rename", "site/.l2pignore": "rename", "site/.Ip2pignore": "rename", "site/.lp2pingore": "rename",
		"site/site.lp2pignore": "rename", "site/.lp2pignore.txt.txt": "rename", ".lp2pignore.txt": "rename", "lp2pignore": "rename",
	} {
		t.Run(name, func(t *testing.T) {
			siteWith(t, map[string]string{name: "*.key\n"})
			wantRefusal(t, RecordOptions{Path: "site"}, words)
			wantRefusal(t, RecordOptions{Path: "site", Embed: true}, "deploy.key")
		})
	}
	for words, create := range map[string]func() error{
		"symbolic link":      func() error { return os.Symlink("../shared", "site/.lp2pignore") },
		"a copy":             func() error { return os.Symlink("gone", "site/private/.lp2pignore") },
		"leads nowhere":      func() error { return os.Symlink("gone", ".lp2pignore") },
		"at the top":         func() error { return os.WriteFile("site/private/.lp2pignore", []byte("*.KEY"), 0o600) },
		"not a regular file": func() error { return os.Mkdir("site/.lp2pignore", 0o700) },
		"not a list":         func() error { return os.WriteFile("site/private/.lp2pignore", []byte("**/*.key"), 0o600) },
	} {
		t.Run(words, func(t *testing.T) {
			siteWith(t, map[string]string{"shared": "*.key\n"})
			if err := create(); err != nil {
				t.Skip(err) // Windows may allow no links
			}
			wantRefusal(t, RecordOptions{Path: "site", Embed: true}, words)
		})
	}
}

func TestNamedPathsDoNotBypassTheList(t *testing.T) {
	siteWith(t, map[string]string{"site/.lp2pignore": "/private\n"})
	const secret, words = "site/private/deploy.key", "only if you record the directory that has it"
	wantRefusal(t, RecordOptions{Paths: []string{"site/index", "site/private"}}, words)
	wantRefusal(t, RecordOptions{Paths: []string{"site/index", secret}}, words)
	for _, alone := range []string{secret, "site/private"} {
		wantRefusal(t, RecordOptions{Path: alone, Embed: true}, words)
		if sent, warnings, err := attempt(t, RecordOptions{Path: alone}); err != nil || sent == "" || !strings.Contains(warnings, words) {
			t.Errorf("%s: want a record and a warning, got %q, %q and %v", alone, sent, warnings, err)
		}
	}
	if os.Symlink(secret, "link") == nil {
		wantRefusal(t, RecordOptions{Path: "link", Embed: true}, words)
	}
}

func TestListThatKeepsItsFilesOutOrMatchesNothingIsNoError(t *testing.T) {
	for name, files := range map[string]map[string]string{
		"no match":         {"site/.lp2pignore": ".*\nprivate/\n*.tmp\n/build\n/var/cache\ndocs/index\nindex/\nthe index\n*.bak # old\n~$*\n$RECYCLE.BIN/\n"},
		"usual patterns":   {"site/.lp2pignore": "*.key\n*,v\n*#\n*.#*\n*$\n*.py,cover\n$RECYCLE.BIN/*\n$tf/*\n* copy.*\n* *\nC#\n", "site/a.py": "", "site/C/b": ""},
		"hidden names":     {"site/.lp2pignore": "*.key\n.git\n.env\n/.tmp\n", "site/.env": "secret", "site/sample.env": "", "site/a.git/b": "", "site/a.tmp": ""},
		"file of macOS":    {"site/.lp2pignore": "*.key\n", "site/._.lp2pignore": "\x00\x05"},
		"already left out": {"site/.lp2pignore": "*.key\n*.key # again\n", "site/private/.lp2pignore": "*.key\n", ".lp2pignore": "*.key\n"},
		"odd names":        {"site/.lp2pignore": "*.key\nindex #2\nsite/index\n", "site/index #2": "secret", "site/site/index": "secret"},
		"other directory":  {"site/.lp2pignore": "*.key\n", "site/a/.lp2pignore": "index\n", "site/.lp2pignore.bak": "index\n"},
		"the list itself":  {"site/.lp2pignore": ".lp2pignore\n*.key\n# secret\n"},
	} {
		t.Run(name, func(t *testing.T) {
			siteWith(t, files)
			sent, warnings, err := attempt(t, RecordOptions{Path: "site", Embed: true, Hidden: true})
			if err != nil || warnings != "" || !strings.Contains(sent, "for all") || strings.Contains(sent, "secret") {
				t.Errorf("want only the public files, got %s, %q and %v", sent, warnings, err)
			}
		})
	}
}

func TestWildcardThatMissesByCaseIsRefusedEvenBesideAMatch(t *testing.T) {
	siteWith(t, map[string]string{"site/.lp2pignore": "*.key\n", "site/OLD.KEY": "secret"})
	wantRefusal(t, RecordOptions{Path: "site"}, "case matters")
}

func TestNameInAnotherCaseBesideAMatchWarns(t *testing.T) {
	siteWith(t, map[string]string{"site/.lp2pignore": "build\n", "site/build/a": "secret", "site/src/BUILD": "rules"})
	wantRefusal(t, RecordOptions{Path: "site", Embed: true}, "case matters")
	if _, warnings, err := attempt(t, RecordOptions{Path: "site"}); err != nil || !strings.Contains(warnings, "BUILD") {
		t.Errorf("want a warning, got %q and %v", warnings, err)
	}
}

func TestUsualHiddenNameThatMayMeanAnExtensionWarns(t *testing.T) {
	siteWith(t, map[string]string{"site/.lp2pignore": ".env\n", "site/prod.env": "secret"})
	wantRefusal(t, RecordOptions{Path: "site", Embed: true}, "write *.env")
	if _, warnings, err := attempt(t, RecordOptions{Path: "site"}); err != nil || !strings.Contains(warnings, "prod.env") {
		t.Errorf("want a warning, got %q and %v", warnings, err)
	}
}

func TestStreamThatIsProbablyNotTheFileWarns(t *testing.T) {
	writeFiles(t, map[string]string{"report.pdf": "figures"})
	const gzipHeader = "\x1f\x8b\x08\x00\x00\x00\x00\x00\x00\x03"
	for content, words := range map[string]string{
		"": "is empty", "\n": "only white space", " \r\n": "only white space", "report.pdf\n": "the name",
		gzipHeader + "\x03\x00\x00\x00\x00\x00\x00\x00\x00\x00": "gzip",
		"\x28\xb5\x2f\xfd\x24\x00\x01\x00\x00\x99\xe9\xd8\x51":  "zstd",

		gzipHeader + "\x4b\x04\x00\x43\xbe\xb7\xe8\x01\x00\x00\x00": "", // of "a"
		"report\n": "", strings.Repeat(" ", 5000) + "a": "",
	} {
		sent, warnings, err := attempt(t, RecordOptions{Stream: strings.NewReader(content)})
		if err != nil || sent == "" || !strings.Contains(warnings, words) || words == "" && warnings != "" {
			t.Errorf("%.40q: want a record and the warning %q, got %q and %v", content, words, warnings, err)
		}
	}
}
