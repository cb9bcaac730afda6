package userdir

import (
	"os"
	"path/filepath"
	"reflect"
	"strconv"
	"strings"
	"sync"
	"testing"
)

func TestChoiceSurvivesAnEditor(t *testing.T) {
	root := t.TempDir()
	file := filepath.Join(root, "choice")
	want := Choice{Dir: filepath.Join(root, "our lab"), HadEnded: true, Forgotten: []string{filepath.Join(root, "drill")}}
	text := "\ufeff# mine\r\n\r\n  use-ended\t" + want.Dir + string(filepath.Separator) + " \r\nforget  " + want.Forgotten[0]
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	if got, err := ReadChoice(file); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("want %+v, got %+v, %v", want, got, err)
	}
}

func TestUnclearChoiceIsAnErrorWithItsLine(t *testing.T) {
	dir := t.TempDir()
	for _, line := range []string{"use", "use relative", "take " + dir, dir, "use " + filepath.Join(dir, "second")} {
		if _, err := parseChoice("use " + dir + "\n" + line); err == nil || !strings.HasPrefix(err.Error(), "line 2: ") {
			t.Errorf("%s: want an error in line 2, got %v", line, err)
		}
	}
}

func TestChangesOfTheChoiceAtTheSameTimeAreAllKept(t *testing.T) {
	root := t.TempDir()
	file := filepath.Join(root, "choice")
	var changes sync.WaitGroup
	errs := make([]error, 3)
	for i := range errs {
		changes.Go(func() {
			errs[i] = ChangeChoice(file, func(c *Choice) { c.Forgotten = append(c.Forgotten, filepath.Join(root, strconv.Itoa(i))) })
		})
	}
	changes.Wait()
	c, err := ReadChoice(file)
	if err != nil {
		t.Fatal(err)
	}
	for i, err := range errs { // On a very slow disk, a change may give up waiting, and then says so.
		if isKept := strings.Contains(string(c.format()), filepath.Join(root, strconv.Itoa(i))); isKept != (err == nil) {
			t.Errorf("change %d returned %v, but the file has %v", i, err, c.Forgotten)
		}
	}
}

func TestPathThatNoLineCanHoldIsRefused(t *testing.T) {
	root := t.TempDir()
	file := filepath.Join(root, "choice")
	if err := ChangeChoice(file, func(c *Choice) { c.Dir = filepath.Join(root, "a\nb") }); err == nil || exists(file) {
		t.Errorf("want an error and no file, got %v", err)
	}
}

func FuzzChoice(f *testing.F) {
	f.Add("use /a\r\nforget /b c\n")
	f.Add("use-ended /a/../b\nuse /c")
	f.Fuzz(func(t *testing.T, text string) {
		c, _ := parseChoice(text)
		if again, err := parseChoice(string(c.format())); err != nil || !reflect.DeepEqual(c, again) {
			t.Errorf("%+v is read again as %+v, %v", c, again, err)
		}
	})
}
