package app

import (
	"context"
	"encoding/base64"
	"errors"
	"net/http"
	"net/url"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/input"
)

// Limits of one request.
const (
	maxWaitSeconds      = 60
	defaultRangeEntries = 100
	maxRangeEntries     = 1000
	maxRangeBytes       = 1 << 20 // of keys and values, unless the first entry alone has more
)

// appliedJSON says which state a response reflects.
type appliedJSON struct {
	AppliedHeight uint64 `json:"applied_height"`
	Partial       bool   `json:"partial,omitempty"`
}

func appliedOf(v View) appliedJSON { return appliedJSON{v.Height(), v.v.partial} }

// textOrBytes returns s as one of two JSON fields. A JSON string can hold only UTF-8, so other bytes
// go into a field in base64.
func textOrBytes(s string) (text *string, other []byte) {
	if utf8.ValidString(s) {
		return &s, nil
	}
	return nil, []byte(s)
}

type entryJSON struct {
	Key         *string `json:"key,omitempty"`
	KeyBase64   []byte  `json:"key_base64,omitempty"`
	Value       *string `json:"value,omitempty"`
	ValueBase64 []byte  `json:"value_base64,omitempty"`
}

func entryOf(key, value string) (e entryJSON) {
	e.Key, e.KeyBase64 = textOrBytes(key)
	e.Value, e.ValueBase64 = textOrBytes(value)
	return e
}

type outcomeJSON struct {
	ID           chain.Hash `json:"id"`
	Status       string     `json:"status"`
	Height       uint64     `json:"height,omitempty"`
	Result       *string    `json:"result,omitempty"`
	ResultBase64 []byte     `json:"result_base64,omitempty"`
	Refusal      string     `json:"refusal,omitempty"`
	*appliedJSON            // if it is not applied
}

func outcomeOf(v View, id chain.Hash) (answer *outcomeJSON, applied bool) {
	o, applied := v.v.outcome(id)
	answer = &outcomeJSON{ID: id, Height: o.Height, Refusal: o.Refusal}
	switch {
	case !applied:
		answer.Status = "not_applied"
		answer.appliedJSON = new(appliedOf(v))
	case o.Refusal != "":
		answer.Status = "refused"
	default:
		answer.Status = "accepted"
		answer.Result, answer.ResultBase64 = textOrBytes(o.Result)
	}
	return answer, applied
}

// getOutcome also waits for a transaction that the node does not have yet, unlike App.Outcome, because
// the client may have sent it to another node.
func (a *App) getOutcome(r *http.Request, query url.Values) (any, error) {
	id, err := input.Hash(r.PathValue("id"))
	if err != nil {
		return nil, badRequest("path.id: %v", err)
	}
	seconds, err := number(query, "wait", 0, 0, maxWaitSeconds)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(r.Context(), time.Duration(seconds)*time.Second)
	defer cancel()
	var answer *outcomeJSON
	err = a.Wait(ctx, func(v View) (applied bool) {
		answer, applied = outcomeOf(v, id)
		return applied
	})
	waitOver := err != nil && errors.Is(err, context.Cause(ctx))
	switch {
	case err != nil && !waitOver:
		return nil, err
	case answer == nil: // Wait shows no state during a rebuild
		return nil, ErrRebuilding
	}
	return answer, nil
}

type valueJSON struct {
	appliedJSON
	Found bool `json:"found"`
	entryJSON
}

// getValue answers for a missing key without an error, because its absence has a height too.
func (a *App) getValue(_ *http.Request, query url.Values) (any, error) {
	if !query.Has("key") {
		return nil, badRequest("query.key is missing: end the URL with ?key=KEY")
	}
	key := query.Get("key")
	var answer valueJSON
	err := a.Read(func(v View) error {
		value, found := v.Get(key)
		answer = valueJSON{appliedJSON: appliedOf(v), Found: found}
		if found {
			answer.entryJSON = entryOf(key, value)
		}
		return nil
	})
	return answer, err
}

type rangeJSON struct {
	appliedJSON
	Entries []entryJSON `json:"entries"`
	Next    string      `json:"next,omitempty"` // cursorMark and the first key of the next page, in base64 for URLs
}

// cursorMark distinguishes a cursor from a key that a client passes by mistake, and that happens to be valid base64.
const cursorMark = "at."

// parseCursor returns the key at which a page begins, and whether the cursor can be one of a range with this prefix.
func parseCursor(cursor, prefix string) (from string, ok bool) {
	if cursor == "" {
		return "", true
	}
	encoded, marked := strings.CutPrefix(cursor, cursorMark)
	key, err := base64.RawURLEncoding.DecodeString(encoded)
	return string(key), marked && err == nil && strings.HasPrefix(string(key), prefix)
}

func (a *App) getRange(_ *http.Request, query url.Values) (any, error) {
	limit, err := number(query, "limit", defaultRangeEntries, 1, maxRangeEntries)
	if err != nil {
		return nil, err
	}
	prefix := query.Get("prefix")
	from, ok := parseCursor(query.Get("after"), prefix)
	if !ok {
		return nil, badRequest("query.after: want the field next of a response for the same prefix, got %.60q", query.Get("after"))
	}
	answer := rangeJSON{Entries: []entryJSON{}}
	err = a.Read(func(v View) error {
		answer.appliedJSON = appliedOf(v)
		size := 0
		for key, value := range v.Range(prefix, from) {
			size += len(key) + len(value)
			count := uint64(len(answer.Entries))
			if count == limit || count > 0 && size > maxRangeBytes {
				answer.Next = cursorMark + base64.RawURLEncoding.EncodeToString([]byte(key))
				break
			}
			answer.Entries = append(answer.Entries, entryOf(key, value))
		}
		return nil
	})
	return answer, err
}
