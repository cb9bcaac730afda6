package audit_test

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/cmd/internal/audit"
	"github.com/lp2pnode/lp2pnode/internal/records/loglink"
	"github.com/lp2pnode/lp2pnode/internal/records/logtest"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// folder has the text of each file below the directory of the logs.
type folder map[string]string

// defects returns each way to change, empty, remove, copy, swap or add a file.
func defects(names []string) (all []func(folder)) {
	copyTo := func(from, to string) func(folder) {
		return func(f folder) {
			if text, exists := f[from]; exists {
				f[to] = text
			}
		}
	}
	for i, name := range names {
		all = append(all,
			func(f folder) { f[name] = "forged\n" + f[name] },
			func(f folder) { f[name] = "" },
			func(f folder) { delete(f, name) },
			copyTo(name, name+".bak"))
		for _, other := range names[:i] {
			all = append(all, copyTo(name, other), copyTo(other, name), func(f folder) { f[name], f[other] = f[other], f[name] })
		}
	}
	return append(all, func(f folder) { f["added"] = "forged\n" }, func(f folder) {
		for _, name := range names {
			copyTo(name, "b/"+name)(f)
		}
	})
}

// variants returns the different folders that up to a number of defects can make.
func (f folder) variants(names []string, depth int) map[string]folder {
	found := map[string]folder{fmt.Sprintf("%q", f): f}
	for range depth {
		for _, before := range slices.Collect(maps.Values(found)) {
			for _, defect := range defects(names) {
				after := maps.Clone(before)
				defect(after)
				found[fmt.Sprintf("%q", after)] = after
			}
		}
	}
	return found
}

// misleads reports whether a reader gets a forged file, or not the original text of a name. A file that
// was only moved misleads nobody. If it has got the name of another log, it may leave an empty file, because
// a quiet day gives an untouched series the same files.
func (f folder) misleads(original folder, name string) bool {
	text, exists := f[name]
	isMoved := false
	for path, other := range f {
		if strings.Contains(other, "forged") {
			return true
		}
		if other == original[name] && other != original[path] {
			isMoved = isMoved || !exists || text == "" && original[path] != ""
		}
	}
	return text != original[name] && !isMoved
}

func (f folder) replace(before folder, dir string) {
	for name := range before {
		if _, stays := f[name]; !stays {
			check(os.Remove(filepath.Join(dir, name)))
		}
	}
	for name, text := range f {
		if old, exists := before[name]; !exists || old != text {
			write(filepath.Join(dir, name), []byte(text))
		}
	}
}

func TestNoDefectOfASmallSeriesIsPlainlyValid(t *testing.T) {
	for i, naming := range logtest.Namings {
		for j, first := range logtest.LastDays {
			if j > 0 && naming.Numbering != "" {
				continue
			}
			t.Run(fmt.Sprint(i, " ", naming.Name(first, 1, 3)), func(t *testing.T) {
				tier.Need(t, tier.Faults)
				if i >= 4 || j > 0 {
					tier.Need(t, tier.Long)
				}
				t.Parallel()
				depth := tier.Size(1, 1, 2)
				if i < 4 && j == 0 {
					depth = tier.Size(1, 2, 2)
				}
				for _, texts := range []string{"abc", "aab", "aba", "abb", "aaa"} { // equal letters are identical logs
					enumerate(t, naming, first, texts, depth)
				}
			})
		}
	}
}

func enumerate(t *testing.T, naming logtest.Naming, first time.Time, texts string, depth int) {
	r := newRecorder(t, "")
	r.scheme = scheme{func(d, last int) string { return naming.Name(first, d, last) }, naming.Running, naming.Numbering}
	var names []string
	original, reason := folder{}, loglink.First
	for i, letter := range texts {
		r.begin(reason, "heading")
		r.add(i+1, 18, string(letter))
		names = append(names, r.name(i+1, len(texts)))
		original[names[i]], reason = "heading\n"+string(letter)+"\n", loglink.Rotated
	}
	r.save()
	verify := func(i int) *audit.SeriesVerdict {
		return r.verify(t, audit.Period{Since: day(i + 1).Add(time.Hour), Until: day(i + 1).Add(2 * time.Hour)})
	}
	for i := range names {
		if v := verify(i); v.Code != record.CodeValid && (!naming.Unordered || v.Code != audit.CodeLogUnordered) {
			t.Fatalf("%s, untouched: %s", texts, v.Summary)
		}
	}
	variants, onDisk, verdicts := original.variants(names, depth), original, 0
	for _, key := range slices.Sorted(maps.Keys(variants)) {
		variants[key].replace(onDisk, filepath.Join(r.dir, "logs"))
		onDisk = variants[key]
		for i, name := range names {
			if !onDisk.misleads(original, name) {
				continue
			}
			verdicts++
			v := verify(i)
			if v.Code == record.CodeValid {
				t.Errorf("%s: log %d is plainly valid in %s", texts, i+1, key)
			}
			for path, text := range onDisk { // names without an order are never plainly valid, so the code says too little
				isNamed := slices.ContainsFunc(v.Findings, func(f audit.Finding) bool {
					return f.File == filepath.Join(r.dir, "logs", path) && f.Code != audit.CodeLogUnordered
				})
				if strings.Contains(text, "forged") && !isNamed {
					t.Errorf("%s: no finding about log %d names %s in %s", texts, i+1, path, key)
				}
			}
		}
	}
	t.Log("verdicts:", verdicts)
}
