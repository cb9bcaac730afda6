package serve

import (
	"crypto/sha256"
	"crypto/sha512"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"testing"
)

// statusOf returns the status and the code with which readRecord answers, or 200.
func statusOf(query, body string, header, trailer http.Header) string {
	r := &http.Request{URL: &url.URL{RawQuery: query}, Header: header, Trailer: trailer, ContentLength: -1}
	_, err := readRecord(r, strings.NewReader(body), 300, 1<<20)
	if p, ok := errors.AsType[*problem](err); ok && !strings.Contains(p.detail, "\n") && len(p.detail) < 2000 {
		return fmt.Sprint(p.status, " ", p.code)
	} else if err != nil {
		return err.Error()
	}
	return "200"
}

func sum256(body string) string {
	sum := sha256.Sum256([]byte(body))
	return "sha-256=:" + base64.StdEncoding.EncodeToString(sum[:]) + ":"
}

func TestBodyThatIsNotTheFileIsRefused(t *testing.T) {
	const form = "--------------------------4f1c\r\nContent-Disposition: form-data; name=\"file\"; filename=\"report.pdf\"\r\n\r\n"
	const slip, isForm = "400 invalid_request", "415 invalid_request"
	for body, want := range map[string]string{
		"report.pdf": slip, "report.pdf\r\n": slip, "@report.pdf": slip, `"report.pdf"`: slip, "file=@report.pdf": slip,
		"./out/report.pdf": slip, `C:\My files\report.pdf`: slip, "[object Promise]": slip,
		"System.Byte[]": slip, "System.IO.FileStream": slip, "[B@1b6d3586": slip, "<_io.BufferedReader name='report.pdf'>": slip,
		`{"file":{"name":"report.pdf","size":1,"sha256":"` + someSum + `"}}`: slip,

		form + strings.Repeat("x", 10_000): isForm,
		"--b\r\nContent-Type: application/pdf\r\ncontent-disposition: form-data; name=f\r\n\r\n": isForm,

		strings.Replace(form, "form-data", "attachment", 1): isForm, // curl -F with another Content-Type

		"": "200", "%PDF-1.7": "200", "see report.pdf": "200", "a/b\nc/report.pdf": "200", "my-report.pdf": "200",
		"--- a/file\n+++ b/file\n": "200", `{"file":{"name":"other.pdf"}}`: "200", `{"text":"a"}`: "200",
	} {
		if got := statusOf("name=report.pdf", body, nil, nil); got != want {
			t.Errorf("%.80q: want %s, got %s", body, want, got)
		}
		if got := statusOf("name=report.pdf", body, http.Header{"Content-Digest": {sum256(body)}}, nil); got != "200" {
			t.Errorf("%.80q with its digest: got %s", body, got)
		}
	}
}

func TestUploadThatIsMarkedAsAFormNeedsADigest(t *testing.T) {
	const text = `{"text":"a"}`
	for _, kind := range []string{"application/x-www-form-urlencoded", "Application/X-WWW-Form-Urlencoded; charset=UTF-8"} {
		form, digest := http.Header{"Content-Type": {kind}}, http.Header{"Content-Digest": {sum256(text)}}
		for _, c := range []struct{ name, got, want string }{
			{"an upload", statusOf("name=a", text, form, nil), "415 invalid_request"},
			{"an empty upload", statusOf("name=a", "", form, nil), "415 invalid_request"},
			{"an upload with a digest", statusOf("name=a", text, form, digest), "200"},
			{"JSON", statusOf("", text, form, nil), "200"},
		} {
			if c.got != c.want {
				t.Errorf("%s as %s: want %s, got %s", c.name, kind, c.want, c.got)
			}
		}
	}
}

