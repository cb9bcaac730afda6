package userdir

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
)

func always(string) bool { return true }

// create makes directories, or empty files if a name has an extension.
func create(t *testing.T, root string, names ...string) {
	t.Helper()
	for _, name := range names {
		path := filepath.Join(root, name)
		dir := path
		if filepath.Ext(name) != "" {
			dir = filepath.Dir(path)
		}
		err := os.MkdirAll(dir, 0o700)
		if err == nil && dir != path {
			err = os.WriteFile(path, nil, 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}

func TestNodesThatStartTogetherAreAllRemembered(t *testing.T) {
	root := t.TempDir()
	file := filepath.Join(root, "share", "list")
	var starting sync.WaitGroup
	for i := range 4 {
		starting.Go(func() {
			if err := Remember(file, always, filepath.Join(root, fmt.Sprint(i))); err != nil {
				t.Error(err)
			}
		})
	}
	starting.Wait()
	if got := Remembered(file, always); len(got) != 4 {
		t.Errorf("want four directories, got %q", got)
	}
	if left, _ := os.ReadDir(filepath.Dir(file)); len(left) != 1 {
		t.Errorf("want only the list, got %v", left)
	}
}

func TestVanishedDirectoriesAreForgotten(t *testing.T) {
	root := t.TempDir()
	file := filepath.Join(root, "list")
	kept := filepath.Join(root, "kept")
	isKept := func(dir string) bool { return dir == kept }
	if err := Remember(file, always, filepath.Join(root, "gone"), kept, kept, "relative", kept+"\n"+root); err != nil {
		t.Fatal(err)
	}
	if got := Remembered(file, isKept); !slices.Equal(got, []string{kept}) {
		t.Errorf("want only %s, got %q", kept, got)
	}
	if err := Remember(file, isKept); err != nil {
		t.Fatal(err)
	}
	if text, _ := os.ReadFile(file); string(text) != kept+"\n" {
		t.Errorf("want only %s in the file, got %q", kept, text)
	}
}

func TestListSurvivesAnEditor(t *testing.T) {
	dir := t.TempDir()
	if got := parseList(dir + "  \r\n\r\n"); !slices.Equal(got, []string{dir}) {
		t.Errorf("want %s, got %q", dir, got)
	}
}

func FuzzList(f *testing.F) {
	f.Add("/home/ann/union\r\n\n/home/ann/union/\nrelative\n/a\x00b")
	f.Fuzz(func(t *testing.T, text string) {
		dirs := parseList(text)
		if again := parseList(strings.Join(dirs, "\n")); len(dirs) > maxRemembered || !slices.Equal(dirs, again) {
			t.Errorf("%q is read as %q, and then as %q", text, dirs, again)
		}
	})
}

func TestRelativePathOfAFileFindsTheNode(t *testing.T) {
	for _, row := range []struct {
		files []string
		want  string
	}{
		{nil, "etc/data"},
		{[]string{"data"}, "data"},
		{[]string{"data/node.key"}, "data"},
		{[]string{"etc/data/node.key"}, "etc/data"},
		{[]string{"data", "etc/data/node.key"}, "etc/data"},
		{[]string{"data/node.key", "etc/data/node.key"}, "data"},
	} {
		t.Chdir(t.TempDir())
		create(t, ".", row.files...)
		if got := ResolveDirectory("data", "etc"); filepath.ToSlash(got) != row.want {
			t.Errorf("with %q: want %s, got %s", row.files, row.want, got)
		}
	}
}

func TestProbableMistakesDoNotBecomeDataDirectories(t *testing.T) {
	root := t.TempDir()
	create(t, root, "nodes/n1/chain", "nodes/n1/keys", "nodes/n1/node.key", "$odd", "other/chain")
	for written, want := range map[string]string{
		"nodes/n1":           "",
		"nodes/n2":           "",
		"nodes/n1/second":    "",
		"other/chain":        "",
		"$odd":               "",
		"nodes/n1/chain":     "is a part of",
		"nodes/n1/chain/sub": "is a part of",
		"nodes/n1/keys":      "is a part of",
		"nodes":              "contains the data directory",
		"$HOME/union":        "looks like a variable",
		"${STATE}":           "looks like a variable",
		"%APPDATA%/union":    "looks like a variable",
		"~ann/union":         "looks like a variable",
		"'union'":            "looks like a variable",
		"--mine=false":       "looks like a variable",
	} {
		err := CheckNew(filepath.Join(root, written), written)
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: want %q, got %v", written, want, err)
		}
	}
}
