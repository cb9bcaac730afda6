package recordkind

import (
	"errors"
	"io/fs"
	"testing"
	"testing/fstest"
)

// inputs returns a request without options for each thing that can be recorded.
func inputs(t *testing.T) map[string]Request {
	files := fstest.MapFS{"dir/file": {}}
	dir, dirErr := fs.Stat(files, "dir")
	file, fileErr := fs.Stat(files, "dir/file")
	if err := errors.Join(dirErr, fileErr); err != nil {
		t.Fatal(err)
	}
	return map[string]Request{
		"text": {Text: true}, "stream": {Stream: true}, "paths": {Paths: true},
		"file": {Path: true, Info: file}, "dir": {Path: true, Info: dir}, "missing": {Path: true},
	}
}

// TestEachCombinationHasItsKindOrIsRefused tries all sets of options with all inputs. Those that
// the table does not list must be refused.
func TestEachCombinationHasItsKindOrIsRefused(t *testing.T) {
	type row struct {
		kind             Kind
		needed, optional Option
	}
	const single = Subject | Again | Receipt | Proof
	file := []row{{File, 0, single | Embed}, {Log, Lines | Receipt, Subject | Follow}, {Log, Lines | Receipt, Subject | Finished}}
	table := map[string][]row{
		"text":    {{Text, 0, single}},
		"stream":  {{Stream, 0, single | Embed}, {Log, Lines | Receipt, Subject | Finished}},
		"paths":   {{Files, 0, Embed | Again}},
		"file":    file,
		"missing": file,
		"dir":     {{Files, 0, Embed | Again}, {Archive, Receipt, Subject | Proof}, {Versions, Receipts, Subject}},
	}
	for name, r := range inputs(t) {
		for r.Options = 0; r.Options < 2*Proof; r.Options++ {
			var want Kind
			for _, row := range table[name] {
				if r.Options&^row.optional == row.needed {
					want = row.kind
				}
			}
			got, err := Of(r)
			if got != want || (err == nil) != (want != 0) {
				t.Errorf("%s with options %09b: want %q, got %q, %v", name, r.Options, want, got, err)
			}
			if c, ok := errors.AsType[*ConflictError](err); ok && (r.Options&c.Option == 0 || c.Option.String() == "" || c.Kind.String() == "") {
				t.Errorf("%s with options %09b: the conflict names no given option: %v", name, r.Options, err)
			}
		}
	}
}

func TestRequestNeedsExactlyOneInput(t *testing.T) {
	for _, r := range []Request{{}, {Options: Lines | Receipt}, {Text: true, Path: true}, {Text: true, Stream: true}, {Path: true, Paths: true}} {
		if _, err := Of(r); !errors.Is(err, ErrInput) {
			t.Errorf("%+v: got %v", r, err)
		}
	}
}
