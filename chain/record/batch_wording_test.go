package record_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/chain/record"
)

func TestExceptionDoesNotReadAsPartOfAReservation(t *testing.T) {
	v := samples().excludeVectors()[0]
	replaced := &record.Standing{Status: record.Replaced, Successor: &record.Successor{Settled: true}}
	o := record.BatchOptions{Genesis: samples().rules, Standing: replaced, Directory: slices.Values(entries(v.Directory))}
	v.addPatterns(&o)
	got := must(record.VerifyBatch(strings.NewReader(v.Receipt), o))
	if !strings.Contains(got.Summary, ", but its issuer has replaced it; it is proved except for what its .lp2pignore leaves out") {
		t.Errorf("got %s", got)
	}
}
