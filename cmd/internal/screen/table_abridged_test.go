package screen

import (
	"slices"
	"strings"
	"testing"
)

func TestAbridgedTableKeepsWhatItCan(t *testing.T) {
	hash := strings.Repeat("ab", 32)
	long := strings.Repeat("x", 90)
	for name, row := range map[string]struct {
		table  Table
		values []Cell
		want   string
	}{
		"a user's name":      {values: []Cell{{Text: `"\"` + hash + `"`}, {Text: `"a" ` + hash}}, want: `a  "\"` + hash + "\"\na  \"a\" ababab…ababab\n"},
		"a path":             {values: []Cell{{Text: "/" + hash, IsWhole: true}}, want: "a  /" + hash + "\n"},
		"whole values fit":   {Table{PrefersWhole: true}, []Cell{{Text: hash}}, "a  " + hash + "\n"},
		"they do not":        {Table{PrefersWhole: true}, []Cell{{Text: hash + " and some more words"}}, "a  ababab…ababab and some more words\n"},
		"cut off":            {Table{CutsLast: true}, []Cell{{Text: long}, {Text: "b"}}, "a  " + long[:76] + "…\na  b\n"},
		"one row cannot fit": {values: []Cell{{Text: "b"}, {Text: long}, {Text: "c"}}, want: "a  b\n\nk  a\nv  " + long + "\n\nK  V\na  c\n"},
		"no rows":            {},
	} {
		row.table.Headings = []string{"K", "V"}
		row.table.IsAbridged = true
		var rows [][]Cell
		for _, value := range row.values {
			rows = append(rows, []Cell{{Text: "a"}, value})
		}
		var got strings.Builder
		if err := row.table.Write(&got, 80, slices.Values(rows)); err != nil || got.String() != "K  V\n"+row.want {
			t.Errorf("%s: got %v and\n%s", name, err, &got)
		}
	}
}

func TestUniformTableHasOnlyRowsOrOnlyParagraphs(t *testing.T) {
	long := strings.Repeat("x", 90)
	for last, want := range map[string]string{"c": "K  V\na  b\na  c\n", long: "k  a\nv  b\n\nk  a\nv  " + long + "\n"} {
		var got strings.Builder
		rows := [][]Cell{{{Text: "a"}, {Text: "b"}}, {{Text: "a"}, {Text: last}}}
		if err := (Table{Headings: []string{"K", "V"}, IsUniform: true}).Write(&got, 80, slices.Values(rows)); err != nil || got.String() != want {
			t.Errorf("got %v and\n%s", err, &got)
		}
	}
}

// lineChecker fails a test for each write that ends within a line.
type lineChecker struct{ t *testing.T }

func (c lineChecker) Write(p []byte) (int, error) {
	if p[len(p)-1] != '\n' {
		c.t.Errorf("a write of %d bytes ends within a line", len(p))
	}
	return len(p), nil
}

func TestLongTableIsWrittenInWholeLines(t *testing.T) {
	rows := slices.Repeat([][]Cell{{{Text: "addresses"}, {Text: "/ip4/10.0.0.1/tcp/9470"}}}, 500)
	if err := (Table{}).Write(lineChecker{t}, 0, slices.Values(rows)); err != nil {
		t.Fatal(err)
	}
}
