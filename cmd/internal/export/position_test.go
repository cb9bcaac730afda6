package export

import (
	"strings"
	"testing"
)

func FuzzPositionSurvivesPrinting(f *testing.F) {
	hash := strings.Repeat("ab", 32)
	for _, text := range []string{"7:2:" + hash, "7:2", "7:" + hash, "7:2:" + hash[:60], "7:4294967296:" + hash, "-1:0:" + hash, ""} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		p, err := ParsePosition(text)
		if err != nil {
			return
		}
		if again, err := ParsePosition(p.String()); err != nil || again != p || !strings.HasSuffix(strings.ToLower(text), p.Block.String()) {
			t.Errorf("%q is read as %s, and then as %s, %v", text, p, again, err)
		}
	})
}
