package audit_test

// An auditor's node may lag, or keep facts from the series' own checks. A view
// changes the answers of the real node accordingly.

import (
	"bytes"
	"encoding/json"
	"io"
	"net/http"
	"slices"
	"strings"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/internal/records/loglink"
)

// manners are the ways in which an audit with a node can differ.
var manners = []choice[*view]{
	{"as-usual", 3, func(*view, int) {}},
	{"no-subject", 5, func(v *view, _ int) { v.omitsSubject = true }},
	{"not-current", 2, func(v *view, _ int) { v.omitsCurrent = true }},
	{"lag", 3, func(v *view, n int) { v.lagsFor = n }},
	{"cripple", 0, func(v *view, n int) { v.crippled = append(v.crippled, ownChecks[n]) }},
}

// The checks of a series that ask a node, apart from the reconciliation.
const (
	checkOfLinks      = "links"         // starts and ends that the links file lacks
	checkOfSuccessors = "later batches" // also those of another branch
	checkOfNames      = "names"
	checkOfStanding   = "standing"   // of a stolen or withdrawn record
	checkOfRevocation = "revocation" // which closes a period
)

var ownChecks = []string{checkOfLinks, checkOfSuccessors, checkOfNames, checkOfStanding, checkOfRevocation}

// view is a node as one auditor sees it.
type view struct {
	*memoryNode
	omitsSubject, omitsCurrent bool

	lagsFor  int      // requests, during which it has only the records up to height
	height   uint64   // of the auditor's last receipt
	crippled []string // the checks that hear only what agrees with the auditor's files
	given    []byte   // the text of those files

	requests int
	saidLag  bool
}

func (v *view) client() *client.Client {
	c := client.New("http://localhost")
	c.HTTP = &http.Client{Transport: v}
	return c
}

func (v *view) RoundTrip(r *http.Request) (*http.Response, error) {
	path, query := r.URL.Path, r.URL.Query()
	isMentions := strings.HasPrefix(path, "/v1/records/")
	lags := v.requests < v.lagsFor
	v.requests++
	answer, err := v.memoryNode.RoundTrip(r)
	if err != nil || answer.StatusCode != http.StatusOK || !lags && len(v.crippled) == 0 {
		return answer, err
	}
	switch {
	case isMentions:
		rewrite(answer, func(all *[]client.Record) {
			*all = slices.DeleteFunc(*all, func(m client.Record) bool { return lags && m.Height > v.height || v.hides(m.Data) })
		})
	case path == "/v1/records":
		rewrite(answer, func(page *client.RecordPage) { v.changePage(page, lags, query.Has("logs")) })
	case strings.HasSuffix(path, "/history"):
		rewrite(answer, func(page *client.History) {
			page.Entries = slices.DeleteFunc(page.Entries, func(e client.HistoryEntry) bool {
				return !e.Transaction.IsZero() && v.hides(e.Transaction.Data)
			})
		})
	case strings.HasPrefix(path, "/v1/accounts/"):
		rewrite(answer, func(a *client.Account) {
			if slices.Contains(v.crippled, checkOfRevocation) {
				a.Writer.Revoked = 1
			}
			if slices.Contains(v.crippled, checkOfStanding) {
				a.Writer.State, a.Writer.StolenSince = chain.WriterRetired, 0
			}
		})
	}
	return answer, nil
}

func (v *view) changePage(page *client.RecordPage, lags, isForReconciliation bool) {
	if lags {
		page.Records = slices.DeleteFunc(page.Records, func(r client.RecordEntry) bool { return r.Height > v.height })
		page.Height = v.height
		page.BehindCode, page.Behind = "catching_up", "it is catching up"
		v.saidLag = true
	}
	if !isForReconciliation && slices.Contains(v.crippled, checkOfStanding) {
		for i := range page.Records {
			page.Records[i].Standing = record.Standing{Status: record.Current}
		}
	}
}

// hides reports whether a crippled check would learn something from a record.
func (v *view) hides(data string) bool {
	if len(v.crippled) == 0 || bytes.Contains(v.given, must(json.Marshal(data))) {
		return false
	}
	_, isStart := loglink.ParseStart(data)
	_, isEnd := loglink.ParseEnd(data)
	_, notBatch := record.ParseBatch(data)
	_, isName := record.Parse(data).NamedBatch()
	return (isStart || isEnd) && slices.Contains(v.crippled, checkOfLinks) ||
		notBatch == nil && slices.Contains(v.crippled, checkOfSuccessors) ||
		isName && slices.Contains(v.crippled, checkOfNames)
}

func rewrite[T any](answer *http.Response, change func(*T)) {
	var body T
	check(json.NewDecoder(answer.Body).Decode(&body))
	change(&body)
	answer.Body = io.NopCloser(bytes.NewReader(must(json.Marshal(body))))
	answer.ContentLength = -1
}
