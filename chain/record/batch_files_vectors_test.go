package record_test

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/chain/record"
)

const ignored = "# file managers\r\n.DS_Store\r\n  ._*\r\n\r\n/tmp\r\ncache/\r\ndocs/*.b*k\r\n.*\r\n"

func gapLeaf(path string, size int) string {
	return fmt.Sprintf(`{"path":%s,"salt":"%s","sha256":"%064d","size":%d}`, quoted(path), salt(path, 0), 0, size)
}

// archiveOf returns the receipt file of an archive with these leaves. Its block 1 is not that of the
// samples, so a node of their chain would contradict it.
func archiveOf(leaves ...string) sample {
	data := fmt.Sprintf(`{"files":%d,"root":"%s"}`, len(leaves), rootOf(leaves))
	receipt := newBranch(params("union", "authority"), 3, sender, data).receipt(0, 3, 1, 2, 3)
	return slices.Concat(sample{header(record.Archive, sender)}, checked(leaves...), sample{data, text(receipt)})
}

// byGenesis returns a vector for a directory, with the verdict of somebody who has the genesis file.
func byGenesis(name string, file sample, want string, files map[string]string, edits ...string) batchVector {
	v := verdictOn(name, file.String(), map[string]string{"genesis": want})
	v.Directory = maps.Clone(files)
	for edit := range slices.Chunk(edits, 2) {
		if v.Directory[edit[0]] = edit[1]; edit[1] == "-" {
			delete(v.Directory, edit[0])
		}
	}
	return v
}

func (s *batchSamples) excludeVectors() []batchVector {
	const name, except = record.IgnoreName, dated + "#excluded"
	const unmarked, fourMarks = "x\x00\n\x00", "\uFEFF\uFEFF\uFEFF\uFEFFx\n"
	files := map[string]string{name: ignored, "docs/a.txt": "a"}
	leaves := []string{fileLeaf(name, ignored), fileLeaf("docs/a.txt", "a")}
	a, whole := archiveOf(leaves...), s.archive.String()
	return []batchVector{
		byGenesis("excluded: nothing matches", a, except, files),
		byGenesis("excluded: files that match", a, except, files,
			".DS_Store", "", "docs/._a.txt", "", "tmp/a/b", "", "docs/cache/x", "", "docs/a.bak", "", "docs/.bk/x", "", "docs/"+name, "*"),
		byGenesis("excluded: files that do not match", a, differs, files, "cache", "", "docs/sub/a.bak", "", "docs/tmp", "", "x.DS_Store", "").
			finds(record.Added, "cache", 0).finds(record.Added, "docs/sub/a.bak", 0).finds(record.Added, "docs/tmp", 0).finds(record.Added, "x.DS_Store", 0),
		byGenesis("excluded: a pattern is added", a, differs, files, name, ignored+"forged\n", "forged", "").finds(record.Changed, name, 0),
		byGenesis("excluded: the patterns are removed", a, differs, files, name, "-", "tmp", "").finds(record.Missing, name, 0).finds(record.Added, "tmp", 0),
		byGenesis("excluded: the patterns are erased and replaced", a.splice(2, 2, erased(leaves[0])), differs, files, name, "forged", "forged", "").
			erasing(1).finds(record.Added, name, 0),
		byGenesis("excluded: an invalid line leaves out nothing", archiveOf(fileLeaf(name, "x\n!y\n")), differs, map[string]string{name: "x\n!y\n"}, "x", "").finds(record.Added, "x", 0),
		byGenesis("excluded: UTF-16 without a mark leaves out nothing", archiveOf(fileLeaf(name, unmarked)), differs, map[string]string{name: unmarked}, "x", "").
			finds(record.Added, "x", 0),
		byGenesis("excluded: only four marks are dropped", archiveOf(fileLeaf(name, "\uFEFF"+fourMarks)), differs, map[string]string{name: "\uFEFF" + fourMarks}, "x", "").
			finds(record.Added, "x", 0),
		byGenesis("excluded: patterns after four marks", archiveOf(fileLeaf(name, fourMarks)), except, map[string]string{name: fourMarks}, "x", ""),
		verdictOn("excluded: patterns come later", whole, always(differs)).dir(name, "forged\n"+name, "forged", "").finds(record.Added, name, 0),
		verdictOn("excluded: by the user", whole, provedWith(record.CodeExcluded)).given(given{"exclude": "report.*"}).
			dir("2024/report.txt", "changed", "2025/report.txt", "-", "report.new", ""),
		verdictOn("excluded: in another Unicode form", whole, provedWith(record.CodeExcluded)).given(given{"exclude": "/cafe\u0301"}).dir("caf\u00e9/new", ""),
		verdictOn("excluded: the user cannot leave out the patterns", whole, always(differs)).given(given{"exclude": ".*"}).
			dir(name, "forged", "forged", "").finds(record.Added, name, 0),
		verdictOn("excluded: all files", whole, always(unknown+"#excluded")).given(given{"exclude": "*"}).dir(),
	}
}

