package api

import (
	"net/http"
	"time"
	"unicode/utf8"

	"github.com/danielgtaylor/huma/v2"

	"github.com/lp2pnode/lp2pnode/chain/store"
	people "github.com/lp2pnode/lp2pnode/internal/input"
	"github.com/lp2pnode/lp2pnode/internal/period"
)

// Resolve implements huma.Resolver.
func (in *findInput) Resolve(ctx huma.Context) []error {
	url := ctx.URL()
	in.given = url.Query()
	return nil
}

// isList reports whether the request names no hash, subject or id. An empty one is a mistake, which
// must not find every record.
func (in *findInput) isList() bool {
	return !in.given.Has("sha256") && !in.given.Has("subject") && !in.given.Has("id")
}

// addListFilters makes q a query for the list.
func (in *findInput) addListFilters(q *store.RecordQuery) error {
	q.NoLogBatches = in.NoLogBatches
	q.Logs = in.Logs
	if q.All, q.Prefix = true, people.Trim(in.Prefix); !utf8.ValidString(q.Prefix) {
		return newProblem(http.StatusUnprocessableEntity, "query.prefix: want UTF-8, got %.60q", in.Prefix)
	}
	if in.Since != "" {
		p, err := period.Parse(people.Trim(in.Since), time.UTC)
		if err != nil {
			return newProblem(http.StatusUnprocessableEntity, "query.since: %v", err)
		}
		q.Since = uint64(max(p.Start.UnixMilli(), 0))
	}
	if in.Until != "" {
		p, err := period.Parse(people.Trim(in.Until), time.UTC)
		if err != nil {
			return newProblem(http.StatusUnprocessableEntity, "query.until: %v", err)
		}
		if q.Until = uint64(max(p.End.UnixMilli(), 1)); q.Until <= q.Since {
			return newProblem(http.StatusUnprocessableEntity, "query.until: %q is before since, which is %q", in.Until, in.Since)
		}
	}
	return nil
}
