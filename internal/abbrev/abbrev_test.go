package abbrev

import (
	"testing"

	"github.com/lp2pnode/lp2pnode/chain"
)

func TestHashMatchesAsItsTextDoes(t *testing.T) {
	hash := chain.Hash{0: 0xab, 1: 0xcd, 2: 0xe0, 30: 0x12, 31: 0x34}
	for _, text := range []string{"abcd", "abcde", "abcdf", "bacd", "ab…234", "ab…243", "…1234", hash.String()} {
		pattern, _ := Parse(Transaction, text)
		if got := pattern.MatchesHash(hash); got != pattern.Matches(hash.String()) {
			t.Errorf("%s: got %t", text, got)
		}
		if full, isFull := pattern.FullHash(); isFull != (text == hash.String()) || isFull && full != hash {
			t.Errorf("%s: got the full hash %s, %t", text, full, isFull)
		}
	}
}
