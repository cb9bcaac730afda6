package export

import (
	"bufio"
	"errors"
	"fmt"
	"io"

	"github.com/klauspost/compress/zstd"

	"github.com/lp2pnode/lp2pnode/internal/records/packed"
)

// These limit the decoder of Zstandard, because a hostile file may ask for much memory.
const (
	maxWindow = 32 << 20
	maxMemory = 128 << 20
)

// Unpack returns the text of an exported file, which may be compressed with Zstandard or gzip. The first bytes of the
// file decide that, so it needs no name. For another known compression, the reader fails with an error that names it.
// Unpack itself reads nothing, and the reader needs no Close.
func Unpack(file io.Reader) io.Reader { return &unpacker{file: bufio.NewReader(file)} }

type unpacker struct {
	file *bufio.Reader
	text io.Reader // nil before the first Read
}

func (u *unpacker) Read(p []byte) (n int, err error) {
	if u.text == nil {
		if u.text, err = openText(u.file); err != nil {
			return 0, err
		}
	}
	return u.text.Read(p)
}

func openText(file *bufio.Reader) (io.Reader, error) {
	start, err := file.Peek(packed.MarkBytes)
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, err
	}
	var frame zstd.Header
	switch format := packed.Format(start); {
	case format == "zstd", frame.Decode(start) == nil && frame.Skippable:
		// With a concurrency of 1, the decoder starts no goroutine.
		z, err := zstd.NewReader(file, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(maxWindow), zstd.WithDecoderMaxMemory(maxMemory))
		if err != nil {
			return nil, err
		}
		return zstdText{z}, nil
	case format == "gzip":
		return packed.Unpack(format, file), nil
	case format != "":
		return nil, fmt.Errorf("the file is compressed with %s, but only Zstandard and gzip can be read: unpack it first", format)
	}
	return file, nil
}

// zstdText explains the errors of a decoder.
type zstdText struct{ decoder *zstd.Decoder }

func (z zstdText) Read(p []byte) (int, error) {
	n, err := z.decoder.Read(p)
	switch {
	case err == nil, errors.Is(err, io.EOF):
		return n, err
	case errors.Is(err, zstd.ErrWindowSizeExceeded), errors.Is(err, zstd.ErrDecoderSizeExceeded):
		return n, fmt.Errorf("the zstd file needs a window of more than %d MiB: unpack it first", maxWindow>>20)
	}
	return n, fmt.Errorf("the zstd file is cut off or damaged (%w): copy or export it again", err)
}
