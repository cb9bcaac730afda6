package main

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/node"
)

func TestSlipsAreNotRecordedWithoutAWord(t *testing.T) {
	d := newArchiveDesk(t)
	d.put("d/secret-name", "1", "report.pdf", "2", "empty", "")
	d.want("record @d --receipt=", exitUsage, "--receipt is empty, so the name of each file")
	d.want("record @d/secret-name --subject --wait", exitUsage, "--subject has taken the flag --wait")
	d.want("find @d/secret-name", exitFailure, "no record")
	d.want("record @report.pdf --receipt=", exitSuccess, "warning: --receipt is empty")
	d.want("record --text --embed", exitSuccess, "warning: --text has taken the flag --embed")
	d.want("record --text @report.pdf", exitSuccess, "warning: the text is the name")
	d.want("record --text -", exitSuccess, "warning: .*not standard input")
	d.want("record -", exitSuccess, "warning: stdin is empty")
	d.want("record - --subject dump", exitSuccess, `warning: stdin is empty.*replaces any earlier record about "dump"`)
	d.want("record @empty --subject dump --wait", exitSuccess, "warning: .*empty is empty")
	d.want("withdraw dump --reason --wait", exitSuccess, "warning: --reason has taken the flag --wait")
	for _, line := range []string{"record @empty", "record --text --no-such-flag", "record --text report"} {
		if out := d.want(line, exitSuccess, "transaction"); strings.Contains(out, "warning") {
			t.Errorf("%s: want no warning, got %s", line, out)
		}
	}
}

func TestEmptyInputSupersedesADocumentOnlyIfTheUserSaysSo(t *testing.T) {
	d := newDesk(t, func(cfg *node.Config) { cfg.Mine = true }) // so it needs no peers; it does not run
	for name, content := range map[string]string{"report": "figures", "empty": "", "blank": "\n"} {
		write(t, filepath.Join(d.dir, name), content)
	}
	const refusal = `^lp2pnode: nothing is recorded[^\n]*would supersede[^\n]*--allow-empty`
	d.want("record @report", exitSuccess, "pending")
	unnamed := d.last
	d.want("record @empty --subject report", exitSuccess, "warning: .*is empty")
	d.want("record @report --subject report", exitSuccess, "pending")
	for range 2 { // while the documents are pending, and when they are in a block
		d.want("record @empty --subject report", exitUsage, refusal)
		if code, _, stderr := execute(t, d.env, "record", "--text", " ", "--subject", "report"); code != exitUsage || !strings.Contains(stderr, "would supersede") {
			t.Errorf("a text of white space: got status %d and %s", code, stderr)
		}
		d.want("record @blank --subject report --again", exitUsage, refusal)
		d.want("record @empty --subject "+unnamed, exitUsage, refusal)
		d.mine(1)
	}
	d.want("record @empty --subject report --allow-empty", exitSuccess, "^transaction")
	d.want("record @empty --subject report", exitSuccess, "sent this file before")
}

func TestFailedIgnoreListStopsPublicRecordsAndWarnsOfAnArchive(t *testing.T) {
	d := newArchiveDesk(t)
	d.put("site/index", "for all", "site/deploy.key", "secret", "site/.lp2pignore", "*.key  # never these\n")
	const miss = `lp2pignore, line 1: the pattern "\*.key  # never these" does not keep "[^"]*deploy.key" out`
	d.want("record @site --embed", exitUsage, "nothing is recorded: [^\n]*"+miss)
	d.want("record @site --receipt @r", exitSuccess, "warning: [^\n]*"+miss+".*3 new")
	d.want("record @site --receipts @versions", exitSuccess, "warning: [^\n]*"+miss)
	d.want("verify @r --file @site", exitSuccess, "^VALID")
	d.want("find @site/index", exitFailure, "no record")
}
