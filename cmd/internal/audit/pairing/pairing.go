// Package pairing decides which file is which log of a series, and accounts for all other files. It
// reads no disk and proves nothing. Content decides, and names only choose among equal files or raise a doubt.
package pairing

import (
	"cmp"
	"slices"
	"strings"

	"github.com/lp2pnode/lp2pnode/internal/records/loglink"
	"github.com/lp2pnode/lp2pnode/internal/records/logname"
)

// Text stands for some lines. It is a hash with a secret seed, and zero for no lines.
type Text struct{ Lines, Sum uint64 }

// Log is what a receipt file says about its log. It is zero if that file is missing.
type Log struct {
	Text   Text
	Sample []uint64 // the hashes of a few lines
}

// File is a file in or below the directory of the logs.
type File struct {
	Path string
	Name logname.Name
	Err  error // why it cannot be read to its end
	Link bool  // it is a symbolic link to another of the files

	Text    Text     // as far as it was read
	Has     []Text   // the logs whose lines it has, and no others
	Extends []Text   // the logs whose lines it begins with, before further ones
	Sample  []uint64 // those of its first lines that a log has too, and its last line
}

// IsEmpty reports whether the file has no text.
func (f *File) IsEmpty() bool { return f.Err == nil && f.Text.Lines == 0 }

// Match is what became of one log.
type Match struct {
	File    *File // nil if the log is absent
	Similar bool  // File does not have exactly its lines; only the last log may also have grown
	StandIn *File // for an absent log, an unrelated or empty file whose name puts it in the log's place
	Twins   []int // the identical logs that could have its file, or whose file it could have
}

// Other is a file that has the content of no log, and stands in for none.
type Other struct {
	*File
	After  int  // the last log whose file is not newer by its name, or -1
	Inside bool // its name is among those of the logs
}

// Disorder is two files whose names do not confirm the order of their logs.
type Disorder struct {
	Log         int // that File has
	File, Other *File
	Unknown     bool // the names have no order; otherwise they contradict it
}

// Result accounts for each file that is neither empty nor a copy of a log.
type Result struct {
	Matches   []Match // for each log
	Others    []Other
	Disorders []Disorder
}

type pairer struct {
	Result
	logs   []Log
	files  []*File
	scheme logname.Scheme
	size   map[string]int // of each family of names
	used   map[*File]bool
}

// Pair takes the logs in their signed order. numbering may be empty.
func Pair(logs []Log, files []*File, numbering loglink.Numbering) Result {
	p := &pairer{logs: logs, files: files, size: map[string]int{}, used: map[*File]bool{}}
	var names []logname.Name
	for _, f := range files {
		if len(f.Has) > 0 {
			names = append(names, f.Name)
			p.size[f.Name.Family]++
		}
	}
	p.scheme = logname.NewScheme(numbering, names...).WithRunning(p.runningNames())
	p.pairExact(true)
	p.pairSimilar()
	p.findTwins()
	p.checkOrder()
	p.accountForRest()
	return p.Result
}

// runningNames returns the names that the running log may have. Such a name is not rotated, and one of the
// logs is in a file whose name begins with it, such as latest.log itself or latest.log.bak. Only the last log may have grown.
func (p *pairer) runningNames() (names []logname.Name) {
	holders := slices.DeleteFunc(slices.Clone(p.files), func(f *File) bool { return len(f.Has) == 0 })
	if n := len(p.logs); n > 0 && !slices.ContainsFunc(holders, func(f *File) bool { return slices.Contains(f.Has, p.logs[n-1].Text) }) {
		holders = append(holders, p.grown(p.logs[n-1])...)
	}
	for _, f := range p.files {
		if !f.Name.IsRotated() && slices.ContainsFunc(holders, func(g *File) bool { return strings.HasPrefix(g.Path, f.Path) }) {
			names = append(names, f.Name)
		}
	}
	return names
}

func (p *pairer) give(i int, f *File) { p.Matches[i].File, p.used[f] = f, true }

// neighbour returns the nearest file of a log before or after log i, or nil.
func (p *pairer) neighbour(i, step int) *File {
	for i += step; i >= 0 && i < len(p.logs); i += step {
		if f := p.Matches[i].File; f != nil {
			return f
		}
	}
	return nil
}

// place returns a function that counts the neighbours of log i whose names confirm a file as that log. The
// count is negative if one of them contradicts it.
func (p *pairer) place(i int) func(*File) int {
	before, after := p.neighbour(i, -1), p.neighbour(i, 1)
	return func(f *File) (confirmed int) {
		for _, pair := range [][2]*File{{before, f}, {f, after}} {
			if pair[0] == nil || pair[1] == nil {
				continue
			}
			switch order := p.scheme.Compare(pair[0].Name, pair[1].Name); {
			case order == logname.Older, order == logname.Unknown && pair[0].Name.Kind == pair[1].Name.Kind:
				confirmed++
			case order != logname.Unknown:
				return -1
			}
		}
		return confirmed
	}
}

// best returns the free file with the highest score, or nil if all scores are negative. Among equals it
// takes the newest name, and then the one that looks least like a copy.
func (p *pairer) best(files []*File, score func(*File) int) (best *File) {
	highest := -1
	for _, f := range files {
		if p.used[f] || f.Link {
			continue
		}
		n := score(f)
		if n > highest || n == highest && best != nil && p.prefers(f, best) {
			best, highest = f, n
		}
	}
	return best
}

