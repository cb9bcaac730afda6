package record_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/internal/stricttext"
)

// A decoder that replaces characters would read each of these logs as the intact one, and so hide the change.
func TestDamagedUTF16DoesNotPassForALineWithAReplacementCharacter(t *testing.T) {
	start := inUTF16("paid ")
	line, err := record.NewLineReader(strings.NewReader(start + "\xfd\xff")).Next()
	if err != nil || string(line.Line) != "paid \uFFFD" {
		t.Fatalf("the intact log: got %+v, %v", line, err)
	}
	for name, end := range map[string]string{
		"half a unit":               "5",
		"the first half of a pair":  "\x3d\xd8\n\x00",
		"the second half of a pair": "\x00\xde\n\x00",
	} {
		if line, err := record.NewLineReader(strings.NewReader(start + end)).Next(); !errors.Is(err, stricttext.ErrEncoding) {
			t.Errorf("%s: got %+v, %v", name, line, err)
		}
	}
}
