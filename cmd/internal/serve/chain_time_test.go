package serve

import (
	"testing"

	"github.com/lp2pnode/lp2pnode/node/nodetest"
)

func TestGatewayLearnsTheTimeOfTheChainWithoutARecord(t *testing.T) {
	w := newWorld(t, nil)
	genesis := int64(w.rules.Params.Timestamp / 1000)
	nodetest.Await(t, "the time of a block", func() bool { return w.server.recorder.journal.chainTime.Load() >= genesis })
}
