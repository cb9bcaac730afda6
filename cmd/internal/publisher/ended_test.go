package publisher_test

import (
	"testing"
	"time"
)

func TestTheLastBlockOfAnEndedLedgerIsWitnessed(t *testing.T) {
	t.Parallel()
	for _, before := range []uint64{3, 5} { // The last round before the end may have reached the last block.
		l, _ := oneWitness(t, before)
		l.publish(before)
		l.node.Grow(5)
		l.node.End()
		for range 2 {
			if report := l.publish(5); report.Size != 6 || !report.Quorum {
				t.Fatalf("want 6 cosigned blocks, got %+v", report)
			}
			l.restart()
		}
		l.checkpointOf(5)
		if report := l.publish(8); report.Size != 8 || !report.Quorum {
			t.Errorf("want the log to go on after a recovery, got %+v", report)
		}
	}
}

func TestALastBlockThatIsAheadOfTheClockWaits(t *testing.T) {
	t.Parallel()
	l, _ := oneWitness(t, 5)
	l.node.End()
	l.cfg.Now = func() time.Time { return time.UnixMilli(4500) }
	l.restart()
	if report := l.publish(5); report.Size != 5 || report.Ahead.IsZero() {
		t.Errorf("want only the blocks below the last one, got %+v", report)
	}
}
