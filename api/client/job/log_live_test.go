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

func TestBatchThatTheRecorderHasAddedMeanwhileLeavesNoDoubt(t *testing.T) {
	writeFiles(t, map[string]string{"r": "one batch\n"})
	next := record.LaterBatch{ID: chain.Hash{1}, Batch: record.Batch{After: 1, Lines: 1, Previous: chain.Hash{2}}}
	allow, facts := watchGrowth("r"), record.Options{Continued: next.ID, Later: []record.LaterBatch{next}}
	if err := os.WriteFile("r", []byte("one batch\nan item\n"+next.Batch.String()+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if allow(&facts); facts.Continued != (chain.Hash{}) || len(facts.Later) > 0 || facts.Unanswered.Continued != nil {
		t.Errorf("got %+v", facts)
	}
}
