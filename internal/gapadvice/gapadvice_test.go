package gapadvice

import (
	"regexp"
	"testing"

	"github.com/lp2pnode/lp2pnode/chain"
)

func TestAdviceNamesTheDroppedTransactionBeforeTheFiller(t *testing.T) {
	id := chain.Hash{1}
	for pattern, got := range map[string]string{
		"^run lp2pnode record --resume " + id.String() + " --key me, .*forfeit it with lp2pnode record --text nonce-7 --key me$": ForKey("me").Advise(7, id),
		"^[^-]*filling the gap forfeits that payment[^-]*lp2pnode record --text nonce-7 --key me$":                               ForKey("me").Advise(7, chain.Hash{}),
		"forfeits the dropped transaction " + id.String():                                                                        Forfeit(id),
		"^if a dropped payment": Forfeit(chain.Hash{}),
	} {
		if !regexp.MustCompile(pattern).MatchString(got) {
			t.Errorf("want %s, got %q", pattern, got)
		}
	}
}
