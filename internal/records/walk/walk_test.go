package walk

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func check(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

func treeOf(t *testing.T, files map[string]string) string {
	root := t.TempDir()
	for name, text := range files {
		path := filepath.Join(root, name)
		check(t, os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(text), 0o600))
	}
	return root
}

func open(t *testing.T, root string) *Dir {
	d, err := Open(root)
	check(t, err)
	t.Cleanup(func() { _ = d.Close() })
	return d
}

func TestListReadAndHashesSeeTheSameFiles(t *testing.T) {
	files := map[string]string{".git/x": "0", "a.b": "", "a/b": "1", "a0": "2", "e\u0301/f": strings.Repeat("large", 100_000), "z": "3"}
	for i := range chunkEntries {
		files[fmt.Sprint("many/", i)] = fmt.Sprint(i)
	}
	root := treeOf(t, files)
	check(t, os.Mkdir(filepath.Join(root, "empty"), 0o700))
	d := open(t, root)
	listed, err := d.List(t.Context(), true)
	hashed := slices.Collect(open(t, root).Hashes(t.Context(), nil))
	if err != nil || len(listed) != len(files) || len(hashed) != len(files) || listed[len(listed)-1].Normal != "\u00e9/f" {
		t.Fatalf("listed %v, hashed %d of %d files, %v", listed, len(hashed), len(files), err)
	}
	for i, e := range listed {
		var content []byte
		check(t, d.Read(t.Context(), e.Path, func(r io.Reader) (err error) {
			content, err = io.ReadAll(r)
			return err
		}))
		e.SHA256, e.Size = sha256.Sum256(content), uint64(len(content))
		if string(content) != files[e.Path] || e != hashed[i] || i > 0 && listed[i-1].Normal >= e.Normal {
			t.Errorf("listed and read %v, hashed %v", e, hashed[i])
		}
	}
	if visible, _ := open(t, root).List(t.Context(), false); visible[0].Path != ".git/" || visible[0].Err != Hidden {
		t.Errorf("want the hidden directory left out, got %v", visible[0])
	}
}

func TestFileThatChangesIsReadAgainOrFails(t *testing.T) {
	root := treeOf(t, map[string]string{"f": ""})
	path := filepath.Join(root, "f")
	f, err := os.Open(path)
	check(t, err)
	defer f.Close()
	for name, with := range map[string]func(func(io.Reader) error) error{
		"path":  func(read func(io.Reader) error) error { return ReadFile(t.Context(), path, read) },
		"entry": func(read func(io.Reader) error) error { return open(t, root).Read(t.Context(), "f", read) },
		"open": func(read func(io.Reader) error) error {
			_, err := f.Seek(0, io.SeekStart)
			return errors.Join(err, Read(t.Context(), f, read))
		},
	} {
		for changes, wantErr := range map[int]error{0: nil, 2: nil, 3: ErrChanged} {
			text, got := "x", []byte{}
			check(t, os.WriteFile(path, []byte(text), 0o600))
			err := with(func(r io.Reader) (err error) {
				if got, err = io.ReadAll(r); len(text) <= changes {
					text += "x"
					check(t, os.WriteFile(path, []byte(text), 0o600))
				}
				return err
			})
			if !errors.Is(err, wantErr) || err == nil && string(got) != text {
				t.Errorf("%s with %d changes: read %q of %q, %v", name, changes, got, text, err)
			}
		}
	}
}

func TestPipeIsReadOnce(t *testing.T) {
	r, w, err := os.Pipe()
	check(t, err)
	defer r.Close()
	path := fmt.Sprint("/dev/fd/", r.Fd())
	if _, err := os.Stat(path); err != nil {
		t.Skip(err)
	}
	var got []byte
	check(t, ReadFile(t.Context(), path, func(content io.Reader) error {
		_, err := w.WriteString("late") // which changes the times of the pipe
		check(t, err, w.Close())
		got, err = io.ReadAll(content)
		return err
	}))
	if string(got) != "late" {
		t.Errorf("got %q", got)
	}
}

func TestIrregularEntriesAreFilesUnlessTheyAreLinks(t *testing.T) {
	root := treeOf(t, map[string]string{"cloud": "1", "sub/secret": "2"})
	if err := os.Symlink("sub", filepath.Join(root, "junction")); err != nil {
		t.Skip(err)
	}
	d := open(t, root)
	if file, link := kindOf(fs.ModeIrregular, d.root, "cloud"), kindOf(fs.ModeIrregular, d.root, "junction"); file != kindFile || link != kindLink {
		t.Errorf("got the kinds %c and %c", file, link)
	}
	if err := d.Read(t.Context(), "junction/secret", func(io.Reader) error { return nil }); err == nil {
		t.Error("Read has followed a link")
	}
}

func TestHardLinksAreHashedOnceForEachVersion(t *testing.T) {
	h, calls := &hasher{linked: map[version]func() (digest, error){}}, 0
	for _, v := range []version{{links: 2, inode: 1}, {links: 2, inode: 1}, {links: 2, inode: 2}, {links: 2, inode: 1, changed: 1}} {
		_, err := h.once(v, func() (digest, error) { calls++; return digest{}, nil })
		check(t, err)
	}
	if calls != 3 {
		t.Errorf("want 3 readings, got %d", calls)
	}
	text := strings.Repeat("x", readBytes)
	root := treeOf(t, map[string]string{"a": text, "c": text[1:] + "y"})
	if err := errors.Join(os.Link(filepath.Join(root, "a"), filepath.Join(root, "b")), os.Link(filepath.Join(root, "c"), filepath.Join(root, "d"))); err != nil {
		t.Skip(err)
	}
	e := slices.Collect(open(t, root).Hashes(t.Context(), nil))
	if sum := sha256.Sum256([]byte(text)); e[0].SHA256 != sum || e[1].SHA256 != sum || e[2].SHA256 == sum || e[3].SHA256 != e[2].SHA256 {
		t.Errorf("got %v", e)
	}
}
