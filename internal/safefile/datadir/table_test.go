package datadir

import (
	"flag"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "write the table of the manual")

func TestManualHasTheTable(t *testing.T) {
	const path, begin = "../../../docs/configuration.md", "<!-- files: go generate ./internal/safefile/datadir -->\n"
	var table strings.Builder
	table.WriteString(begin + "| File | Content | Belongs to | Backups |\n|---|---|---|---|\n")
	scopes := map[Scope]string{OfNode: "the node", OfChain: "the chain", OfGroup: "the chain"}
	backups := map[Backups]string{
		InNoBackup: "none", InNightlyJob: "the nightly job", InMinedSnapshots: "snapshots and the nightly job, unless the chain has validators",
		InSnapshots: "snapshots and the nightly job", InEveryBackup: "all",
	}
	for _, e := range slices.SortedFunc(slices.Values(Table), func(a, b Entry) int { return strings.Compare(strings.ToLower(a.Name), strings.ToLower(b.Name)) }) {
		fmt.Fprintf(&table, "| `%s` | %s | %s | %s |\n", e.Name, e.Content, scopes[e.Scope], backups[e.Backups])
	}
	raw, err := os.ReadFile(path)
	part := regexp.MustCompile(`(?s)` + regexp.QuoteMeta(begin) + `.*?<!-- end -->`)
	if err != nil || !part.Match(raw) {
		t.Fatalf("%s lacks %s: %v", path, begin, err)
	}
	page := part.ReplaceAllLiteralString(string(raw), table.String()+"<!-- end -->")
	if *update {
		err = os.WriteFile(path, []byte(page), 0o644)
	} else if page != string(raw) {
		t.Errorf("%s is out of date: run go generate ./internal/safefile/datadir", path)
	}
	if err != nil {
		t.Fatal(err)
	}
}
