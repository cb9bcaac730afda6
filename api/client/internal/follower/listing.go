package follower

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/lp2pnode/lp2pnode/internal/records/logname"
	"github.com/lp2pnode/lp2pnode/internal/records/receiptfile"
	"github.com/lp2pnode/lp2pnode/internal/safefile"
)

// stamp is what shows that a file need not be read again. It stays the same when the file is renamed.
type stamp struct {
	Inode    uint64 `json:"inode,omitzero"` // 0 on Windows
	Size     int64  `json:"size"`
	Modified int64  `json:"modified"` // in nanoseconds since 1970
}

// stampOf returns zero for nil.
func stampOf(info fs.FileInfo) stamp {
	if info == nil {
		return stamp{}
	}
	return stamp{Inode: inodeOf(info), Size: info.Size(), Modified: info.ModTime().UnixNano()}
}

func (s stamp) sameInode(other stamp) bool { return s.Inode != 0 && s.Inode == other.Inode }

// isOlder allows for a program that rounds the time of a file when it compresses it.
func (s stamp) isOlder(other stamp) bool { return s.Modified < other.Modified-int64(time.Second) }

// isBefore is stricter than isOlder: an earlier time must be that of the other stamp, rounded down to a second.
func (s stamp) isBefore(other stamp) bool {
	return s.Modified < other.Modified && s.Modified != other.Modified-other.Modified%int64(time.Second)
}

// listed is a regular file in a directory of a log.
type listed struct {
	fs.FileInfo
	path string
}

func (f listed) stamp() stamp { return stampOf(f.FileInfo) }

// listing is the files in the directories of a log at one moment.
type listing struct {
	live    fs.FileInfo // what the path of the log leads to, or nil
	rotated []listed    // those whose names fit
	others  []listed
}

// sameFiles reports whether no file of the log was created, renamed or removed between two listings.
func (l listing) sameFiles(other listing) bool {
	same := func(a, b listed) bool { return a.path == b.path && inodeOf(a.FileInfo) == inodeOf(b.FileInfo) }
	return (l.live == nil && other.live == nil || os.SameFile(l.live, other.live)) && slices.EqualFunc(l.rotated, other.rotated, same)
}

// statLog returns the regular file that a path leads to, or nil.
func statLog(path string) (fs.FileInfo, error) {
	info, err := os.Stat(path)
	if errors.Is(err, fs.ErrNotExist) || err == nil && !safefile.IsFile(info.Mode()) {
		return nil, nil
	}
	return info, err
}

// list returns the files of a log by their paths, without those of its receipt file, whose path is resolved.
func (n naming) list(logFile, receiptFile string) (l listing, err error) {
	if l.live, err = statLog(logFile); err != nil {
		return l, err
	}
	var paths []string
	for _, glob := range n.globs() {
		matches, _ := filepath.Glob(glob + "*") // checkFollow and patternOf have checked the patterns
		paths = append(paths, matches...)
	}
	read := map[string]bool{}
	for dirs := append(n.directories(), n.datedSiblings()...); len(dirs) > 0; dirs = dirs[1:] {
		dir := dirs[0]
		if read[dir] {
			continue
		}
		read[dir] = true
		entries, err := os.ReadDir(dir)
		if err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, fs.ErrPermission) {
			return l, err
		}
		for _, e := range entries {
			paths = append(paths, filepath.Join(dir, e.Name()))
		}
		dirs = append(dirs, datedAmong(dir, entries)...)
	}
	slices.Sort(paths)
	for _, path := range slices.Compact(paths) {
		if receiptfile.IsOfSeries(path, receiptFile) {
			continue
		}
		fits, stat := n.fits(path), os.Lstat // other links lead to other logs, as in /var/log/containers
		if fits {
			stat = os.Stat
		}
		info, err := stat(path)
		switch {
		case err != nil || !safefile.IsFile(info.Mode()) || os.SameFile(info, l.live):
		case fits:
			l.rotated = append(l.rotated, listed{info, path})
		default:
			l.others = append(l.others, listed{info, path})
		}
	}
	return l, nil
}

// withoutCopies leaves out each compressed file that lies beside its original, as while gzip writes it,
// and each second name of one file.
func withoutCopies(files []listed) (kept []listed) {
	byPath, seen := map[string]listed{}, map[uint64]listed{}
	for _, f := range files {
		byPath[f.path] = f
	}
	for _, f := range files {
		if original, ok := byPath[logname.Uncompressed(f.path)]; ok && original.path != f.path && mayBeCopy(f, original) {
			continue
		}
		if inode := f.stamp().Inode; inode == 0 || !os.SameFile(seen[inode].FileInfo, f.FileInfo) {
			kept = append(kept, f)
			seen[inode] = f
		} else if logname.Parse(f.path).HasDate() && !logname.Parse(seen[inode].path).HasDate() { // That is a link such as current.log.
			kept[slices.IndexFunc(kept, func(k listed) bool { return k.path == seen[inode].path })] = f
			seen[inode] = f
		}
	}
	return kept
}

func mayBeCopy(compressed, original listed) bool {
	copied, err := headOf(compressed)
	text, _ := headOf(original)
	return err != nil || strings.HasPrefix(string(text), string(copied))
}
