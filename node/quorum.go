package node

import (
	"context"
	"fmt"
	"time"

	"github.com/lp2pnode/lp2pnode/internal/waits"
	"github.com/lp2pnode/lp2pnode/node/internal/condition"
	"github.com/lp2pnode/lp2pnode/node/internal/rollcall"
)

// rollCallEvery is how often the node repeats a roll call that has found no quorum, so that its warning ends by itself.
const rollCallEvery = 3 * time.Second

// failedCall is a roll call that has found no quorum.
type failedCall struct {
	why   string
	peers int // at its start
}

// whyNoQuorum returns why the running node is known to reach no quorum of the validators, or "". It asks nobody.
func (n *Node) whyNoQuorum() string {
	if !n.isRunning() {
		return ""
	}
	code, why := n.CutOff()
	if code == condition.Alone.Row().Code && len(n.ledger.Final().Validators) > 1 {
		return "the node is behind: " + why
	}
	failed := n.failedCall.Load()
	if failed == nil || code == condition.Alone.Row().Code {
		return ""
	}
	if len(n.net.Nodes()) > failed.peers { // The new peers may complete the quorum, as they do after a start.
		return ""
	}
	return "the node is behind: " + failed.why
}

// callRoll asks the validators for their last final block, and returns why the node is behind them as Behind does.
func (n *Node) callRoll(ctx context.Context) (code, why string) {
	peers := len(n.net.Nodes())
	var r rollcall.Result
	if !n.hasEnded() {
		r = n.rollCall.Check(ctx)
	}
	if n.hasEnded() { // perhaps only during the call
		r.Current = true
		r.Later = 0
	}
	if !r.Current && r.Later == 0 && n.whySlowLink() != "" { // The answers wait behind the blocks.
		r.Later = n.net.Sync().Target
	}
	if !r.Current && r.Later == 0 {
		why = fmt.Sprintf("it reaches only %d of %d validators, too few to know the last final block", r.Answered, r.Validators)
		if ctx.Err() == nil {
			n.failedCall.Store(&failedCall{why, peers})
		}
		return condition.NoQuorum.Row().Code, why
	}
	n.failedCall.Store(nil)
	if r.Current {
		return "", ""
	}
	return condition.FarBehind.Row().Code, n.catchingUpWith(r.Later)
}

// repeatRollCalls repeats each roll call that has failed, until ctx ends.
func (n *Node) repeatRollCalls(ctx context.Context) {
	for waits.Sleep(ctx, rollCallEvery) {
		if n.failedCall.Load() != nil {
			n.callRoll(ctx)
		}
	}
}
