package payments

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
)

// distantAccounts answers after a round trip, except for the accounts named silent and failing.
type distantAccounts struct{ roundTrip time.Duration }

func (n distantAccounts) Account(ctx context.Context, a chain.Address) (*client.Account, error) {
	time.Sleep(n.roundTrip)
	switch a {
	case "silent":
		<-ctx.Done()
	case "failing":
		return nil, errAway
	}
	return &client.Account{Balance: 7}, ctx.Err()
}

func hundredAccounts() (accounts []chain.Address) {
	for i := range 100 {
		accounts = append(accounts, chain.Address(fmt.Sprint(i)))
	}
	return accounts
}

func TestHundredBalancesTakeThirteenRoundTripsHoweverLongThoseAre(t *testing.T) {
	for _, roundTrip := range []time.Duration{20 * time.Millisecond, time.Second} {
		synctest.Test(t, func(t *testing.T) {
			start := time.Now()
			balances, err := Balances(t.Context(), distantAccounts{roundTrip}, hundredAccounts(), 2*time.Second)
			if trips := int(time.Since(start) / roundTrip); err != nil || len(balances) != 100 || trips > 13 {
				t.Errorf("%s: got %d balances in %d round trips, %v", roundTrip, len(balances), trips, err)
			}
		})
	}
}

func TestMissingBalanceHasACauseAndLeavesTheOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		balances, err := Balances(t.Context(), distantAccounts{}, append([]chain.Address{"failing"}, hundredAccounts()...), time.Second)
		if !errors.Is(err, errAway) || len(balances) != 100 {
			t.Errorf("got %d balances, %v", len(balances), err)
		}
		balances, err = Balances(t.Context(), distantAccounts{}, append([]chain.Address{"silent"}, hundredAccounts()...), time.Second)
		if !strings.Contains(fmt.Sprint(err), "has not answered for 1s") || len(balances) != 100 {
			t.Errorf("got %d balances, %v", len(balances), err)
		}
	})
}
