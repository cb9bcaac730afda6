package serve

import (
	"cmp"
	"crypto/sha256"
	"encoding/json/v2"
	"errors"
	"fmt"
	"io"
	"mime"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/canonical"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/internal/input"
	"github.com/lp2pnode/lp2pnode/internal/records/emptyinput"
)

const (
	maxKeyBytes  = 255
	maxNameBytes = 1024 // 255 characters of any script

	wantForms = `send {"text":"…"} or {"file":{"name":"…","size":…,"sha256":"…"}}, or a file's bytes with ?name=NAME`
)

func invalid(format string, args ...any) *problem {
	return newProblem(http.StatusBadRequest, "invalid_request", format, args...)
}

// requestKey returns the hash of a request's Idempotency-Key. Quotes around the key are no part of it.
func requestKey(h http.Header) (chain.Hash, error) {
	values := h.Values("Idempotency-Key")
	if len(values) != 1 {
		return chain.Hash{}, invalid("want one header Idempotency-Key, got %d: send a name of the event, or a new UUID, and the same when you repeat the request", len(values))
	}
	key := values[0]
	if len(key) >= 2 && key[0] == '"' && key[len(key)-1] == '"' {
		key = key[1 : len(key)-1]
	}
	if key == "" || len(key) > maxKeyBytes {
		return chain.Hash{}, invalid("Idempotency-Key: want 1 to %d bytes, got %d", maxKeyBytes, len(key))
	}
	return sha256.Sum256([]byte(key)), nil
}

// recordOrder is what a request asks for.
type recordOrder struct {
	record.Record
	emptiness string // how its file or text is empty, or "" if that has content or the request allows it
}

// readRecord returns the record that a request asks for. With a name in its query, the body is a
// file. Otherwise it is JSON. Errors are of type *problem.
func readRecord(r *http.Request, body io.Reader, maxData, maxFile int64) (wanted recordOrder, err error) {
	query, err := readQuery(r.URL.RawQuery)
	if err != nil {
		return wanted, err
	}
	kind, _, _ := mime.ParseMediaType(r.Header.Get("Content-Type"))
	if coding := r.Header.Get("Content-Encoding"); coding != "" && coding != "identity" || kind == "multipart/form-data" {
		return wanted, newProblem(http.StatusUnsupportedMediaType, "invalid_request", "the body is a form or is compressed: %s", wantForms)
	}
	if err := checkWhole(r.Header); err != nil {
		return wanted, err
	}
	checked, err := newDigestReader(r, body)
	if err != nil {
		return wanted, err
	}
	var start startWriter
	subject := query["subject"]
	if name := query["name"]; name != nil {
		wanted.File, err = hashBody(*name, kind, checked, &start, r.ContentLength, maxFile)
	} else if subject != nil {
		err = invalid(`query.subject goes with query.name; in JSON, use the field "subject"`)
	} else {
		wanted.Record, subject, err = readJSON(checked, 6*maxData+4096) // an escape has 6 bytes
	}
	if err != nil || subject == nil {
		return wanted, err
	}
	if wanted.Subject, err = record.CleanSubject(*subject); err != nil {
		return wanted, invalid("subject: %v", err)
	}
	hasWholeFile := wanted.File != nil && wanted.File.Size == uint64(len(start)) // JSON has that only for the size 0
	switch {
	case query["allow_empty"] != nil:
	case hasWholeFile:
		wanted.emptiness = emptyinput.Describe(start)
	case wanted.Text != "":
		wanted.emptiness = emptyinput.Describe([]byte(wanted.Text))
	}
	return wanted, nil
}

// readQuery returns the parameters that a query has.
func readQuery(raw string) (map[string]*string, error) {
	values, err := url.ParseQuery(raw)
	if err != nil {
		return nil, invalid("the query is malformed: write %% as %%25, and ; as %%3B")
	}
	query := map[string]*string{}
	for name, given := range values {
		if !slices.Contains([]string{"name", "subject", "allow_empty"}, name) || len(given) != 1 {
			return nil, invalid("query: want name, subject and allow_empty, each at most once, got %.40q", name)
		}
		if name == "allow_empty" && given[0] != "true" {
			return nil, invalid("query.allow_empty: want true, got %.40q: otherwise leave it out", given[0])
		}
		query[name] = &given[0]
	}
	return query, nil
}

