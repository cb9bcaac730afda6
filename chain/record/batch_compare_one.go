package record

import (
	"cmp"
	"path"
	"slices"
	"strings"
)

// candidate is an item of an archive for which the user's file may stand.
type candidate struct {
	path  string
	file  File // its size and hash
	names int  // in path
	exact bool // it fits without a change of its Unicode form
	equal bool // it has the content of the file
}

// candidates are the items of an archive that have something in common with the user's file.
type candidates struct {
	fitting  []candidate // the file's path ends in theirs; the longest comes first
	namesake string      // the first other item with the file's name and content
	equal    string      // the first item with its content
	longer   string      // a longer fitting path with other content, which narrow has ruled out
	content  File        // the size and hash of the file
}

// compareFile looks for one file in an archive. If its path ends in that of an item, it must equal
// that item. Otherwise one file could stand in for another.
func (c *comparison) compareFile(r *BatchReader) error {
	found, err := c.findCandidates(r)
	if err != nil {
		return err
	}
	if c.Neighbour != nil && c.FileName == "" {
		found.narrow(c.ContentPath, c.Neighbour)
	}
	fitting := found.fitting
	equal := slices.IndexFunc(fitting, func(f candidate) bool { return f.equal })
	switch {
	case len(fitting) == 0:
		if c.Item = cmp.Or(found.namesake, found.equal); c.Item == "" {
			c.mismatch = noSuchFile{}
		}
	case equal == 0:
		c.Item, c.rival = fitting[0].path, found.longer
		if other := slices.IndexFunc(fitting, func(f candidate) bool { return !f.equal }); other > 0 {
			c.rival = fitting[other].path
		}
	case equal > 0:
		c.Item, c.rival, c.doubtful = fitting[equal].path, fitting[0].path, true
	case fitting[0].names == 1 && found.namesake != "": // it may have been copied out of its directory
		c.Item, c.rival, c.doubtful = found.namesake, fitting[0].path, true
	default:
		c.differences.add(Difference{Change: Changed, Path: fitting[0].path})
		c.mismatch = changedFile{fitting[0].path, found.equal}
	}
	c.renamed = !sameBaseName(c.ContentPath, c.Item)
	return nil
}

// findCandidates reads the archive. If the user has named an item, only that one fits.
func (c *comparison) findCandidates(r *BatchReader) (found candidates, err error) {
	file, err := HashFile(c.ContentName, c.Content)
	if err != nil {
		return found, err
	}
	found.content = File{SHA256: file.SHA256, Size: file.Size}
	fits, raw := endsInPath, "/"+c.ContentPath
	if c.FileName != "" {
		fits, raw = func(name, path string) bool { return name == path }, c.FileName
	}
	normal := comparableName(raw)
	l, err := r.nextFile()
	for ; l != nil; l, err = r.nextFile() {
		equal := l.Size == file.Size && l.SHA256 == file.SHA256
		if equal {
			found.equal = cmp.Or(found.equal, l.Path)
		}
		if exact := fits(raw, l.Path); exact || fits(normal, comparableName(l.Path)) {
			found.add(candidate{l.Path, File{SHA256: l.SHA256, Size: l.Size}, 1 + strings.Count(l.Path, "/"), exact, equal})
		} else if equal && found.namesake == "" && c.FileName == "" && sameBaseName(raw, l.Path) {
			found.namesake = l.Path
		}
	}
	return found, err
}

// add keeps one item of each length. Two such items differ only in their Unicode form.
func (found *candidates) add(c candidate) {
	at, taken := slices.BinarySearchFunc(found.fitting, c, func(a, b candidate) int { return b.names - a.names })
	if !taken {
		found.fitting = slices.Insert(found.fitting, at, c)
	} else if c.exact {
		found.fitting[at] = c
	}
}

// narrow keeps one candidate if the other files show where the recorded directory is. Each fitting
// item implies such a directory, and the right one has the other candidates unchanged.
func (found *candidates) narrow(filePath string, neighbour func(string) (File, error)) {
	all := found.fitting
	if found.namesake != "" {
		all = append(slices.Clip(all), candidate{path: found.namesake, file: found.content})
	}
	var confirmed []candidate
	names := strings.Split(filePath, "/")
	for _, c := range found.fitting {
		root := slices.Clip(names[:len(names)-min(len(names), c.names)])
		lacks := func(other candidate) bool {
			if other == c {
				return false
			}
			file, err := neighbour(strings.Join(append(root, other.path), "/"))
			return err != nil || file.SHA256 != other.file.SHA256 || file.Size != other.file.Size
		}
		if !slices.ContainsFunc(all, lacks) {
			confirmed = append(confirmed, c)
		}
	}
	if len(confirmed) != 1 {
		return
	}
	if longest := found.fitting[0]; longest != confirmed[0] && !longest.equal { // a forger can plant neighbours
		found.longer = longest.path
	}
	found.fitting, found.namesake = confirmed, ""
}

func endsInPath(whole, path string) bool {
	rest, ok := strings.CutSuffix(whole, path)
	return ok && strings.HasSuffix(rest, "/")
}

func sameBaseName(a, b string) bool {
	return comparableName(path.Base(a)) == comparableName(path.Base(b))
}
