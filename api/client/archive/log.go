package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/internal/safefile"
)

// ErrUnended is why RecordLog leaves out the last line of a log that is not finished.
var ErrUnended = errors.New("its last line, which has no line end yet")

// RecordLines appends the lines of a stream to a receipt file, and records a batch about once a
// block. While the node is away, the lines wait in the file. If the file exists, RecordLines
// continues its log, and gets the receipts that are missing. If the stream of the call before has
// ended in the middle of a line other than its first one, this stream continues that line.
//
// It returns when the stream has ended and each line has its receipt. After the end of the stream it
// tries a node that is away for 30 seconds. If ctx ends first, one Read of lines may outlast the call.
// If the key is revoked, it returns at once, with an error that matches client.ErrRevoked.
// If the receipt file is on the disk, RecordLines returns a Result also with an error.
func RecordLines(ctx context.Context, s Sender, lines io.Reader, receiptFile string, o Options) (*Result, error) {
	if o.Follow {
		return nil, fmt.Errorf("%w a stream: give the path of the log", ErrCannotFollow)
	}
	if f, ok := lines.(*os.File); ok {
		if err := checkNotInput(f, receiptFile); err != nil {
			return nil, err
		}
	}
	b, err := openLog(ctx, s, receiptFile, o.withDefaults(), nil)
	if err != nil {
		return nil, err
	}
	return b.take(ctx, func() error { return appendStream(b.file, b.file.linesOf(lines).Next) })
}

func checkNotInput(log *os.File, receiptFile string) error {
	from, fromErr := log.Stat()
	if to, err := os.Stat(receiptFile); fromErr == nil && err == nil && os.SameFile(from, to) {
		return existsf(receiptFile, "is the input too: choose another name")
	}
	return nil
}

// RecordLog is like RecordLines for a log in a file. That must begin with the lines that the receipt
// file has, and RecordLog adds the others. So you can repeat the call. It unpacks gzip, xz, zstd and bzip2.
//
// A last line without a line end is left out, because its program may still be writing it. It is
// recorded if the log is compressed, if it has the name of a rotated log beside its successor, or
// with Options.Finished. With Options.Follow, RecordLog goes on until ctx ends.
//
// The file may be a pipe. If that has another first line than the receipt file, it is appended.
func RecordLog(ctx context.Context, s Sender, logFile, receiptFile string, o Options) (*Result, error) {
	if o = o.withDefaults(); o.Follow {
		return follow(ctx, s, logFile, receiptFile, o)
	}
	if o.RotatedFiles != "" {
		return nil, fmt.Errorf("%w the rotations of %s: set Options.Follow, or leave out Options.RotatedFiles", ErrCannotFollow, logFile)
	}
	if info, err := os.Stat(logFile); err == nil && !safefile.IsFile(info.Mode()) {
		return recordPipe(ctx, s, logFile, receiptFile, o)
	}
	log, err := openSource(logFile)
	if err != nil {
		return nil, err
	}
	defer log.Close()
	o.Finished = o.Finished || isRotated(logFile)
	return recordSource(ctx, s, log, receiptFile, o)
}

// recordSource is RecordLog for an open file.
func recordSource(ctx context.Context, s Sender, log *source, receiptFile string, o Options) (_ *Result, err error) {
	logFile := log.Name()
	log.format, err = unpacks(logFile, log.mark, receiptFile)
	if err := cmp.Or(checkNotInput(log.File, receiptFile), err); err != nil {
		return nil, err
	}
	if err := log.secure(ctx); err != nil {
		return nil, err
	}
	finished := o.Finished || log.format != ""
	torn, err := log.trimToText(finished)
	if err != nil {
		return nil, err
	}
	m := &matcher{lines: record.NewLineReader(log.from(0)), logFile: logFile, receiptFile: receiptFile}
	b, err := openLog(ctx, s, receiptFile, o, m.visit)
	if err != nil {
		return nil, err
	}
	if torn && !finished && !m.endsRecorded {
		o.LeftOut(logFile, ErrUnended)
	}
	return b.take(ctx, func() error { return m.copyRest(b.file, finished) })
}

// openLog continues or creates a receipt file. It calls visit, unless that is nil, for each line
// that the file has already.
func openLog(ctx context.Context, s Sender, path string, o Options, visit func(*record.Leaf) error) (*batcher, error) {
	rules, err := askForRules(ctx, s)
	if err != nil && (ctx.Err() != nil || !client.MayPass(err)) {
		return nil, err
	}
	f, err := openFile(ctx, path, record.Log, s.Address(), visit)
	if errors.Is(err, fs.ErrNotExist) {
		f, err = createFile(path, record.Log, s.Address(), func(*file) error { return nil })
	}
	if err != nil {
		return nil, err
	}
	b := &batcher{sender: s, file: f, Options: o, loaded: &file{Locked: f.Locked, Result: f.Result, waiting: f.unsent(0)}}
	if b.signer = newSignerBackoff(); f.Receipt != nil {
		b.prepare = func(ctx context.Context) error { return f.renewLog(ctx, s) }
	}
	if rules == nil {
		return b, nil
	}
	ctx, cancel := context.WithTimeout(client.KeepTrying(ctx, 0, nil), 2*firstAnswer)
	defer cancel()
	if err = b.loaded.checkChain(rules); err == nil {
		err = b.loaded.checkContinue(ctx, s)
	}
	if errors.Is(err, ErrExists) {
		return nil, errors.Join(err, f.close())
	} else if err == nil {
		b.rules = rules
	}
	return b, nil
}

// take records the lines that input adds to the file in another goroutine, and closes the file.
func (b *batcher) take(ctx context.Context, input func() error) (*Result, error) {
	ended := make(chan error, 1)
	go func() { ended <- input() }()
	b.input = ended
	err := b.run(ctx)
	b.warnOfLongerLine()
	err = cmp.Or(err, b.file.close())
	return b.file.result(), err
}

// linesOf returns the lines of an input that may block. It flushes the file before each read, because
// a killed process must lose no line that it has taken.
func (f *file) linesOf(input io.Reader) *record.LineReader {
	return record.NewLineReader(f.flushing(input))
}

func (f *file) flushing(input io.Reader) io.Reader {
	return readerFunc(func(p []byte) (int, error) {
		if err := f.flush(); err != nil {
			return 0, err
		}
		return input.Read(p)
	})
}

// appendStream adds all lines of a stream. Its first one may be the rest of an unended line.
func appendStream(to *file, next func() (*record.Leaf, error)) error {
	first, err := next()
	if err != nil {
		return endOfLines(err)
	}
	var whole *record.Leaf
	if last := to.last; last != nil && last.Unended && last.IsErased() {
		whole = first
	} else if last != nil && last.Unended && to.result().Items > 1 {
		whole = last.Join(first)
	}
	ended := !first.Unended
	if whole != nil {
		err = to.extend(whole)
	} else {
		first.Unended = false // a stream without any line end is one event, and the next stream is another
		err = to.add(first)
	}
	if err != nil || !ended {
		return endOfLines(err)
	}
	return copyLines(to, next, true)
}

// copyLines adds lines up to the end of the log. It takes an unended one only if the log is finished.
func copyLines(to *file, next func() (*record.Leaf, error), finished bool) error {
	for {
		l, err := next()
		if err == nil && (finished || !l.Unended) {
			err = to.add(l)
		}
		if err != nil || l.Unended {
			return endOfLines(err)
		}
	}
}

func endOfLines(err error) error {
	if err == nil || errors.Is(err, io.EOF) {
		return nil
	}
	return fmt.Errorf("cannot take the next line: %w", err)
}
