package doctor

import (
	"strings"
	"syscall"
	"testing"
)

func TestUnreachableHostGetsTheAdviceOfItsSystem(t *testing.T) {
	for _, row := range []struct {
		system string
		err    syscall.Errno
		want   string
	}{
		{"linux", syscall.EHOSTUNREACH, "this machine's network"},
		{"windows", 10065, "this machine's network"},
		{"darwin", syscall.EHOSTUNREACH, "Local Network"},
	} {
		if got := dialFixOn(row.system, row.err); !strings.Contains(got, row.want) {
			t.Errorf("%s: want %q, got %q", row.system, row.want, got)
		}
	}
}
