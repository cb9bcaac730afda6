package app

import (
	"errors"
	"net/http"

	"github.com/lp2pnode/lp2pnode/api/client"
)

var errPrivateLedger = errors.New("the node demands a token for reading, but the application has none: " +
	"set HandlerConfig.Token, or set HandlerConfig.Public if everybody may read the state")

// wouldDisclose reports whether a server with this configuration would give the state of a private ledger to everybody.
// Open has read from the node, so the answer is known from the start. It changes if the node begins to demand a token.
func (a *App) wouldDisclose(cfg HandlerConfig) bool {
	return cfg.Token == "" && !cfg.Public && a.node.IsPrivate()
}

func privateLedgerProblem() *client.Problem {
	return newProblem(http.StatusForbidden, "private_ledger", "%v", errPrivateLedger)
}
