package serve

import (
	"strings"
	"testing"
)

func TestNoItemLooksLikeAnUnendedLine(t *testing.T) {
	for range 300_000 { // One random salt in 65,536 ends with the mark.
		if salt := newSalt(); strings.HasSuffix(salt, "2e2e") {
			t.Fatalf("the salt %s has the mark", salt)
		}
	}
}
