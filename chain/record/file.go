package record

import (
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"unicode/utf8"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/canonical"
)

// File is the record of a file. Text or Base64 is the content, if it is recorded too.
type File struct {
	Base64 string     `json:"base64,omitzero"` // standard, padded
	Name   string     `json:"name"`            // without directories
	SHA256 chain.Hash `json:"sha256"`          // of the content
	Size   uint64     `json:"size"`            // of the content, in bytes
	Text   string     `json:"text,omitzero"`
}

// MaxEmbedBytes limits a file that is recorded with its content. No chain takes more.
const MaxEmbedBytes = 8 << 20

// ErrTooLarge means that a file has more than MaxEmbedBytes.
var ErrTooLarge = errors.New("too large to record with its content")

// HashFile reads content to its end, and returns the record of a file with that name.
func HashFile(name string, content io.Reader) (File, error) {
	sum := sha256.New()
	size, err := io.Copy(sum, content)
	if err != nil {
		return File{}, err
	}
	return File{Name: name, SHA256: chain.Hash(sum.Sum(nil)), Size: uint64(size)}, nil
}

// EmbedFile is like HashFile, but the record has the content too. If that has more than
// MaxEmbedBytes, the error matches ErrTooLarge.
func EmbedFile(name string, content io.Reader) (File, error) {
	raw, err := io.ReadAll(io.LimitReader(content, MaxEmbedBytes+1))
	if err != nil {
		return File{}, err
	}
	if len(raw) > MaxEmbedBytes {
		return File{}, fmt.Errorf("%w: it has more than %d bytes", ErrTooLarge, MaxEmbedBytes)
	}
	f := File{Name: name, SHA256: sha256.Sum256(raw), Size: uint64(len(raw))}
	if utf8.Valid(raw) {
		f.Text = string(raw)
	} else {
		f.Base64 = base64.StdEncoding.EncodeToString(raw)
	}
	return f, nil
}

// Encode returns the record as the data of a transaction, which is canonical JSON. The name
// must be UTF-8.
func (f File) Encode() (string, error) {
	if !utf8.ValidString(f.Name) {
		return "", fmt.Errorf("the name %q is not UTF-8: rename the file", f.Name)
	}
	data, err := canonical.Marshal(f)
	return string(data), err
}

// ParseFile reads the data of a transaction as the record of a file. White space, escapes and
// the order of fields are free. An error means that the data is some other text.
func ParseFile(data string) (File, error) {
	var f File
	if _, err := canonical.FromJSON([]byte(data), &f); err != nil {
		return File{}, fmt.Errorf("not the record of a file: %w", err)
	}
	return f, nil
}
