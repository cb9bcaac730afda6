package pairing

import (
	"slices"

	"github.com/lp2pnode/lp2pnode/internal/records/logname"
)

// checkOrder compares the name of each log with that of the log before. Any name without a number or a
// date may follow the rotated ones, as latest.log does.
func (p *pairer) checkOrder() {
	for i, m := range p.Matches {
		before := p.neighbour(i, -1)
		if m.File == nil || before == nil {
			continue
		}
		order := p.scheme.Compare(before.Name, m.File.Name)
		isRunning := before.Name.IsRotated() && !m.File.Name.IsRotated()
		// Directories whose names cannot be read, such as run-a and run-b, neither confirm nor contradict an order.
		isUnknown := order == logname.Unknown || order == logname.Same && before.Name.Dir != m.File.Name.Dir
		if order != logname.Older && !isRunning {
			p.Disorders = append(p.Disorders, Disorder{i, m.File, before, isUnknown})
		}
	}
}

// accountForRest takes each file that no log has as a copy, as a stand-in, or as another file.
func (p *pairer) accountForRest() {
	var copies, rest []*File
	for _, f := range p.files {
		switch {
		case p.used[f]:
		case p.checkCopy(f):
			copies = append(copies, f)
		default:
			rest = append(rest, f)
		}
	}
	for i := range slices.Backward(p.logs) {
		if p.Matches[i].File == nil {
			place := p.place(i)
			f := p.best(rest, func(f *File) int { return place(f) - 1 })
			p.Matches[i].StandIn, p.used[f] = f, true
			if hasHeading := f != nil && f.Err == nil && len(f.Sample) > 1; hasHeading && p.logs[i].Text.Lines > 0 && p.neighbour(i, -1) != nil { // so it has not expired
				p.Matches[i] = Match{File: f, Similar: true}
			}
		}
	}
	for _, f := range rest {
		if other, displaces := p.locate(f); !p.used[f] && (displaces || !f.IsEmpty()) {
			p.Others = append(p.Others, other)
		}
	}
	// A reader may take the copies for the logs, so they have to be in order too.
	again := pairer{logs: p.logs, files: copies, scheme: p.scheme, size: p.size, used: p.used}
	for used := -1; used < len(p.used); {
		used = len(p.used)
		again.pairExact(false)
		again.checkOrder()
	}
	p.Disorders = append(p.Disorders, again.Disorders...)
}

// checkCopy reports whether a file repeats that of a log, and notes if its name is that of another log.
func (p *pairer) checkCopy(f *File) bool {
	var misplaced []Disorder
	for i, m := range p.Matches {
		if m.File == nil || m.Similar || m.File.Text != f.Text || f.Err != nil {
			continue
		}
		order := p.scheme.Compare(f.Name, m.File.Name)
		isRelated := order != logname.Unknown || f.Name.Kind == m.File.Name.Kind
		isOtherDay := f.Name.IsRotated() && isRelated && order != logname.Same
		hidesLater := p.scheme.IsRotationOf(m.File.Name, f.Name) && p.neighbour(i, 1) != nil
		if !isOtherDay && !hidesLater && p.place(i)(f) >= 0 {
			return true
		}
		misplaced = []Disorder{{Log: i, File: f, Other: m.File}}
	}
	p.Disorders = append(p.Disorders, misplaced...)
	return misplaced != nil
}

// locate finds where the name of a file puts it among the logs in its directory. The file displaces a log
// if it has that log's name, so that the log's own file is a copy from elsewhere.
func (p *pairer) locate(f *File) (_ Other, displaces bool) {
	o, isBeside := Other{File: f, After: -1}, f.Name.Dir == "."
	for i, m := range p.Matches {
		if m.File == nil {
			continue
		}
		isBeside = isBeside || m.File.Name.IsBeside(f.Name)
		order, place := p.scheme.Compare(m.File.Name, f.Name), p.place(i)
		isLike := m.File.Name.Kind == f.Name.Kind && !f.Name.Dated && !f.Name.IsOfOtherRun(m.File.Name)
		isSibling := i+1 == len(p.logs) && isLike // as worker-2.log of worker-1.log
		switch {
		case order == logname.Same, order == logname.Unknown && place(f) > max(0, place(m.File)):
			o.After, o.Inside, displaces = i, true, true
		case order == logname.Older && !isSibling:
			o.After = i
		case order == logname.Newer:
			o.Inside = o.After >= 0
		}
	}
	if !isBeside {
		o.After = -1
	}
	return o, displaces
}