func TestDigestsAreChecked(t *testing.T) {
	const body, differs, malformed = `{"text":"a"}`, "400 digest_mismatch", "400 invalid_request"
	long := sha512.Sum512([]byte(body))
	right, wrong, right512 := sum256(body), sum256(""), "sha-512=:"+base64.StdEncoding.EncodeToString(long[:])+":"
	for _, c := range []struct {
		field  string
		values []string
		want   string
	}{
		{"Content-Digest", []string{right}, "200"},
		{"Content-Digest", []string{"crc32c=:AAAAAA==:, " + right512 + ";note=1"}, "200"},
		{"Content-Digest", []string{fmt.Sprintf("SHA-256=%x", sha256.Sum256([]byte(body)))}, "200"},
		{"Content-Digest", []string{wrong}, differs},
		{"Content-Digest", []string{right512, wrong}, differs},
		{"Content-Digest", []string{right + ", " + wrong}, differs},
		{"Repr-Digest", []string{wrong}, differs},
		{"Digest", []string{strings.ReplaceAll(wrong, ":", "")}, differs},
		{"Content-Digest", []string{"sha-256=::"}, malformed}, // the command that should hash the file has failed
		{"Content-Digest", []string{""}, malformed},
		{"Repr-Digest", []string{strings.Replace(wrong, "-", "", 1)}, malformed},
		{"Digest", []string{strings.Replace(wrong, "-", "", 1)}, malformed},
		{"Content-Md5", []string{"OTAwMTUwOTgzY2QyNGZiMGQ2OTYzZjdkMjhlMTdmNzI="}, malformed},
		{"Content-Digest", []string{"crc32c=:AAAAAA==:"}, malformed},
	} {
		for _, query := range []string{"", "name=a.json"} {
			fields := http.Header{c.field: c.values}
			if header, trailer := statusOf(query, body, fields, nil), statusOf(query, body, nil, fields); header != c.want || trailer != c.want {
				t.Errorf("%q with %v: want %s, got %s, and %s for a trailer", query, fields, c.want, header, trailer)
			}
		}
	}
}

func TestRequestThatContradictsItselfIsRefused(t *testing.T) {
	const slip = "400 invalid_request"
	for _, c := range []struct{ field, value, want string }{
		{"Content-Md5", "kAFQmDzST7DWlj99KOF/cg==", "200"},
		{"Content-Md5", "1B2M2Y8AsgTpgAmY7PhCfg==", "400 digest_mismatch"},
		{"Content-Range", "bytes 0-2/3", "200"},
		{"Content-Range", "bytes 0-2/9", slip},
		{"Content-Range", "bytes 6-8/9", slip},
	} {
		if got := statusOf("name=a", "abc", http.Header{c.field: {c.value}}, nil); got != c.want {
			t.Errorf("%s: %s: want %s, got %s", c.field, c.value, c.want, got)
		}
	}
	for size, want := range []string{"200", slip} {
		body := fmt.Sprintf(`{"file":{"name":"a","size":%d,"sha256":"%x"}}`, size, sha256.Sum256(nil))
		if got := statusOf("", body, nil, nil); got != want {
			t.Errorf("%s: want %s, got %s", body, want, got)
		}
	}
}

func TestRefusedBodyLeavesTheRequestKeyFree(t *testing.T) {
	w := newWorld(t, nil)
	post := func(body, digest string) answer {
		return w.call(http.MethodPost, "/v1/records?name=a.pdf", body, "Idempotency-Key", "k", "Content-Digest", digest)
	}
	w.wantProblem(post("a.pdf", ""), http.StatusBadRequest, "invalid_request")
	w.wantProblem(post("", sum256("abc")), http.StatusBadRequest, "digest_mismatch")
	w.valid(post("", ""))
	w.wantRecords(1)
}

func TestEmptyFileSupersedesADocumentOnlyIfTheRequestSaysSo(t *testing.T) {
	w := newWorld(t, nil)
	post := func(key, query, body string) answer {
		return w.call(http.MethodPost, "/v1/records"+query, body, "Idempotency-Key", key)
	}
	const upload = "?name=a&subject=report"
	described := fmt.Sprintf(`{"file":{"name":"a","size":0,"sha256":"%x"},"subject":"report"}`, sha256.Sum256(nil))
	const blank = `{"text":" \n","subject":"report"}`
	w.valid(post("first", upload, ""))
	w.valid(post("second", upload, "figures"))
	w.valid(post("first", upload, ""))
	for _, a := range []answer{post("k", upload, ""), post("k", upload, "\n"), post("k", "", described), post("k", "", blank), post("k", upload+"&allow_empty=false", "")} {
		w.wantProblem(a, http.StatusBadRequest, "invalid_request")
	}
	w.wantRecords(2)
	w.valid(post("k", "?allow_empty=true", described))
	w.valid(post("blank", "", blank))
	w.valid(post("after", upload, ""))
	w.wantRecords(5)
}

func FuzzDigest(f *testing.F) {
	f.Add(sum256("abc"), "abc")
	f.Add("md5=:kAFQmDzST7DWlj99KOF/cg==:;a, x", "abc")
	f.Fuzz(func(t *testing.T, field, body string) {
		header := http.Header{"Content-Digest": {field}}
		switch got := statusOf("name=a", body, header, nil); {
		case got == "200" && statusOf("name=a", body+"x", header, nil) == "200":
			t.Fatal("one digest passes with two bodies")
		case got != "200" && !strings.HasPrefix(got, "4"):
			t.Fatal(got)
		}
	})
}
