package node

import (
	"context"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestLogWarnsOnceOfAMemberListThatStaysAway(t *testing.T) {
	for delay, want := range map[time.Duration]int{memberListGrace + time.Second: 0, time.Hour: 1} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
			defer cancel()
			var out strings.Builder
			began := time.Now()
			watchMemberList(ctx, slog.New(slog.NewTextHandler(&out, nil)), func() bool { return time.Since(began) < delay })
			if strings.Count(out.String(), "WARN") != want {
				t.Errorf("want %d warnings of a list that takes %s, got\n%s", want, delay, &out)
			}
		})
	}
}
