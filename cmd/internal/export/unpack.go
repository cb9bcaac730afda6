package export

import (
	"bufio"
	"errors"
	"io"

	"github.com/klauspost/compress/zstd"

	"github.com/lp2pnode/lp2pnode/internal/records/packed"
)

// Unpack returns the text of an exported file, which may be compressed with Zstandard, gzip, xz or bzip2. The first
// bytes of the file decide that, so it needs no name. For another known compression, the reader fails with an error that
// names it. Unpack itself reads nothing, and the reader needs no Close.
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
	format := packed.Format(start)
	var frame zstd.Header
	if frame.Decode(start) == nil && frame.Skippable { // Format knows only one of the sixteen marks of such a frame.
		format = "zstd"
	}
	if format != "" {
		return packed.Unpack(format, file), nil
	}
	return file, nil
}
