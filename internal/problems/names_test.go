package problems

import "testing"

func TestNamesAreOrderedByTheirNumbers(t *testing.T) {
	got := Names([]string{"desk-19", "west", "desk-2", "desk-02", "desk-2b", "desk", "desk-2", "desk-100"})
	if want := "desk, desk-02, desk-2, desk-2b, desk-19, desk-100 and west"; got != want {
		t.Errorf("want %s, got %s", want, got)
	}
}
