package node

import (
	"strings"
	"testing"
	"time"
)

func TestPaceIsAtMostFiveSlots(t *testing.T) {
	cfg := DefaultConfig()
	cfg.Pace = 5 * LANParams().BlockInterval()
	if _, err := validate(cfg); err != nil {
		t.Error(err)
	}
	for _, cfg.Pace = range []time.Duration{cfg.Pace + time.Millisecond, -time.Second} {
		if _, err := validate(cfg); err == nil || !strings.Contains(err.Error(), "pace: want at most 50s") {
			t.Errorf("a pace of %s: got %v", cfg.Pace, err)
		}
	}
}
