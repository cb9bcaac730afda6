package screen

import (
	"slices"
	"strings"
	"testing"
)

const peer = "12D3KooWGC6TvWhfapngX6wvJHMYvKpDMXPb3ZnCZ6dMoaMtimQ5"

func written(t *testing.T, table Table, width int, rows ...[]Cell) string {
	t.Helper()
	var b strings.Builder
	if err := table.Write(&b, width, slices.Values(rows)); err != nil {
		t.Fatal(err)
	}
	return "\n" + b.String()
}

func row(texts ...string) (cells []Cell) {
	for _, text := range texts {
		cells = append(cells, Cell{Text: text})
	}
	return cells
}

func TestATableGivesUpAsLittleAsItHasTo(t *testing.T) {
	table := Table{Headings: []string{"PEER", "NAME", "ADDRESS", "REASON"}, IsAbridged: true, Optional: []string{"ADDRESS"}}
	rows := [][]Cell{row(peer, "北京节点", "/ip4/10.0.0.2/tcp/9470", "connection lost: stream reset by the peer"), row("-", "anna", "-", "")}
	for width, want := range map[int]string{
		0: `
PEER                                                  NAME  ADDRESS                 REASON
` + peer + `  北京节点  /ip4/10.0.0.2/tcp/9470  connection lost: stream reset by the peer
-                                                     anna  -
`,
		65: `
PEER       NAME      ADDRESS                 REASON
…oaMtimQ5  北京节点  /ip4/10.0.0.2/tcp/9470  connection lost:
                                             stream reset by the
                                             peer
-          anna      -
`,
		64: `
PEER       NAME      REASON
…oaMtimQ5  北京节点  connection lost: stream reset by the peer
-          anna
`,
		40: `
peer     ` + peer + `
name     北京节点
address  /ip4/10.0.0.2/tcp/9470
reason   connection lost: stream reset
         by the peer

PEER  NAME  ADDRESS  REASON
-     anna  -
`,
	} {
		if got := written(t, table, width, rows...); got != want {
			t.Errorf("%d columns: want%s\ngot%s", width, want, got)
		}
	}
}

func TestATableThatIsNotAbridgedKeepsEverything(t *testing.T) {
	table := Table{Headings: []string{"PEER", "NAME", "STATE"}, Optional: []string{"NAME"}}
	for width, want := range map[int]string{
		65: "\nPEER" + spaces(50) + "NAME  STATE\n" + peer + "  anna  ok\n",
		64: "\npeer   " + peer + "\nname   anna\nstate  ok\n",
	} {
		if got := written(t, table, width, row(peer, "anna", "ok")); got != want {
			t.Errorf("%d columns: want%s\ngot%s", width, want, got)
		}
	}
}

func TestATableThatPrefersWholeValuesAbridgesThemOnlyToFit(t *testing.T) {
	const abridged = "\nPEER       STATE\n…oaMtimQ5  ok\n"
	for _, c := range []struct {
		prefersWhole bool
		width        int
		want         string
	}{
		{true, 59, "\nPEER" + spaces(50) + "STATE\n" + peer + "  ok\n"},
		{true, 58, abridged},
		{false, 59, abridged},
	} {
		table := Table{Headings: []string{"PEER", "STATE"}, IsAbridged: true, PrefersWhole: c.prefersWhole}
		if got := written(t, table, c.width, row(peer, "ok")); got != c.want {
			t.Errorf("%+v at %d columns: want%s\ngot%s", table, c.width, c.want, got)
		}
	}
}

func TestAnEmptyTableShowsOnlyHeadingsThatFit(t *testing.T) {
	table := Table{Headings: []string{"PEER", "STATE"}}
	for width, want := range map[int]string{0: "\nPEER  STATE\n", 11: "\nPEER  STATE\n", 10: "\n"} {
		if got := written(t, table, width); got != want {
			t.Errorf("%d columns: want %q, got %q", width, want, got)
		}
	}
	if got := written(t, Table{}, 80); got != "\n" {
		t.Errorf("want nothing without headings, got %q", got)
	}
}

func TestAWholeCellIsNeverWrapped(t *testing.T) {
	const path = "/home/anna maria/my files/a long name"
	cells := []Cell{{Text: "union"}, {Text: path, IsWhole: true}}
	if got, want := written(t, Table{Headings: []string{"CHAIN", "DATA"}}, 40, cells), "\nchain  union\ndata   "+path+"\n"; got != want {
		t.Errorf("with headings: want%s\ngot%s", want, got)
	}
	if got, want := written(t, Table{}, 30, cells, row("why", "one two three four five six")), "\nunion  "+path+"\nwhy    one two three four five\n       six\n"; got != want {
		t.Errorf("with labels: want%s\ngot%s", want, got)
	}
}

func TestJSONIsNeverWrapped(t *testing.T) {
	for _, text := range []string{`{ "meter": "north hall, second floor" }`, `[1001, 1002, 1003, 1004, 1005, 1006]`} {
		if got, want := written(t, Table{}, 30, row("data", text)), "\ndata  "+text+"\n"; got != want {
			t.Errorf("want%s\ngot%s", want, got)
		}
	}
}

func TestALongLabelWithoutAValueTakesOneLine(t *testing.T) {
	if got, want := written(t, Table{}, 30, row(peer, "")), "\n"+peer+"\n"; got != want {
		t.Errorf("want %q, got %q", want, got)
	}
}
