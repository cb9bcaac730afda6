package batchfile

import (
	"bufio"
	"fmt"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/internal/records/loglink"
)

func TestSaltHasTheMarkExactlyIfItsLineIsUnended(t *testing.T) {
	var marked, plain [16]byte
	loglink.MarkUnended(&marked)
	for _, random := range []string{string(marked[:]) + string(plain[:]), string(plain[:])} {
		for _, isUnended := range []bool{false, true} {
			f := &File{salts: bufio.NewReader(strings.NewReader(random)), marked: true, ended: true}
			l := &record.Leaf{Unended: isUnended}
			err := f.salt(l)
			keepsOthers := loglink.HasLostMark(l.Salt) && loglink.HasEndedMark(l.Salt)
			if err != nil || loglink.HasUnendedMark(l.Salt) != isUnended || !keepsOthers {
				t.Errorf("a line with Unended = %v has got the salt %q: %v", isUnended, l.Salt, err)
			}
		}
	}
}

func TestBatchThatWasInsertedIntoAnOpenFileIsNotRecordedAgain(t *testing.T) {
	first := record.Batch{Lines: 2, Root: chain.Hash{1}}
	last := record.Batch{After: 2, Lines: 1, Previous: loglink.HashOf(first.String()), Root: chain.Hash{2}}
	inserted := record.Batch{After: 1, Lines: 1, Previous: last.Previous, Root: chain.Hash{3}}
	if got, err := BatchesUpTo(strings.NewReader(fmt.Sprintln(first, last)), "r", last.String()); len(got) != 2 {
		t.Errorf("want both batches, got %v and the error %v", got, err)
	}
	if got, err := BatchesUpTo(strings.NewReader(fmt.Sprintln(first, inserted, last)), "r", last.String()); err == nil {
		t.Errorf("want an error, got %v", got)
	}
}
