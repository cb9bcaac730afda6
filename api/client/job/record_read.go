package job

import (
	"context"
	"errors"
	"io"
	"path/filepath"

	"golang.org/x/text/unicode/norm"

	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/internal/records/walk"
)

// item is the record of one text or file.
type item struct {
	path    string // or ""
	subject string // or ""
	data    string // of its transaction
	short   []byte // the content of a file of at most shortBytes, or else nil
}

// read returns the record of the text, the file or the stream.
func (r *recording) read(ctx context.Context) (_ *item, err error) {
	about := record.Record{Text: r.Text}
	var start contentStart
	if r.Stream != nil {
		about.File, err = r.readFile(r.Path, func(read func(io.Reader) error) error { return walk.Read(ctx, r.Stream, start.keep(read)) })
	} else if r.Path != "" {
		about.File, err = r.readFile(r.Path, func(read func(io.Reader) error) error { return walk.ReadFile(ctx, r.Path, start.keep(read)) })
	}
	if err == nil && r.Subject != "" {
		about.Subject, err = r.resolveOwnSubject(ctx)
	}
	if err != nil {
		return nil, err
	}
	data, err := about.Encode()
	one := &item{path: r.Path, subject: about.Subject, data: data}
	if about.File != nil && about.File.Size <= shortBytes {
		one.short = start
	}
	return one, withCode(CodeOptions, err)
}

// readFile returns the record of a file. open is a function of package walk that passes on its content.
func (r *recording) readFile(path string, open func(read func(io.Reader) error) error) (*record.File, error) {
	name, describe := norm.NFC.String(filepath.Base(path)), record.HashFile
	if r.Embed {
		describe = record.EmbedFile
	}
	var file record.File
	err := open(func(content io.Reader) (err error) {
		file, err = describe(name, content)
		return err
	})
	switch {
	case errors.Is(err, record.ErrTooLarge):
		return nil, errorf(CodeCannotEmbed, "%s is %w", name, err)
	case errors.Is(err, walk.ErrChanged):
		return nil, withCode(CodeChanged, err)
	}
	return &file, withCode(CodeUnreadable, err)
}
