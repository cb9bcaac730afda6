package audit_test

import (
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"testing"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/cmd/internal/audit"
)

// refusingNode returns a client of a node that refuses its token.
func refusingNode(t *testing.T) *client.Client {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusUnauthorized) }))
	t.Cleanup(server.Close)
	return client.New(server.URL)
}

func TestExportIsUnprovedOnlyIfARequiredNodeIsSilent(t *testing.T) {
	l := newLedger("authority")
	dir := exportOf(t, sendDaily(l, writer, "invoice"), 0, 1)
	o := l.offline()
	o.Client = refusingNode(t)
	expect(t, must(audit.Gapless(t.Context(), dir, audit.Period{}, o)).Verdict, record.NotProved, record.CodeNodeSilent)
	if v := must(audit.Gapless(t.Context(), dir, audit.Period{Until: day(9)}, o)); v.Code != record.CodeNodeSilent {
		t.Errorf("the code %s hides the silent node", v.Code)
	}
	o.IfNeeded = true
	expect(t, must(audit.Gapless(t.Context(), dir, audit.Period{}, o)).Verdict, record.Valid)
	o.Genesis = nil
	v := must(audit.Gapless(t.Context(), dir, audit.Period{}, o))
	isWarning := func(f audit.Finding) bool { return f.Code == record.CodeNodeSilent && f.Result == record.Valid }
	if v.Code != record.CodeNoTrust || !slices.ContainsFunc(v.Findings, isWarning) {
		t.Errorf("without a genesis file, got %s with %+v", v.Code, v.Findings)
	}
}

func TestSilentNodeIsTheOnlyFindingOfAnIntactSeries(t *testing.T) {
	playCase(t, "write rotate write rotate", func(o oracle, h *history) {
		for since := range 5 {
			q := question{since: since}
			offline := h.verdict(q, unedited)
			of, e := h.handOver(q)
			options, _ := h.options(q, of, e)
			away := &memoryNode{}
			away.away.Store(true)
			options.Client = away.client()
			v := must(audit.Series(o.Context(), receiptIn(filepath.Join(h.base, "given")), options))
			if v.Result != record.NotProved || v.Code != record.CodeNodeSilent || len(v.Findings) != len(offline.Findings)+1 || len(v.Logs) != len(offline.Logs) {
				o.Errorf("since %d: got %s with %d logs and %+v, but offline %d logs and %+v", since, v.Result, len(v.Logs), v.Findings, len(offline.Logs), offline.Findings)
			}
		}
	})
}
