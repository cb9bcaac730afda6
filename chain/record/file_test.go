package record_test

import (
	"bytes"
	"errors"
	"io"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/lp2pnode/lp2pnode/chain/record"
)

func TestFilesKeepTheirReleasedBytes(t *testing.T) {
	const hi = `{"name":"a","sha256":"98ea6e4f216f2fb4b69fff9b3a44842c38686ca685f3f55dc48c5d3fb1107be4","size":3`
	for want, file := range map[string]record.File{
		hi + `}`:               must(record.HashFile("a", strings.NewReader("hi\n"))),
		hi + `,"text":"hi\n"}`: must(record.EmbedFile("a", strings.NewReader("hi\n"))),
		`{"base64":"/wA=","name":"a","sha256":"ea5dbf9596d187e9500f23e9a680109475341cf4e81f7e043f7d97152c10772f","size":2}`: must(record.EmbedFile("a", strings.NewReader("\xff\x00"))),
	} {
		if got, err := file.Encode(); err != nil || got != want || must(record.ParseFile(got)) != file {
			t.Errorf("want %s, got %s, %v", want, got, err)
		}
	}
}

func TestFilesThatCannotBeRecordedAreErrors(t *testing.T) {
	if _, err := record.EmbedFile("a", bytes.NewReader(make([]byte, record.MaxEmbedBytes+1))); !errors.Is(err, record.ErrTooLarge) {
		t.Errorf("a large file: %v", err)
	}
	if _, err := record.HashFile("a", iotest.ErrReader(io.ErrClosedPipe)); !errors.Is(err, io.ErrClosedPipe) {
		t.Errorf("an unreadable file: %v", err)
	}
	if _, err := (record.File{Name: "caf\xe9"}).Encode(); err == nil || !strings.Contains(err.Error(), "rename") {
		t.Errorf("a name in Latin-1: %v", err)
	}
}

func TestOtherTextsAreNoFiles(t *testing.T) {
	for _, data := range []string{"", "null", "{}", `{"name":"a","size":0}`, records[0] + "x", `{"more":1,` + records[0][1:], records[2]} {
		if file, err := record.ParseFile(data); err == nil {
			t.Errorf("%q: got %+v", data, file)
		}
	}
}

func FuzzParseFile(f *testing.F) {
	for _, data := range records {
		f.Add(data)
	}
	f.Fuzz(func(t *testing.T, data string) {
		if file, err := record.ParseFile(data); err == nil && must(record.ParseFile(must(file.Encode()))) != file {
			t.Errorf("%q changes when it is encoded", data)
		}
	})
}
