package receiptfile

import (
	"crypto/sha256"
	"fmt"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
)

var firstBatch = record.Batch{Lines: 3, Root: chain.Hash{1}}.String()

// proofAfter returns what RepeatsLine reads of a proof from the batch after firstBatch.
func proofAfter(after, index uint64) []byte {
	next := record.Batch{After: after, Lines: 2, Previous: sha256.Sum256([]byte(firstBatch)), Root: chain.Hash{2}}
	return fmt.Appendf(nil, `{"index":%d,"receipt":{"transaction":{"data":%q}}}`, index, next)
}

func TestOnlyALineThatTwoBatchesHaveIsRepeated(t *testing.T) {
	start := `{"format":"lp2p-log/1"}` + "\n" + `{"line":"` + strings.Repeat("{long", 5000) + `"}` + "\n"
	for layout, file := range map[string]string{
		"canonical": start + firstBatch,
		"indented":  start + strings.ReplaceAll(firstBatch, ",", ",\r\n  "),
		"UTF-16":    "\xff\xfe" + strings.Join(strings.Split(start+firstBatch, ""), "\x00") + "\x00",
		"damaged":   start[:40] + "\n" + firstBatch,
	} {
		for place, want := range map[[2]uint64]bool{{2, 0}: true, {2, 1}: false, {3, 0}: false} {
			if got, err := RepeatsLine(strings.NewReader(file), proofAfter(place[0], place[1])); got != want || err != nil {
				t.Errorf("%s, after and index %v: got %v, %v", layout, place, got, err)
			}
		}
	}
	if _, err := RepeatsLine(strings.NewReader(start+strings.Replace(firstBatch, "3", "2", 1)), proofAfter(2, 0)); err == nil {
		t.Error("a changed batch has answered")
	}
}

func FuzzRepeatsLine(f *testing.F) {
	f.Add(firstBatch)
	f.Fuzz(func(t *testing.T, file string) {
		if repeats, err := RepeatsLine(strings.NewReader(file), proofAfter(2, 0)); !repeats && err == nil {
			t.Errorf("%q hides the shorter form", file)
		}
	})
}
