package follower

import (
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/lp2pnode/lp2pnode/api/client/internal/batchfile"
	"github.com/lp2pnode/lp2pnode/internal/records/logname"
)

// maxSearched limits the directories of one search, because a log may lie at the top of a large tree.
const maxSearched = 256

// findInSubdirectory is find for a log that was rotated into a directory which no listing has yet. A follower learns such a
// directory when it sees the rotation, so only the first one needs this search. It returns nil if the user has given a
// pattern, which says where the files are.
func (c *catalog) findInSubdirectory(has func(*batchfile.Source) int64) *batchfile.Source {
	if len(c.names.globs()) > 0 {
		return nil
	}
	for _, f := range c.candidatesBelow() {
		log, err := openListed(f)
		if err != nil {
			continue
		}
		if has(log) > 0 {
			c.names.learnDirectory(f.path)
			c.names.learn(f.path, true)
			c.takeOver(log.Info)
			return log
		}
		_ = log.Close() // it was only read
	}
	return nil
}

// candidatesBelow returns the files in subdirectories that may have the present log. The oldest comes first, because a later
// log may begin with the same heading, and may even have got the same inode.
func (c *catalog) candidatesBelow() []listed {
	var renamed, copies []listed
	for _, f := range filesBelow(c.names.directories()) {
		isOld := f.stamp().isBefore(c.Own)
		isKnown := c.isTracked(f) || os.SameFile(f.FileInfo, c.files.live)
		switch {
		case isOld || isKnown:
		case f.stamp().sameInode(c.Own):
			renamed = append(renamed, f)
		case c.names.isRotatedCopy(f.path):
			copies = append(copies, f)
		}
	}
	originals := slices.Clone(renamed)
	if c.files.live != nil {
		originals = append(originals, listed{c.files.live, c.logFile})
	}
	files := append(renamed, slices.DeleteFunc(copies, func(f listed) bool { return isBackupOf(f, originals) })...)
	sortByAge(files)
	return files
}

// isBackupOf reports whether another file still has the text of a copy, perhaps with edits, so that the copy shows no rotation.
// Of two lines, one may be a heading.
func isBackupOf(copied listed, originals []listed) bool {
	return slices.ContainsFunc(originals, func(original listed) bool {
		return mayBeCopy(copied, original) || len(firstLines(copied)) > 2 && repeatsLines(original, copied)
	})
}

// isRotatedCopy reports whether a path in another directory has a name that a rotation gives to the log. If that directory has a
// running log of the same name, the file belongs to that one.
func (n naming) isRotatedCopy(path string) bool {
	return slices.ContainsFunc(n.Paths, func(log string) bool {
		beside := filepath.Join(filepath.Dir(path), filepath.Base(log))
		_, err := os.Lstat(beside)
		isOfOtherLog := err == nil && beside != path
		return logname.Parse(path).IsRotationOf(logname.Parse(log)) && !isOfOtherLog
	})
}

// filesBelow returns the regular files in the subdirectories of some directories, the nearest first. It follows no links, and
// leaves out hidden directories, in which file systems keep their snapshots.
func filesBelow(tops []string) (files []listed) {
	dirs := slices.Clone(tops)
	for i := 0; i < min(len(dirs), maxSearched); i++ {
		entries, _ := os.ReadDir(dirs[i]) // The follower could not record what it cannot list.
		for _, e := range entries {
			path := filepath.Join(dirs[i], e.Name())
			switch {
			case e.IsDir() && !strings.HasPrefix(e.Name(), ".") && !slices.Contains(tops, path):
				dirs = append(dirs, path)
			case e.Type().IsRegular() && i >= len(tops):
				if info, err := e.Info(); err == nil {
					files = append(files, listed{info, path})
				}
			}
		}
	}
	return files
}
