package screen

import "testing"

func TestTruncateCountsColumns(t *testing.T) {
	for text, want := range map[string]string{"tea": "tea", "12345": "12345", "123456": "1234…", "年度报告": "年度…", "\n": Printable("\n")} {
		if got := Truncate(text, 5); got != want {
			t.Errorf("%q: want %q, got %q", text, want, got)
		}
	}
}
