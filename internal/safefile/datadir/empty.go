package datadir

import (
	"crypto/rand"
	"errors"
	"slices"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"
)

const (
	// fillingName begins the name of the directory, within an empty database directory, to which Fill writes.
	fillingName = "filling-"
	// markerPrefix begins the names of the files without which Pebble sees no database.
	markerPrefix = "marker.manifest."
)

// IsSystemFile reports whether Linux, Windows or macOS puts this name into the top directory of an empty disk.
func IsSystemFile(name string) bool {
	return slices.Contains([]string{
		"lost+found", "System Volume Information", "$RECYCLE.BIN", ".DS_Store", ".fseventsd", ".Spotlight-V100", ".TemporaryItems", ".Trashes",
	}, name)
}

func isMarker(name string) bool { return strings.HasPrefix(name, markerPrefix) }

func isFilling(name string) bool { return strings.HasPrefix(name, fillingName) }

// HasEmptyDatabase reports whether the database of a data directory is a directory that has nothing, or only
// what an interrupted Fill has left. It may be a mount point or a link.
func HasEmptyDatabase(fs vfs.FS, dir string) bool {
	names, err := fs.List(fs.PathJoin(dir, DatabaseName))
	names = slices.DeleteFunc(names, IsSystemFile)
	isInterrupted := slices.ContainsFunc(names, isFilling) && !slices.ContainsFunc(names, isMarker)
	return err == nil && (len(names) == 0 || isInterrupted)
}

// Fill puts a database into a data directory for which HasEmptyDatabase holds, and keeps the database's directory in
// place. write creates the database at a path on the same disk. After an error or a crash,
// the database is either whole, or HasEmptyDatabase still holds.
func Fill(fs vfs.FS, dir string, write func(temporary string) error) error {
	database := fs.PathJoin(dir, DatabaseName)
	temporary := fs.PathJoin(database, fillingName+rand.Text()[:8]) // A database that has failed keeps its own path locked.
	err := emptyDirectory(fs, database)
	if err == nil {
		err = write(temporary)
	}
	if err == nil {
		err = moveUp(fs, temporary, database)
	}
	if err != nil {
		_ = emptyDirectory(fs, database) // or the next attempt does
		return err
	}
	return errors.Join(fs.RemoveAll(temporary), SyncDir(fs, database))
}

// emptyDirectory removes the marker first and the temporary directory last, so that the remains never count as a database.
func emptyDirectory(fs vfs.FS, database string) error {
	isOther := func(name string) bool { return !isFilling(name) && !IsSystemFile(name) }
	for _, matches := range []func(string) bool{isMarker, isOther, isFilling} {
		if err := forEach(fs, database, matches, func(name string) error { return fs.RemoveAll(fs.PathJoin(database, name)) }); err != nil {
			return err
		}
	}
	return nil
}

// moveUp moves the marker only when all other files are on the disk under their new names.
func moveUp(fs vfs.FS, temporary, database string) error {
	move := func(name string) error { return fs.Rename(fs.PathJoin(temporary, name), fs.PathJoin(database, name)) }
	for _, matches := range []func(string) bool{func(name string) bool { return !isMarker(name) }, isMarker} {
		if err := forEach(fs, temporary, matches, move); err != nil {
			return err
		}
		if err := SyncDir(fs, database); err != nil {
			return err
		}
	}
	return nil
}

// forEach changes the entries of a directory that match, and then syncs the directory.
func forEach(fs vfs.FS, dir string, matches func(name string) bool, change func(name string) error) error {
	names, err := fs.List(dir)
	if err != nil {
		return err
	}
	for _, name := range names {
		if !matches(name) {
			continue
		}
		if err := change(name); err != nil {
			return err
		}
	}
	return SyncDir(fs, dir)
}
