package api

import (
	"net/http"

	"github.com/danielgtaylor/huma/v2"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/chainview"
)

// hasView reports whether the answers of an operation have a view. Those are the reads of the chain, and the status.
func hasView(o *huma.Operation) bool {
	return o.Method == http.MethodGet && (readsChain(o) || has(o, showsView))
}

// markView is the middleware that tells a client which chain an answer comes from. It runs before the
// handler, so that the answer covers at least what the headers say.
func (r *routes) markView(ctx huma.Context, next func(huma.Context)) {
	if view, err := r.view(chain.Address(ctx.Header(chainview.AccountHeader))); err == nil { // The handler reports a store that fails.
		view.Write(ctx.SetHeader)
	}
	next(ctx)
}

// view returns the node's view, with the nonces of an account if its address is valid.
func (r *routes) view(address chain.Address) (view chainview.View, err error) {
	l := r.node.Ledger()
	view.Settled = l.Final().Cursor // It is read first, so that it is never above the tip.
	lacksPin := l.LacksPin()
	tip := l.Tip().Tip
	view.Height = tip.Height
	view.Timestamp = tip.Timestamp
	view.Recoveries = r.recoveries
	if len(r.node.Rules().Params.Validators) == 0 {
		if !lacksPin {
			view.Settled.Height = tip.Height - min(tip.Height, client.SettledConfirmations-1)
		}
		view.Settled.Hash, err = l.Store().HashAt(view.Settled.Height)
	}
	if err != nil || address == "" || checkAddress(address) != nil {
		return view, err
	}
	account, err := l.Account(address)
	view.HasNonce = true
	view.Nonce = account.Nonce
	view.NextNonce = account.NextNonce
	return view, err
}