func (p *pairer) prefers(a, b *File) bool {
	if order := p.scheme.Compare(a.Name, b.Name); order == logname.Older || order == logname.Newer {
		return order == logname.Newer
	}
	return cmp.Or(p.size[a.Name.Family]-p.size[b.Name.Family], len(a.Has)-len(b.Has), len(b.Path)-len(a.Path)) > 0
}

// pairExact gives the logs the free files with their lines. Those that have no choice go first, so that
// their names show where the others belong. Then the newest log chooses, because retention removes the oldest.
func (p *pairer) pairExact(mayGrow bool) {
	p.Matches = make([]Match, len(p.logs))
	holders, claims := map[Text][]*File{}, map[*File]int{}
	for _, f := range p.files {
		for _, text := range f.Has {
			holders[text] = append(holders[text], f)
		}
	}
	candidates := make([][]*File, len(p.logs))
	for i, l := range p.logs {
		candidates[i] = holders[l.Text]
		if mayGrow && i == len(p.logs)-1 {
			candidates[i] = append(p.grown(l), candidates[i]...)
		}
		for _, f := range candidates[i] {
			claims[f]++
		}
	}
	pass := func(score func(i, place int, f *File) int) {
		for i, files := range slices.Backward(candidates) {
			if p.Matches[i].File != nil || len(files) == 0 {
				continue
			}
			place := p.place(i)
			if f := p.best(files, func(f *File) int { return score(i, place(f), f) }); f != nil {
				p.give(i, f)
			}
		}
	}
	pass(func(i, _ int, f *File) int { return 1 - max(len(candidates[i]), claims[f]) })
	pass(func(i, place int, f *File) int {
		if isRunning := i == len(p.logs)-1 && !f.Name.IsRotated(); isRunning && claims[f] > 1 {
			return place + 2
		}
		return min(place, 1)
	})
	pass(func(_, _ int, f *File) int {
		if p.hasOtherForm(f) {
			return -1
		}
		return 0
	})
}

// hasOtherForm reports whether a log has a file that differs from f only in its compression.
func (p *pairer) hasOtherForm(f *File) bool {
	return slices.ContainsFunc(p.Matches, func(m Match) bool {
		return m.File != nil && m.File.Text == f.Text && logname.Uncompressed(m.File.Path) == logname.Uncompressed(f.Path)
	})
}

// grown returns the files that may be a running log with further lines.
func (p *pairer) grown(l Log) []*File {
	return slices.DeleteFunc(slices.Clone(p.files), func(f *File) bool {
		return !slices.Contains(f.Extends, l.Text) || len(f.Has) > 0 && f.Name.IsRotated()
	})
}

// pairSimilar finds the files of logs that were changed or have grown. A line that different logs share
// is a heading, and no evidence. The oldest logs may have expired, so their files need a fitting name
// and a third of the sampled lines.
func (p *pairer) pairSimilar() {
	owner := map[uint64]Text{}
	for _, l := range p.logs {
		for _, line := range l.Sample {
			if text, seen := owner[line]; !seen {
				owner[line] = l.Text
			} else if text != l.Text {
				owner[line] = Text{}
			}
		}
	}
	for i, l := range slices.Backward(p.logs) {
		if p.Matches[i].File != nil || l.Text.Lines == 0 {
			continue
		}
		place, mayBeExpired := p.place(i), p.neighbour(i, -1) == nil && i+1 < len(p.logs)
		own := slices.DeleteFunc(slices.Clone(l.Sample), func(line uint64) bool { return owner[line] != l.Text })
		f := p.best(p.files, func(f *File) (shared int) {
			for _, line := range own {
				if slices.Contains(f.Sample, line) {
					shared++
				}
			}
			if slices.Contains(f.Extends, l.Text) {
				shared++
			}
			if shared == 0 || len(f.Has) > 0 {
				return -1
			}
			if mayBeExpired {
				isPlaced := place(f) > 0 || place(f) < 0 && p.logs[i+1].Text == l.Text // a twin may have its place
				if !isPlaced || 3*shared < len(own) {
					return -1
				}
			}
			return shared + place(f)
		})
		if f != nil {
			p.give(i, f)
			p.Matches[i].Similar = true
		}
	}
}

// findTwins groups the identical logs between two files that their content alone identifies. It sorts the
// files of each group by name, or else a changed one would always go to the oldest log.
func (p *pairer) findTwins() {
	count := map[Text]int{}
	for _, l := range p.logs {
		count[l.Text]++
	}
	type group struct {
		text  Text
		after int
	}
	groups, after := map[group][]int{}, -1
	for i, l := range p.logs {
		if count[l.Text] > 1 && l.Text.Lines > 0 {
			groups[group{l.Text, after}] = append(groups[group{l.Text, after}], i)
		} else if p.Matches[i].File != nil {
			after = i
		}
	}
	for _, twins := range groups {
		var present []Match
		for _, i := range twins {
			if p.Matches[i].File != nil {
				present = append(present, p.Matches[i])
			}
		}
		logname.Sort(p.scheme, present, func(m Match) logname.Name { return m.File.Name })
		for _, i := range twins {
			if p.Matches[i].File != nil {
				p.Matches[i], present = present[0], present[1:]
			}
			p.Matches[i].Twins = twins
		}
	}
}
