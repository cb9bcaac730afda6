package publisher

import (
	"strings"
	"testing"
)

func TestOriginHasAtMost255Characters(t *testing.T) {
	longest := strings.Repeat("a", 255)
	if fits, tooLong := checkOrigin(longest), checkOrigin(longest+"a"); fits != nil || tooLong == nil {
		t.Errorf("want only the longer origin refused, got %v and %v", fits, tooLong)
	}
}