// hashBody returns the record of a file, and fills start. kind is its media type, and length its announced size, or -1.
func hashBody(name, kind string, body *digestReader, start *startWriter, length, limit int64) (*record.File, error) {
	if err := checkName(name); err != nil {
		return nil, err
	}
	tooLarge := newProblem(http.StatusRequestEntityTooLarge, "too_large", "the file has more than %d bytes (the server's --max-mib): send its name, size and SHA-256 as JSON", limit)
	if length > limit {
		return nil, tooLarge
	}
	file, err := record.HashFile(name, io.TeeReader(io.LimitReader(body, limit+1), start))
	if err != nil {
		return nil, cutOff(err)
	}
	if file.Size > uint64(limit) {
		return nil, tooLarge
	}
	confirmed, err := body.check()
	if err == nil && !confirmed {
		err = checkSlips(name, kind, *start)
	}
	return &file, err
}

func cutOff(err error) *problem {
	return newProblem(http.StatusRequestTimeout, "incomplete", "cannot read the body to its end: %v; repeat the request", err)
}

func checkName(name string) error {
	if name == "" || len(name) > maxNameBytes || !utf8.ValidString(name) || strings.Contains(name, "/") || strings.ContainsFunc(name, unicode.IsControl) {
		return invalid("name: want the name of a file in UTF-8, without directories and of at most %d bytes, got %.60q", maxNameBytes, name)
	}
	return nil
}

// jsonRequest is the body of a request. A field that is nil is absent.
type jsonRequest struct {
	Text    *string   `json:"text"`
	File    *jsonFile `json:"file"`
	Subject *string   `json:"subject"`
}

type jsonFile struct {
	Name   string  `json:"name"`
	Size   *uint64 `json:"size"`
	SHA256 string  `json:"sha256"`
}

// readJSON returns the record of a body without its subject, and the subject or nil.
func readJSON(body *digestReader, limit int64) (wanted record.Record, subject *string, err error) {
	raw, err := input.ReadAll(body, limit)
	switch {
	case errors.Is(err, input.ErrTooLarge):
		return wanted, nil, newProblem(http.StatusRequestEntityTooLarge, "too_large", "the JSON has more than %d bytes: send a large text as a file's bytes, with ?name=NAME", limit)
	case err != nil:
		return wanted, nil, cutOff(err)
	}
	if _, err := body.check(); err != nil {
		return wanted, nil, err
	}
	var in jsonRequest
	if err := json.Unmarshal(raw, &in, json.RejectUnknownMembers(true)); err != nil {
		return wanted, nil, invalid("%s: %s", whatIsWrong(err), wantForms)
	}
	switch {
	case (in.Text == nil) == (in.File == nil):
		err = invalid("want either text or file: %s", wantForms)
	case in.File != nil:
		wanted.File, err = in.File.check()
	case *in.Text == "":
		err = invalid("text is empty")
	default:
		wanted.Text = *in.Text
	}
	return wanted, in.Subject, err
}

// whatIsWrong words an error of the JSON decoder without the names of Go types.
func whatIsWrong(err error) string {
	e, ok := errors.AsType[*json.SemanticError](err)
	if !ok {
		return "the body is no JSON in UTF-8, or has a field twice"
	}
	where := cmp.Or(strings.ReplaceAll(strings.TrimPrefix(string(e.JSONPointer), "/"), "/", "."), "the body")
	where = strings.ToValidUTF8(where[:min(len(where), 60)], "")
	if errors.Is(err, json.ErrUnknownName) {
		return fmt.Sprintf("the field %q is unknown", where)
	}
	return where + " has a value of the wrong kind"
}

func (f *jsonFile) check() (*record.File, error) {
	if err := checkName(f.Name); err != nil {
		return nil, err
	}
	if f.Size == nil || *f.Size > canonical.MaxInteger {
		return nil, invalid("file.size: want the number of the file's bytes, which verifiers compare too")
	}
	sum, err := chain.ParseHash(f.SHA256) // what programs send, and much cheaper
	if err != nil {
		sum, err = input.Hash(f.SHA256)
	}
	if err != nil {
		return nil, invalid("file.sha256: %v", err)
	}
	if *f.Size > 0 && sum == sha256.Sum256(nil) {
		return nil, invalid("file.sha256 is the hash of an empty file, but file.size is %d: check that your program hashes the file from its start", *f.Size)
	}
	return &record.File{Name: f.Name, Size: *f.Size, SHA256: sum}, nil
}

// encode returns the data of a record, if the chain takes its size.
func encode(wanted record.Record, maxData int64) (string, error) {
	data, err := wanted.Encode()
	if err != nil {
		return "", invalid("%v", err)
	}
	if int64(len(data)) > maxData {
		return "", newProblem(http.StatusRequestEntityTooLarge, "too_large", "the record has %d bytes, and the chain takes %d: send a large text as a file's bytes, with ?name=NAME", len(data), maxData)
	}
	return data, nil
}
