package main

import (
	"encoding/csv"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/node"
)

func TestRecordsAreListedAndExported(t *testing.T) {
	d := newDesk(t, func(cfg *node.Config) { cfg.Mine = true })
	d.want("records", exitSuccess, "^0 records. The list is the word of the node at")
	for _, name := range []string{"Invoice-1", "=1+1", "invoice-2"} {
		write(t, filepath.Join(d.dir, name), name)
		d.want("record @"+name, exitSuccess, "pending")
		d.mine(1)
	}
	last := d.last
	d.mine(6)
	d.want("records", exitSuccess, `"invoice-2".*"=1\+1".*"Invoice-1".*3 records. The list is the word`)
	d.want("records --prefix INV --reverse --from default --since 2020 --until 2999-01", exitSuccess, `"Invoice-1"[^=]*"invoice-2".*2 records`)
	d.want("records --until 2020-01-31", exitSuccess, "^0 records")
	d.want("records --limit 2", exitSuccess, "--after 2:0\n2 records")
	d.want("records --after 2:0 --json", exitSuccess, `"Invoice-1".*\}\n$`)
	d.want("records --after 2:0 --reverse", exitSuccess, `"invoice-2".*1 record\.`)
	d.want("records --csv - --prefix none", exitSuccess, "^\ufefftime,[^\n]*\r\n0 records")

	d.want("records --csv @all.csv --receipts @receipts", exitSuccess, "^3 records in .*all.csv, with receipts in")
	raw, err := os.ReadFile(filepath.Join(d.dir, "all.csv"))
	lines, csvErr := csv.NewReader(strings.NewReader(string(raw))).ReadAll()
	if err := errors.Join(err, csvErr); err != nil || len(lines) != 4 || lines[2][4] != "'=1+1" || lines[1][13] != last {
		t.Fatalf("got %q, %v", lines, err)
	}
	receipt := "receipts/" + last + ".json"
	d.want("verify @"+receipt+" --file @invoice-2", exitSuccess, "^VALID")
	d.want("records --receipts @receipts", exitSuccess, "3 records, with receipts")
	write(t, filepath.Join(d.dir, receipt), "something else")
	for line, pattern := range map[string]string{
		"--receipts @receipts --csv @new.csv": "is not the receipt of that transaction",
		"--csv @all.csv":                      "--csv: .*exists",
		"--csv - --json":                      "either CSV or JSON",
		"--csv --reverse":                     "--csv needs a file",
		"--prefix=":                           "--prefix is empty",
		"--since 31.03.2026":                  "--since: want a date",
		"--since 2026-04 --until 2026-03":     "is before --since",
	} {
		d.want("records "+line, exitUsage, "^lp2pnode: [^\n]*"+pattern+"[^\n]*\n$")
	}
	if left, _ := filepath.Glob(filepath.Join(d.dir, "new.csv*")); len(left) > 0 {
		t.Errorf("a failed export has left %s", left)
	}
}

// api/web/tests/csv.test.js checks the page with the same file.
func TestCSVKeepsTextAsText(t *testing.T) {
	var want struct {
		Header  string
		Cells   [][2]string
		Records []struct {
			Record client.RecordEntry
			Behind bool
			Line   string
		}
	}
	raw, err := os.ReadFile("testdata/csv.json")
	if err := errors.Join(err, json.Unmarshal(raw, &want)); err != nil || want.Header != csvHeader || len(want.Cells) == 0 {
		t.Fatalf("header %q, %v", want.Header, err)
	}
	for _, c := range want.Cells {
		if got := textCell(c[0]); got != c[1] {
			t.Errorf("%q: want %s, got %s", c[0], c[1], got)
		}
	}
	for _, r := range want.Records {
		if got := fmt.Sprint(strings.Join(csvCells(r.Record, r.Behind), ","), "\r\n"); got != r.Line {
			t.Errorf("want %q\n got %q", r.Line, got)
		}
	}
}

func TestCommandsWithJSONGiveWholeTexts(t *testing.T) {
	d := newDesk(t, func(cfg *node.Config) {
		cfg.Mine = true
		cfg.Params.MaxDataBytes = 4096
	})
	long := strings.Repeat("x", 1500)
	write(t, filepath.Join(d.dir, "text"), long)
	d.want("record --text "+long, exitSuccess, "pending")
	d.want("record --subject long --text "+long, exitSuccess, "pending")
	d.mine(1)
	d.want("withdraw long --reason "+long, exitSuccess, "pending")
	d.mine(1)
	const whole = `"text": ?"x{1000}x{500}"`
	d.want("records --json", exitSuccess, whole+".*"+whole+".*"+whole)
	d.want("history long --json", exitSuccess, whole+".*"+whole)
	d.want("find @text --json", exitSuccess, whole)
	d.want("records --csv - --limit 1", exitSuccess, `,"x{1000}x{24}",`) // as the web UI exports it
}
