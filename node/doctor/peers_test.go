package doctor

import (
	"errors"
	"strings"
	"syscall"
	"testing"

	"github.com/lp2pnode/lp2pnode/internal/problems"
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

func TestAnswerInAnotherProtocolGetsAdviceAboutThePort(t *testing.T) {
	err := errors.New("failed to negotiate security protocol: message did not have trailing newline")
	if got := dialFix(err); got != problems.WrongPort {
		t.Errorf("got %q", got)
	}
}
