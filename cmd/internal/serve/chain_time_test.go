package serve

import "testing"

func TestGatewayKnowsTheTimeOfTheChainBeforeItsFirstRecord(t *testing.T) {
	w := newWorld(t, nil)
	if got, genesis := w.server.recorder.journal.chainTime.Load(), int64(w.rules.Params.Timestamp/1000); got < genesis {
		t.Errorf("want at least the time of the genesis, %d, got %d", genesis, got)
	}
}
