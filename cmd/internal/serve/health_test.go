package serve

import (
	"testing"

	"github.com/lp2pnode/lp2pnode/api/client"
)

func TestNodeThatOnlyFetchesCertificatesTakesRecords(t *testing.T) {
	passed, fetching, full := client.Check{OK: true}, client.Check{Code: "fetching_certificates"}, client.Check{Code: "writes_paused"}
	for _, row := range []struct {
		health client.Health
		want   bool
	}{
		{client.Health{OK: true, Checks: []client.Check{passed}}, true},
		{client.Health{Checks: []client.Check{passed, fetching}}, true},
		{client.Health{Checks: []client.Check{fetching, full}}, false},
		{client.Health{Checks: []client.Check{passed, full}}, false},
	} {
		if got := takesRecords(&row.health); got != row.want {
			t.Errorf("%+v: want %t", row.health, row.want)
		}
	}
}
