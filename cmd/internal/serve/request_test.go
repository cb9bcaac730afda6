package serve

import (
	"errors"
	"io"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"testing/iotest"
	"unicode/utf8"

	"github.com/lp2pnode/lp2pnode/chain/record"
)

// dataOf returns the data that a request would record, on a chain that takes 300 bytes.
func dataOf(query, mediaType string, body io.Reader) (record.Record, string, error) {
	r := &http.Request{URL: &url.URL{RawQuery: query}, Header: http.Header{"Content-Type": {mediaType}}, ContentLength: -1}
	order, err := readRecord(r, body, 300, 100)
	wanted := order.Record
	if err != nil {
		return wanted, "", err
	}
	data, err := encode(wanted, 300)
	return wanted, data, err
}

var someSum = strings.Repeat("ab", 32)

var wrongRequests = []struct {
	query, body string
	status      int
	says        string
}{
	{"", "", 400, "no JSON"},
	{"", "%PDF-1.7", 400, "?name=NAME"},
	{"", "null", 400, "either text or file"},
	{"", `[]`, 400, "the body has a value"},
	{"", `{"text":""}`, 400, "text is empty"},
	{"", `{"text":7}`, 400, "text has a value of the wrong kind"},
	{"", `{"text":"a","text":"b"}`, 400, "twice"},
	{"", `{"text":"a"}{"text":"b"}`, 400, "no JSON"},
	{"", `{"text":"\ud800"}`, 400, "UTF-8"},
	{"", "{\"text\":\"\xe9\"}", 400, "no JSON"},
	{"", `{"text":"a","to":"b"}`, 400, `"to" is unknown`},
	{"", `{"text":"a","subject":""}`, 400, "subject"},
	{"", `{"text":"a","file":{}}`, 400, "either text or file"},
	{"", `{"file":{"name":"a","sha256":"` + someSum + `"}}`, 400, "file.size"},
	{"", `{"file":{"name":"a","size":-1,"sha256":"` + someSum + `"}}`, 400, "file.size"},
	{"", `{"file":{"name":"a","size":9007199254740992,"sha256":"` + someSum + `"}}`, 400, "file.size"},
	{"", `{"file":{"name":"a","size":1,"sha256":"abc"}}`, 400, "file.sha256"},
	{"", `{"text":"` + strings.Repeat("a", 301) + `"}`, 413, "the chain takes 300"},
	{"", strings.Repeat(" ", 6000), 413, "the JSON has more"},
	{"name=a", strings.Repeat("a", 101), 413, "--max-mib"},
	{"name=", "a", 400, "name"},
	{"name=a/b", "a", 400, "without directories"},
	{"name=%ff", "a", 400, "UTF-8"},
	{"name=100%", "a", 400, "%25"},
	{"name=a&name=b", "a", 400, "at most once"},
	{"nam=a", "a", 400, `"nam"`},
	{"subject=a", `{"text":"a"}`, 400, "query.subject"},
}

func TestWrongRequestIsExplained(t *testing.T) {
	check := func(what string, err error, status int, says string) {
		if p, ok := errors.AsType[*problem](err); !ok || p.status != status || !strings.Contains(p.detail, says) {
			t.Errorf("%.80q: want status %d and %q, got %#v", what, status, says, err)
		}
	}
	for _, c := range wrongRequests {
		_, _, err := dataOf(c.query, "", strings.NewReader(c.body))
		check(c.query+" "+c.body, err, c.status, c.says)
	}
	for _, query := range []string{"", "name=a"} {
		_, _, err := dataOf(query, "", io.MultiReader(strings.NewReader(`{"text":"a"}`), iotest.ErrReader(io.ErrUnexpectedEOF)))
		check("a body that is cut off", err, 408, "to its end")
	}
	_, _, err := dataOf("name=a", "multipart/form-data; boundary=x", strings.NewReader("a"))
	check("a form", err, 415, "a form")
	for _, keys := range [][]string{nil, {""}, {`""`}, {"a", "b"}, {strings.Repeat("a", 256)}} {
		_, err := requestKey(http.Header{"Idempotency-Key": keys})
		check(strings.Join(keys, ","), err, 400, "Idempotency-Key")
	}
}

func FuzzRequest(f *testing.F) {
	for _, c := range wrongRequests {
		f.Add(c.query, c.body)
	}
	f.Add("", `{"text":"a","subject":"b"}`)
	f.Add("", `{"file":{"name":"a","size":1,"sha256":"`+someSum+`"}}`)
	f.Add("name=a&subject=b", "bytes")
	f.Fuzz(func(t *testing.T, query, body string) {
		wanted, data, err := dataOf(query, "", strings.NewReader(body))
		if err != nil {
			if p, ok := errors.AsType[*problem](err); !ok || p.status/100 != 4 || len(p.detail) > 2000 || strings.Contains(p.detail, "\n") {
				t.Fatalf("want a problem in one line, got %#v", err)
			}
			return
		}
		if len(data) > 300 || !utf8.ValidString(data) {
			t.Fatalf("the chain does not take %q", data)
		}
		if wanted.File == nil && wanted.Subject == "" { // a text may have any form
			return
		}
		if got := record.Parse(data); got.Subject != wanted.Subject || got.Text != wanted.Text || got.Withdrawn || wanted.File != nil && *got.File != *wanted.File {
			t.Fatalf("want %+v, got %+v", wanted, got)
		}
	})
}
