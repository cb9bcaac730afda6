package record_test

import (
	"bytes"
	"crypto/sha256"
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
	o.VerifyReceipt = func(receipt []byte, _ record.Options) (record.Verdict, error) {
		return record.Verify(receipt, c.options(vector{Receipt: string(receipt), Options: v.Options}, with)), nil
	}
	if v.Directory != nil {
		o.Directory = slices.Values(entries(v.Directory))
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
			if string(got.Result) != result || !strings.Contains(got.Summary, by) || got.Basis == "" || got.Date.IsZero() == strings.HasSuffix(by, "UTC") {
				t.Errorf("%s, %s: want %s, got %s\n%s", v.Name, with, want, got, got.Basis)
			}
			if found := slices.Collect(got.Differences()); !slices.Equal(found, v.Differences) || got.Erased != v.Erased || got.DamagedLine != v.DamagedLine {
				t.Errorf("%s, %s: got the differences %v, %d erased, and damage in line %d: %s", v.Name, with, found, got.Erased, got.DamagedLine, got)
			}
			if got.Result == record.Valid && strings.Contains(got.Summary, "erased") != (v.Erased > 0) {
				t.Errorf("%s, %s: the first line must say whether items are erased: %s", v.Name, with, got)
			}
		}
	}
}
