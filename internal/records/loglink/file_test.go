package loglink_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/internal/records/loglink"
	"github.com/lp2pnode/lp2pnode/internal/records/logtest"
)

func TestLinksMayBeAnArrayOrEndInCarriageReturns(t *testing.T) {
	notary := logtest.NewNotary("links", 1)
	receiptOf := func(data string) string {
		r, err := notary.RecordOnce(t.Context(), data)
		if err != nil {
			t.Fatal(err)
		}
		return string(r.Canonical())
	}
	indented := func(text string) string {
		var out bytes.Buffer
		if err := json.Indent(&out, []byte(text), "", "  "); err != nil {
			t.Fatal(err)
		}
		return out.String()
	}
	start, end := receiptOf(startData), receiptOf(endData)
	array := "[" + start + "," + end + "]"
	for _, row := range []struct {
		name, text     string
		links, damaged int
	}{
		{"carriage returns", start + "\r" + end + "\r", 2, 0},
		{"indented, with carriage returns", strings.ReplaceAll(indented(start)+"\n"+indented(end), "\n", "\r"), 2, 0},
		{"an array", array, 2, 0},
		{"an indented array, and a later line", indented(array) + "\n" + end + "\n", 3, 0},
		{"an empty array", "[]", 0, 0},
		{"an array with something else", "[" + start + ",7," + end + "]", 2, 1},
		{"text after an array", array + "x", 2, 1},
		{"an array without its closing bracket", array[:len(array)-1] + " \n", 2, 0},
		{"an array that is cut after a comma", "[" + start + ",", 1, 1},
		{"an array that ends in a brace", "[" + start + "}", 1, 1},
		{"a cut array", array[:len(array)-9], 1, 1},
		{"carriage returns and a cut", start + "\r" + end[:99], 1, 1},
	} {
		links, damaged := 0, 0
		for _, err := range loglink.Read(strings.NewReader(row.text)) {
			if err == nil {
				links++
				continue
			}
			damaged++
			if damage, ok := errors.AsType[*loglink.DamageError](err); !ok || damage.Cut {
				t.Errorf("%s: want damage that the recorder does not remove with its line, got %#v", row.name, err)
			}
		}
		if links != row.links || damaged != row.damaged {
			t.Errorf("%s: want %d links and %d faults, got %d and %d", row.name, row.links, row.damaged, links, damaged)
		}
	}
}
