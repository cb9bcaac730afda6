package payments

import (
	"context"
	"fmt"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
)

// concurrentRequests is as many as the connections that a command keeps open.
const concurrentRequests = 8

// AccountNode is the part of a client.Client that Balances needs.
type AccountNode interface {
	Account(ctx context.Context, a chain.Address) (*client.Account, error)
}

// Balances returns the balances of some accounts. It waits as long as answers keep coming, and gives up once the node
// has sent none for the time of maxSilence. If any balance is missing, it returns the others with the first cause.
func Balances(ctx context.Context, node AccountNode, accounts []chain.Address, maxSilence time.Duration) (map[chain.Address]uint64, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	silence := time.AfterFunc(maxSilence, func() { cancel(fmt.Errorf("the node has not answered for %s", maxSilence)) })
	defer silence.Stop()

	var mu sync.Mutex
	balances := map[chain.Address]uint64{} // guarded by mu
	var requests errgroup.Group
	requests.SetLimit(concurrentRequests)
	for _, address := range accounts {
		requests.Go(func() error {
			account, err := node.Account(ctx, address)
			if err != nil && ctx.Err() != nil {
				return context.Cause(ctx)
			}
			if err != nil {
				return err
			}
			mu.Lock()
			defer mu.Unlock()
			silence.Reset(maxSilence)
			balances[address] = account.Balance
			return nil
		})
	}
	err := requests.Wait()
	return balances, err
}
