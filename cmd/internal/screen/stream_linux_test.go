package screen

import (
	"testing"

	"golang.org/x/sys/unix"

	"github.com/lp2pnode/lp2pnode/internal/termtest"
)

func TestTheWidthFollowsTheWindow(t *testing.T) {
	_, slave := termtest.Open(t)
	s := Open(slave, func(string) string { return "" })
	if got := s.Terminal().Width; !s.IsTerminal() || got != 80 {
		t.Errorf("want 80 columns for a terminal that does not know its size, got %d", got)
	}
	if err := unix.IoctlSetWinsize(int(slave.Fd()), unix.TIOCSWINSZ, &unix.Winsize{Row: 50, Col: 120}); err != nil {
		t.Fatal(err)
	}
	if got := s.Terminal().Width; got != 120 {
		t.Errorf("want 120 columns, got %d", got)
	}
}
