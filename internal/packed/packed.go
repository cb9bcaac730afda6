// Package packed recognises compressed logs, and reads those of gzip.
package packed

import (
	"bytes"
	"compress/flate"
	"compress/gzip"
	"errors"
	"io"
)

// GzipMark begins a file of gzip.
const GzipMark = "\x1f\x8b"

// MarkBytes is how many of its first bytes show the format of a file.
const MarkBytes = 10

// ErrDamaged means that a file of gzip has not all its content, or not the checksum of that.
var ErrDamaged = errors.New("the gzip file is cut off or damaged: if a program still compresses it, try again")

// Format returns the name of the compression with which a file begins, or "".
func Format(start []byte) string {
	for mark, name := range map[string]string{GzipMark: "gzip", "\xfd7zXZ\x00": "xz", "\x28\xb5\x2f\xfd": "zstd", "\x04\x22\x4d\x18": "lz4", "PK\x03\x04": "zip"} {
		if bytes.HasPrefix(start, []byte(mark)) {
			return name
		}
	}
	if len(start) >= MarkBytes && string(start[:3]) == "BZh" && string(start[4:10]) == "1AY&SY" {
		return "bzip2"
	}
	return ""
}

// Gunzip returns the content of a file of gzip. It ends with io.EOF only if the checksum is right.
func Gunzip(file io.Reader) io.Reader {
	z, err := gzip.NewReader(file)
	return &reader{z, err}
}

type reader struct {
	from *gzip.Reader
	err  error
}

func (r *reader) Read(p []byte) (n int, _ error) {
	if r.err == nil {
		n, r.err = r.from.Read(p)
	}
	if errors.Is(r.err, io.ErrUnexpectedEOF) || errors.Is(r.err, gzip.ErrChecksum) || errors.Is(r.err, gzip.ErrHeader) || errors.As(r.err, new(flate.CorruptInputError)) {
		r.err = ErrDamaged
	}
	return n, r.err
}
