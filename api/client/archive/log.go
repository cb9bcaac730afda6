package archive

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
)

// RecordLines appends the lines of a stream to a receipt file, and records a batch about once a
// block. While the node is away, the lines wait in the file. If the file exists, RecordLines
// continues its log, and gets the receipts that are missing.
//
// It returns when the stream has ended and each line has its receipt. After the end of the stream it
// tries a node that is away for 30 seconds. If ctx ends first, one Read of lines may outlast the call.
// If the key is revoked, it returns at once, with an error that matches client.ErrRevoked.
// If the receipt file is on the disk, RecordLines returns a Result also with an error.
func RecordLines(ctx context.Context, s Sender, lines io.Reader, receiptFile string, o Options) (*Result, error) {
	if f, ok := lines.(*os.File); ok {
		from, fromErr := f.Stat()
		if to, err := os.Stat(receiptFile); fromErr == nil && err == nil && os.SameFile(from, to) {
			return nil, existsf(receiptFile, "is the input too: choose another name")
		}
	}
	return recordLog(ctx, s, lines, receiptFile, o.withDefaults(), nil)
}

// RecordLog is like RecordLines for a log in a file. That must begin with the lines that the receipt
// file has, and RecordLog adds the others. So you can repeat the call. A last line without a line
// end is left out, because its program may still be writing it.
func RecordLog(ctx context.Context, s Sender, logFile, receiptFile string, o Options) (*Result, error) {
	o = o.withDefaults()
	log, err := os.Open(logFile)
	if err != nil {
		return nil, err
	}
	defer log.Close()
	whole, size, err := wholeLines(log)
	if err != nil {
		return nil, err
	}
	if whole < size {
		o.LeftOut(logFile, errors.New("its last line, which has no line end yet"))
	}
	number := 0
	return recordLog(ctx, s, io.NewSectionReader(log, 0, whole), receiptFile, o, func(recorded *record.Leaf, lines *record.LineReader) error {
		number++
		l, err := lines.Next()
		if errors.Is(err, io.EOF) || err == nil && !recorded.IsErased() && (l.SHA256 != recorded.SHA256 || !bytes.Equal(l.Line, recorded.Line)) {
			return existsf(receiptFile, "%s does not have its line %d: for a new log, choose another name", logFile, number)
		}
		return err
	})
}

// recordLog calls skip, unless that is nil, for each line that the receipt file has already.
func recordLog(ctx context.Context, s Sender, from io.Reader, path string, o Options, skip func(*record.Leaf, *record.LineReader) error) (*Result, error) {
	rules, err := askForRules(ctx, s)
	if err != nil && (ctx.Err() != nil || !client.MayPass(err)) {
		return nil, err
	}
	var f *file
	lines := record.NewLineReader(readerFunc(func(p []byte) (int, error) {
		if f != nil { // the read may block, and a killed process must lose no line that it has taken
			if err := f.flush(); err != nil {
				return 0, err
			}
		}
		return from.Read(p)
	}))
	var visit func(*record.Leaf) error
	if skip != nil {
		visit = func(l *record.Leaf) error { return skip(l, lines) }
	}
	if f, err = openLog(ctx, path, s.Address(), rules, visit); err != nil {
		return nil, err
	}
	ended := make(chan error, 1)
	go func() { ended <- copyLines(f, lines) }()
	err = (&batcher{sender: s, file: f, Options: o, rules: rules, input: ended}).run(ctx)
	err = cmp.Or(err, f.close())
	return f.result(), err
}

// openLog continues or creates a receipt file. The rules are nil if the node is away.
func openLog(ctx context.Context, path string, from chain.Address, rules *chain.Rules, visit func(*record.Leaf) error) (*file, error) {
	f, err := openFile(ctx, path, record.Log, from, visit)
	if errors.Is(err, fs.ErrNotExist) {
		return createFile(path, record.Log, from, func(*file) error { return nil })
	}
	if err == nil && rules != nil {
		if err := f.checkChain(rules); err != nil {
			return nil, errors.Join(err, f.close())
		}
	}
	return f, err
}

func copyLines(to *file, lines *record.LineReader) error {
	for {
		l, err := lines.Next()
		if errors.Is(err, io.EOF) {
			return nil
		} else if err == nil {
			err = to.add(l)
		}
		if err != nil {
			return fmt.Errorf("cannot take the next line: %w", err)
		}
	}
}
