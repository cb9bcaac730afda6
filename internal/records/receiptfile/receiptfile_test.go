package receiptfile

import (
	"bytes"
	"errors"
	"io"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/lp2pnode/lp2pnode/internal/records/prooffile"
)

var samples = map[string]Kind{
	`{"format":"lp2p-archive/1"}`: Archive, "\uFEFF" + `{"format":"lp2p-log/1"}` + strings.Repeat("\n{}", 9000): Log,
	`{"index":0}`: Item, `{"header":{}}`: Single, "": Single, "\x30\x82\x01\x00\x06\x09": TimeStamp,
}

func TestKindIsFoundAndTheBodyIsWhole(t *testing.T) {
	for text, want := range samples {
		files := map[bool]string{false: text}
		if text != "" {
			files[true] = "<!--" + string(prooffile.Encode(prooffile.Parts{Receipt: []byte(text)}, []byte("{}")))
		}
		for inHTML, file := range files {
			f, err := Read(iotest.OneByteReader(strings.NewReader(file)))
			if err != nil {
				t.Fatalf("%.40q: %v", file, err)
			}
			if body, _ := io.ReadAll(f.Body); f.Kind != want || f.InHTML != inHTML || string(body) != text {
				t.Errorf("%.40q: got kind %d, in HTML %t, and %d of %d bytes", text, f.Kind, f.InHTML, len(body), len(text))
			}
		}
	}
}

func TestKnownFormatsAreNamed(t *testing.T) {
	for text, want := range map[string]string{"%PDF-1.7": "PDF", "\x1f\x8b\x08": "gzip"} {
		_, err := Read(strings.NewReader(text))
		if found, ok := errors.AsType[*UnsupportedError](err); !ok || found.Format != want {
			t.Errorf("%s: got %v", want, err)
		}
	}
}

func FuzzRead(f *testing.F) {
	for text := range samples {
		f.Add([]byte(text[:min(len(text), 100)]))
	}
	f.Fuzz(func(t *testing.T, raw []byte) {
		if found, err := Read(bytes.NewReader(raw)); err == nil && !found.InHTML {
			if body, _ := io.ReadAll(found.Body); !bytes.Equal(body, raw) {
				t.Errorf("%q became %q", raw, body)
			}
		}
	})
}

func TestTheDoubtsOfEachReceiptFileBelongToItsSeries(t *testing.T) {
	for path, want := range map[string]bool{
		"r/.app.jsonl.doubts": true, "r/.app.jsonl.doubts.partial": true, "r/.app-2026-03-01T000004Z.jsonl.doubts": true,
		"r/app.jsonl.doubts": false, "r/.app.jsonl": false, "r/.mail.jsonl.doubts": false, "s/.app.jsonl.doubts": false,
		"r/.app.jsonl.links.doubts": false,
	} {
		if got := IsOfSeries(path, "r/app.jsonl"); got != want {
			t.Errorf("%s: want %v, got %v", path, want, got)
		}
	}
}
