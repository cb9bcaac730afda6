package api

import (
	"fmt"
	"io"
	"math"
	"net/http"
	"net/url"
	"reflect"
	"slices"
	"strings"

	"github.com/danielgtaylor/huma/v2"
	"github.com/danielgtaylor/huma/v2/adapters/humago"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/abbrev"
	people "github.com/lp2pnode/lp2pnode/internal/input"
)

// cleanParameters returns a middleware that gives the hashes, addresses, numbers and booleans in a
// URL their clean spelling. in is the type of the operation's input. A wrong value stays, and huma
// reports it.
func (routes *routes) cleanParameters(in reflect.Type) func(huma.Context, func(huma.Context)) {
	path, query := map[string]reflect.Type{}, map[string]reflect.Type{}
	for _, field := range reflect.VisibleFields(in) {
		if name := field.Tag.Get("path"); name != "" {
			path[name] = field.Type
		} else if name := field.Tag.Get("query"); name != "" {
			query[name] = field.Type
		}
	}
	return func(ctx huma.Context, next func(huma.Context)) {
		r, _ := humago.Unwrap(ctx)
		for name, t := range path {
			if err := requireFull(t, r.PathValue(name)); err != nil {
				_ = huma.WriteErr(routes.API, ctx, http.StatusUnprocessableEntity, fmt.Sprintf("path.%s: %v%s", name, err, seeLookup))
				return
			}
			r.SetPathValue(name, cleanValue(t, r.PathValue(name)))
		}
		if len(query) > 0 && r.URL.RawQuery != "" {
			if err := cleanQuery(r, query); err != nil {
				_ = huma.WriteErr(routes.API, ctx, http.StatusUnprocessableEntity, err.Error())
				return
			}
		}
		next(ctx)
	}
}

// seeLookup ends the error for an abbreviation in a path.
const seeLookup = "; programs can use GET /v1/lookup"

// requireFull refuses an abbreviation where a parameter is a hash or an address.
func requireFull(t reflect.Type, text string) error {
	switch t {
	case reflect.TypeFor[chain.Hash]():
		return abbrev.RequireFull(abbrev.Hash, people.Token(text))
	case reflect.TypeFor[chain.Address]():
		return abbrev.RequireFull(abbrev.Account, people.Token(text))
	}
	return nil
}

// cleanQuery refuses what huma would drop: a value that it cannot decode, and a second one. A flag without a
// value means true.
func cleanQuery(r *http.Request, types map[string]reflect.Type) error {
	values, err := url.ParseQuery(r.URL.RawQuery)
	if err != nil {
		return fmt.Errorf("query: %w; write %% as %%25, and ; as %%3B", err)
	}
	for name, given := range values {
		t := types[name]
		if t == nil {
			continue
		}
		isBareFlag := t.Kind() == reflect.Bool && standsAlone(r.URL.RawQuery, name)
		for i := range given {
			if isBareFlag && given[i] == "" {
				given[i] = "true" // Encode would write final=, which huma takes for absent.
			}
			given[i] = cleanValue(t, given[i])
		}
		if given = slices.Compact(given); len(given) > 1 && t.Kind() != reflect.Slice {
			return fmt.Errorf("query.%s: want one value, got %d", name, len(given))
		}
		values.Set(name, strings.Join(given, ","))
	}
	own := *r.URL // the server's own request shares it
	own.RawQuery, r.URL = values.Encode(), &own
	return nil
}

// standsAlone reports whether a query has a name without an equals sign, as in ?final.
func standsAlone(rawQuery, name string) bool {
	for part := range strings.SplitSeq(rawQuery, "&") {
		if text, _ := url.QueryUnescape(part); text == name { // cleanQuery has refused a wrong escape
			return true
		}
	}
	return false
}

func cleanValue(t reflect.Type, text string) string {
	var value any = text
	var err error
	if t.Kind() == reflect.Slice {
		t = reflect.TypeFor[[]string]()
	}
	switch reflect.Zero(t).Interface().(type) {
	case chain.Hash, optional[chain.Hash]:
		value, err = people.Hash(text)
	case chain.Address:
		value, err = people.Address(text)
	case int, uint64, optional[uint64]:
		value, err = people.Uint(text, 0, math.MaxUint64)
	case bool:
		value, err = people.Bool(text)
	case []string: // of hashes or words
		if value, err = people.Hash(text); err != nil {
			return strings.ToLower(strings.Join(people.List(text), ","))
		}
	}
	if err != nil {
		return text
	}
	return fmt.Sprint(value)
}

// maxDiscardBytes bounds what the node reads of a body that it has refused.
const maxDiscardBytes = 64 << 20

// discardRefused reads the rest of a body that is too large, or for which there is no room. If the connection closed while the
// client still sends, the client would see a reset and not the response.
func discardRefused(w *responseWriter, body io.Reader) {
	if w.status == http.StatusRequestEntityTooLarge || w.status == http.StatusTooManyRequests {
		_, _ = io.CopyN(io.Discard, body, maxDiscardBytes) // the response is the same after an error
	}
}
