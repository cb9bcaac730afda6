package compat_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// readFiles gives the keys, receipts, data directories, exports and outbox of a release to a program.
func readFiles(t *testing.T, r release, path string) {
	dir, kept := r.unpack(t)
	p := newProgram(t, path, dir)
	for line, want := range kept.Commands {
		if strings.Contains(line, erasedArchive+" ") && !strings.HasSuffix(line, acceptErased) { // This is the upgrade step in the changelog.
			line += acceptErased
		}
		r.report(t, differences(t, line, want, strings.ReplaceAll(p.run(line), dir+"/", "")))
	}
	if _, err := os.Stat(filepath.Join(dir, "outbox")); err == nil {
		p.resumeOutbox()
	}
	if _, err := os.Stat(filepath.Join(dir, "founding")); err == nil {
		p.resumeFounding()
	}
	if _, err := os.Stat(filepath.Join(dir, "serving")); err == nil {
		p.resumeServe()
	}
	if _, err := os.Stat(filepath.Join(dir, "series")); err == nil {
		p.resumeSeries()
	}
	if _, err := os.Stat(filepath.Join(dir, "ending")); err == nil {
		p.resumeEnding()
	}
	if _, err := os.Stat(filepath.Join(dir, "choice")); err == nil {
		newProgram(t, path, dir).resumeChoice()
	}
	if _, err := os.Stat(filepath.Join(dir, "applicant")); err == nil {
		p.checkApplicant()
	}
	if _, err := os.Stat(filepath.Join(dir, "unended")); err == nil {
		p.resumeUnendedLine()
	}
	if _, err := os.Stat(filepath.Join(dir, "pin")); err == nil {
		p.resumePin()
	}
	if _, err := os.Stat(filepath.Join(dir, "payments")); err == nil {
		p.resumePayments()
	}
	if _, err := os.Stat(filepath.Join(dir, "search")); err == nil {
		p.resumeSearch()
	}
	for chain := range kept.Chains {
		for _, export := range []string{chain + "/export.jsonl", chain + "/export.jsonl.zst"} {
			flags := "--genesis " + chain + "/genesis.json --data-dir scratch/" + export
			if _, err := os.Stat(filepath.Join(dir, chain, "recovery.json")); err == nil {
				p.run("validator recover", chain+"/recovery.json", flags) // an export has only blocks
			}
			p.run("chain import", export, flags)
			p.run("chain export", export+".again", flags)
			if want, got := readFile(t, dir, chain, "export.jsonl"), readFile(t, dir, export+".again"); got != want {
				t.Errorf("after the import of %s, want the blocks\n%s\ngot\n%s", export, want, got)
			}
		}
	}
}
