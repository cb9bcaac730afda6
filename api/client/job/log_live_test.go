package job

import (
	"os"
	"testing"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
)

func TestLaterBatchCountsOnlyAgainstAReceiptFileThatHasNotGrown(t *testing.T) {
	writeFiles(t, map[string]string{"r": "one batch"})
	allow, facts := watchGrowth("r"), record.Options{Continued: chain.Hash{1}}
	if allow(&facts); facts.Continued == (chain.Hash{}) || facts.Unanswered.Continued != nil {
		t.Errorf("the file is unchanged, but got %+v", facts)
	}
	if err := os.WriteFile("r", []byte("one batch, and the next"), 0o600); err != nil {
		t.Fatal(err)
	}
	if allow(&facts); facts.Continued != (chain.Hash{}) || facts.Unanswered.Continued == nil {
		t.Errorf("the file has grown, but got %+v", facts)
	}
}
