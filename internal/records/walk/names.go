package walk

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/text/unicode/norm"

	"github.com/lp2pnode/lp2pnode/internal/safefile"
)

// name is an entry of a directory. It is one string, because all entries of a directory are in
// memory to be sorted. The string is the name in a path (protocol §9.1), with a slash for a
// directory. Unless the entry is a file or directory with that name, a zero byte, its kind and its
// name on disk follow. So names sort as the paths do.
type name string

// The kinds of entries.
const (
	kindFile      = 'f'
	kindDirectory = 'd'
	kindLink      = 'l'
	kindSpecial   = 's'
)

func newName(inPath, onDisk string, kind byte) name {
	plain := inPath == onDisk && (kind == kindFile || kind == kindDirectory)
	if kind == kindDirectory {
		inPath += "/"
	}
	if plain {
		return name(inPath)
	}
	return name(inPath + "\x00" + string(kind) + onDisk)
}

func (n name) parts() (inPath, onDisk string, kind byte) {
	if inPath, rest, ok := strings.Cut(string(n), "\x00"); ok {
		return inPath, rest[1:], rest[0]
	}
	if onDisk, ok := strings.CutSuffix(string(n), "/"); ok {
		return string(n), onDisk, kindDirectory
	}
	return string(n), string(n), kindFile
}

// normal returns the name in NFC, whatever its kind is.
func (n name) normal() string {
	inPath, _, _ := n.parts()
	return strings.TrimSuffix(inPath, "/")
}

// kindOf returns the kind of an entry of dir. On Windows, both the files of OneDrive and junctions are irregular.
func kindOf(mode fs.FileMode, dir *os.File, name string) byte {
	switch {
	case mode&fs.ModeSymlink != 0:
		return kindLink
	case mode&fs.ModeIrregular != 0:
		if _, err := os.Readlink(filepath.Join(dir.Name(), name)); err == nil {
			return kindLink
		}
	}
	switch {
	case mode.IsDir():
		return kindDirectory
	case safefile.IsFile(mode):
		return kindFile
	}
	return kindSpecial
}

// readNames returns the entries of a directory in the order of their paths.
func readNames(dir *os.File) (names []name, err error) {
	normalized := false
	for {
		entries, err := dir.ReadDir(1024)
		if errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			return nil, err
		}
		for _, e := range entries {
			inPath := norm.NFC.String(e.Name())
			names, normalized = append(names, newName(inPath, e.Name(), kindOf(e.Type(), dir, e.Name()))), normalized || inPath != e.Name()
		}
	}
	if normalized {
		keepTwins(names)
	}
	slices.Sort(names)
	return slices.Compact(names), nil // a directory that is changing may list an entry twice
}

// keepTwins gives entries whose names have the same NFC their names on disk.
func keepTwins(names []name) {
	slices.SortFunc(names, func(a, b name) int { return strings.Compare(a.normal(), b.normal()) })
	for start, end := 0, 0; start < len(names); start = end {
		for end = start + 1; end < len(names) && names[end].normal() == names[start].normal(); {
			end++
		}
		for i := start; i < end && end-start > 1; i++ {
			_, onDisk, kind := names[i].parts()
			names[i] = newName(onDisk, onDisk, kind)
		}
	}
}
