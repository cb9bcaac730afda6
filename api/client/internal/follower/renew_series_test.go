package follower_test

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/api/client/archive"
	"github.com/lp2pnode/lp2pnode/api/client/internal/follower"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/records/loglink"
	"github.com/lp2pnode/lp2pnode/internal/records/logtest"
)

func TestInterruptedRenewalOfLinksGoesOn(t *testing.T) {
	v, path := logtest.NewValidator(), filepath.Join(t.TempDir(), "links")
	first := loglink.Start{First: chain.Hash{1}, Number: 1, Reason: loglink.First}
	latest := loglink.Start{First: chain.Hash{3}, Number: 2, Previous: chain.Hash{2}, Reason: loglink.Rotated}
	links := []string{first.String(), loglink.End{Last: latest.Previous}.String(), latest.String()}
	add := func(link string) *chain.Receipt {
		r := must(v.RecordOnce(t.Context(), link))
		logtest.AppendTo(path, string(r.Canonical())+"\n")
		return r
	}
	givenUp := map[chain.Hash]bool{}
	for _, link := range links {
		givenUp[add(link).Tip.Hash] = true
	}
	clear(v.Issued)
	isLost := func(r *chain.Receipt) (bool, error) { return givenUp[r.Tip.Hash], nil }
	countLost := func() int { return len(must(follower.LostLinks(path, v.Address(), latest, isLost))) }
	for renewed, link := range links {
		want(t, countLost(), len(links)-renewed)
		add(link)
	}
	want(t, countLost(), 0)
}

func TestReceiptOfAnEarlierBatchInTheLastLineRenewsNoLaterOne(t *testing.T) {
	logtest.WithoutSyncs(t)
	n, path := logtest.NewNotary("a", 1), filepath.Join(t.TempDir(), "r")
	first := must(archive.RecordLines(t.Context(), n, strings.NewReader("a\n"), path, archive.Options{})).Receipt
	last := must(archive.RecordLines(t.Context(), n, strings.NewReader("b\n"), path, archive.Options{})).Receipt
	wantError(t, follower.OpenEnded(t.Context(), path, n.Address(), last.Transaction.Data), nil)
	logtest.AppendTo(path, string(first.Canonical())+"\n")
	logtest.WantPart(t, fmt.Sprint(follower.OpenEnded(t.Context(), path, n.Address(), first.Transaction.Data)), "not the receipt of its last batch")
}