// incompleteVectors has archives that lack files, or their receipt.
func (s *batchSamples) incompleteVectors() []batchVector {
	const leftOut = unknown + "#left_out"
	files, a := map[string]string{"a": "1", "z": "2"}, archiveOf(fileLeaf("a", "1"), gapLeaf("locked", 0), gapLeaf("private/*", 1), fileLeaf("z", "2"))
	waiting := s.archive[:10].String()
	named := verdictOn("gap: a demanded path", a.String(), map[string]string{"genesis": wrongName}).given(given{"name": "locked"})
	return []batchVector{
		byGenesis("gap: its files are absent", a, dated, files),
		byGenesis("gap: its files can be read now", a, leftOut, files, "locked", "", "private/!", "", "private/sub/b", "").
			finds(record.LeftOut, "locked", 0).finds(record.LeftOut, "private/!", 0).finds(record.LeftOut, "private/sub/b", 0),
		byGenesis("gap: it hides no other file", a, differs, files, "locked/x", "", "private2", "").finds(record.Added, "locked/x", 0).finds(record.Added, "private2", 0),
		byGenesis("gap: its files are excluded", a, dated+"#excluded", files, "locked", "").given(given{"exclude": "/locked"}),
		named,
		verdictOn("archive: cut before the receipt", waiting, always(noReceiptYet)),
		verdictOn("archive: cut in the receipt", waiting+s.archive[10][:99], always(noReceiptYet)).dir(),
		verdictOn("archive: without a receipt, and changed", waiting, always(differs)).dir("2024.txt", "x").finds(record.Changed, "2024.txt", 0),
		verdictOn("demanded: a name that only a node knows", s.archive.String(), want(unknown, unknown+"#subject_unproved", unknown+"#subject_unproved")).
			given(given{"subject": "minutes"}),
	}
}

// addPatterns gives a comparison the patterns of a vector.
func (v batchVector) addPatterns(o *record.BatchOptions) {
	if text, ok := v.Directory[record.IgnoreName]; ok {
		o.IgnoreFile, _ = record.ParseIgnoreFile([]byte(text)) // nil after an error
	}
	if text, ok := v.Options["exclude"]; ok {
		o.Exclude = must(record.ParsePatterns(text))
	}
}

func TestFirstLineNamesThePatterns(t *testing.T) {
	v := samples().excludeVectors()[0].given(given{"exclude": "Thumbs.db"})
	const want = `with 2 files was on record by 15 Jan 2026 12:00:17 UTC, except for what its .lp2pignore leaves out ` +
		`(".DS_Store", "._*", "/tmp", "cache/", "docs/*.b*k", ".*") and what you have left out ("Thumbs.db")`
	if got := batchVectors().verify(v, "genesis"); !strings.HasSuffix(got.Summary, want) || len(got.Excluded) != 7 {
		t.Errorf("got %s, with %q", got, got.Excluded)
	}
}

func TestPatternsThatWereParsedAreThoseThatAreCompared(t *testing.T) {
	v := samples().excludeVectors()[0]
	for _, files := range []map[string]string{v.Directory, archived} { // the forger's file is gone when it is hashed
		o := record.BatchOptions{Genesis: samples().rules, Directory: slices.Values(entries(files))}
		o.IgnoreFile = must(record.ParseIgnoreFile([]byte("*")))
		if got := must(record.VerifyBatch(strings.NewReader(v.Receipt), o)); got.Result != record.NotValid {
			t.Errorf("got %s", got)
		}
	}
}

func TestInvalidPatternsNameTheirLine(t *testing.T) {
	for _, line := range []string{"!keep", "**/x", "a?", "[ab]", `dir\x`, "./x", "/", "a//b", "a\rb", "# a\rb", strings.Repeat("x", 257)} {
		if _, err := record.ParseIgnoreFile([]byte("ok\n" + line)); err == nil || !strings.HasPrefix(err.Error(), "line 2: ") {
			t.Errorf("%q: got %v", line, err)
		}
	}
	if p, err := record.ParseIgnoreFile([]byte(inUTF16("caf\u00e9\r\n"))); err != nil || !p.Match("a/cafe\u0301/b") {
		t.Errorf("UTF-16: got %v", err)
	}
}

func TestIgnoreFileInAnotherEncodingIsRefused(t *testing.T) {
	for name, content := range map[string]string{
		"UTF-16LE without a mark": inUTF16("*.tmp\n")[2:],
		"UTF-16BE without a mark": "\x00a\x00b",
		"half a character":        inUTF16("*.tmp") + "x",
		"half a surrogate pair":   inUTF16("# ") + "\x00\xd8\n\x00",
		"UTF-32":                  "\xff\xfe\x00\x00a\x00\x00\x00",
		"Latin-1":                 "caf\xe9\n",
	} {
		if _, err := record.ParseIgnoreFile([]byte(content)); err == nil || !strings.Contains(err.Error(), "UTF-8") {
			t.Errorf("%s: want advice on the encoding, got %v", name, err)
		}
	}
}

// FuzzIgnoreFile checks that no pattern leaves out the file of patterns, and that one that leaves out a
// directory leaves out what is below it, as the walk assumes.
func FuzzIgnoreFile(f *testing.F) {
	f.Add([]byte(ignored), "docs/cache")
	f.Fuzz(func(t *testing.T, content []byte, dir string) {
		p, err := record.ParseIgnoreFile(content)
		if err == nil && (p.Match(record.IgnoreName) || p.Match(dir+"/") && !p.Match(dir+"/x")) {
			t.Errorf("%q, %q", content, dir)
		}
	})
}
