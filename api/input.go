package api

import (
	"fmt"
	"io"
	"math"
	"net/http"
	"reflect"

	"github.com/danielgtaylor/huma/v2"
	"github.com/danielgtaylor/huma/v2/adapters/humago"

	"github.com/lp2pnode/lp2pnode/chain"
	people "github.com/lp2pnode/lp2pnode/chain/input"
)

// cleanParameters returns a middleware that gives the hashes, addresses, numbers and booleans in a
// URL their clean spelling. in is the type of the operation's input. A wrong value stays, and huma
// reports it.
func cleanParameters(in reflect.Type) func(huma.Context, func(huma.Context)) {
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
			r.SetPathValue(name, cleanValue(t, r.PathValue(name)))
		}
		if len(query) > 0 && r.URL.RawQuery != "" {
			cleanQuery(r, query)
		}
		next(ctx)
	}
}

func cleanQuery(r *http.Request, types map[string]reflect.Type) {
	values, changed := r.URL.Query(), false
	for name, t := range types {
		for i, value := range values[name] {
			values[name][i] = cleanValue(t, value)
			changed = changed || values[name][i] != value
		}
	}
	if changed {
		url := *r.URL // the server's own request shares it
		url.RawQuery, r.URL = values.Encode(), &url
	}
}

func cleanValue(t reflect.Type, text string) string {
	var value any = text
	var err error
	switch reflect.Zero(t).Interface().(type) {
	case chain.Hash, optional[chain.Hash]:
		value, err = people.Hash(text)
	case chain.Address:
		value, err = people.Address(text)
	case int, uint64, optional[uint64]:
		value, err = people.Uint(text, 0, math.MaxUint64)
	case bool:
		value, err = people.Bool(text)
	}
	if err != nil {
		return text
	}
	return fmt.Sprint(value)
}

// maxDiscardBytes bounds what the node reads of a body that it has refused as too large.
const maxDiscardBytes = 64 << 20

// discardRefused reads the rest of a body that is too large. If the connection closed while the
// client still sends, the client would see a reset and not the response.
func discardRefused(w *responseWriter, body io.Reader) {
	if w.status == http.StatusRequestEntityTooLarge {
		_, _ = io.CopyN(io.Discard, body, maxDiscardBytes) // the response is the same after an error
	}
}
