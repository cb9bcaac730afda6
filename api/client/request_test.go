package client

import (
	"maps"
	"net/http"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
)

// A command learns the token and the own address of its node only from the first answer.
func TestSettingsOfASingleNodeMayChangeBetweenCalls(t *testing.T) {
	var got []string
	c := clientOf(func(r *http.Request) (*http.Response, error) {
		got = append(got, r.URL.Host+" "+r.Header.Get("Authorization"))
		return answer(http.StatusOK, jsonType, "[]")
	})
	sender := c.HTTP
	*c = *New("other.test")
	c.HTTP = sender
	for _, token := range []string{"first", "second"} {
		c.Token = token
		if _, err := c.Bans(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	if want := []string{"other.test Bearer first", "other.test Bearer second"}; !slices.Equal(got, want) {
		t.Errorf("want %q, got %q", want, got)
	}
}

func TestZeroClientFailsWithoutAPanic(t *testing.T) {
	c := new(Client)
	c.PreferChain(chain.Hash{1})
	c.TrustRecoveries()
	if text := c.URL() + c.Redacted() + c.CutOff() + c.KnownBehind(); text != "" || c.IsPrivate() || c.Failover().Nodes != 1 {
		t.Errorf("want one node of which nothing is known, got %q and %+v", text, c.Failover())
	}
	_, errRead := c.Status(t.Context())
	_, errReceipt := c.Receipt(t.Context(), chain.Hash{1})
	if errTask := c.Verify(t.Context(), nil); errRead == nil || errReceipt == nil || errTask == nil {
		t.Errorf("want three errors, got %v, %v and %v", errRead, errReceipt, errTask)
	}
}

func TestUnconfirmedLookupDoesNotWaitForANodeThatIsBehind(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		confirms := map[string]int{}
		c := clientOf(func(r *http.Request) (*http.Response, error) {
			confirms[r.Header.Get(ConfirmHeader)]++
			resp, err := answer(http.StatusOK, jsonType, "[]", "1")
			resp.Header.Set(BehindCodeHeader, catchingUp)
			return resp, err
		})
		ctx := WaitWhileBehind(t.Context(), 2500*time.Millisecond)
		for _, err := range c.Mentions(ctx, chain.Hash{1}) {
			t.Errorf("want no mention, got %v", err)
		}
		if _, err := c.Records(ctx, chain.Hash{1}, 1); err != nil {
			t.Fatal(err)
		}
		if want := (map[string]int{"no": 1, "": 3}); !maps.Equal(confirms, want) {
			t.Errorf("want the requests %v, got %v", want, confirms)
		}
	})
}
