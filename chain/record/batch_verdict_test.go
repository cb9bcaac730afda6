package record_test

import (
	"bytes"
	"crypto/sha256"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"golang.org/x/text/unicode/norm"

	"github.com/lp2pnode/lp2pnode/chain/record"
)

// entries returns the files of a vector. Only the twins have names that NFC would merge.
func entries(dir map[string]string) (list []record.Entry) {
	for path, text := range dir {
		if !strings.HasPrefix(path, "twins/") {
			path = norm.NFC.String(path)
		}
		list = append(list, record.Entry{Path: path, SHA256: sha256.Sum256([]byte(text)), Size: uint64(len(text))})
	}
	slices.SortFunc(list, func(a, b record.Entry) int { return strings.Compare(a.Path, b.Path) })
	return list
}

func (c batchChain) verify(v batchVector, with string) *record.BatchVerdict {
	o := record.BatchOptions{Options: c.options(v.vector, strings.TrimPrefix(with, "node"))}
	o.VerifyReceipt = func(receipt []byte, known record.Options) (record.Verdict, error) {
		known.Node = c.options(vector{Receipt: string(receipt)}, with).Node
		return record.Verify(receipt, known), nil
	}
	if v.Directory != nil {
		o.Directory = slices.Values(entries(v.Directory))
		v.addPatterns(&o)
	} else if v.Content != nil {
		o.Content, o.ContentPath = bytes.NewReader(v.Content.Base64), v.Content.Path
	}
	return must(record.VerifyBatch(strings.NewReader(v.Receipt), o))
}

func TestBatchVerdictVectors(t *testing.T) {
	c := batchVectors()
	for _, v := range c.Vectors {
		if !record.IsBatchFile([]byte(v.Receipt)) {
			t.Errorf("%s is not recognized", v.Name)
		}
		for with, want := range v.Want {
			got := c.verify(v, with)
			result, by, _ := strings.Cut(want, " by ")
			if string(got.Result) != result || got.Code != v.Codes[with] || !strings.Contains(got.Summary, by) || got.Basis == "" || got.Date.IsZero() == strings.HasSuffix(by, "UTC") {
				t.Errorf("%s, %s: want %s (%s), got %s (%s)\n%s", v.Name, with, want, v.Codes[with], got, got.Code, got.Basis)
			}
			if found := slices.Collect(got.Differences()); !slices.Equal(found, v.Differences) || got.Erased != v.Erased || got.DamagedLine != v.DamagedLine {
				t.Errorf("%s, %s: got the differences %v, %d erased, and damage in line %d: %s", v.Name, with, found, got.Erased, got.DamagedLine, got)
			}
			checkLogVector(t, v, got)
			if got.Result == record.Valid && strings.Contains(got.Summary, "erased") != (v.Erased > 0) {
				t.Errorf("%s, %s: the first line must say whether items are erased: %s", v.Name, with, got)
			}
		}
	}
}

func TestOtherFilesShowWhichItemIsMeant(t *testing.T) {
	s := samples()
	shop := slices.Concat(s.archive[:1], checked(s.shop...), sample{s.data[5], s.final(5, 3)}).String()
	for _, row := range []struct {
		path  string
		edits map[string]string // of the recorded directory, /shop
		want  string
	}{
		{"/shop/README", nil, "VALID ambiguous_path"},
		{"/shop/docs/README", nil, "VALID valid"},
		{"/shop/shop/README", nil, "VALID valid"},
		{"/shop/README", map[string]string{"/shop/README": "inner"}, "NOT VALID differs"},
		{"/shop/README", map[string]string{"/shop/README": "docs"}, "NOT VALID differs"},
		{"/shop/docs/README", map[string]string{"/shop/docs/README": "outer"}, "NOT VALID differs"},
		{"/shop/README", map[string]string{"/README": "unrelated", "/shop/shop/README": "gone"}, "NOT PROVED YET ambiguous_path"},
		{"/shop/docs/README", map[string]string{"/shop/README": "gone", "/shop/docs/README": "outer", "/shop/docs/docs/README": "planted"}, "NOT PROVED YET ambiguous_path"},
		{"/shop/docs/README", map[string]string{"/shop/README": "gone", "/shop/docs/README": "outer", "/shop/docs/docs/README": "docs"}, "VALID ambiguous_path"},
	} {
		disk := map[string]string{"/shop/README": "outer", "/shop/docs/README": "docs", "/shop/shop/README": "inner"}
		maps.Copy(disk, row.edits)
		got := must(record.VerifyBatch(strings.NewReader(shop), record.BatchOptions{
			Genesis: s.rules, Content: strings.NewReader(disk[row.path]), ContentPath: row.path,
			Neighbour: func(path string) (record.File, error) { return record.HashFile(path, strings.NewReader(disk[path])) },
		}))
		if string(got.Result)+" "+string(got.Code) != row.want {
			t.Errorf("%s after the edits %v: want %s, got %s (%s)", row.path, row.edits, row.want, got, got.Code)
		}
	}
}

func TestUnreadableFileThatIsNotOnRecordIsNotNew(t *testing.T) {
	s, files := samples(), slices.Insert(entries(archived), 0, record.Entry{Path: "0\xe9.txt", Err: os.ErrPermission})
	got := must(record.VerifyBatch(strings.NewReader(s.archive.String()), record.BatchOptions{Genesis: s.rules, Directory: slices.Values(files)}))
	if got.Result != record.NotProved || got.Code != record.CodeUnreadable {
		t.Errorf("got %s (%s)", got, got.Code)
	}
}
