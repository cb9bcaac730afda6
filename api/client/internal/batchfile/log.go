package batchfile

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
	"github.com/lp2pnode/lp2pnode/internal/records/loglink"
	"github.com/lp2pnode/lp2pnode/internal/safefile"
)

// ErrUnended is why RecordLog leaves out the last line of a log that is not finished.
var ErrUnended = errors.New("its last line, which has no line end yet")

// RecordStream appends the lines of a stream to a receipt file, as archive.RecordLines describes.
func RecordStream(ctx context.Context, s Chain, lines io.Reader, receiptFile string, o Options) (*Result, error) {
	var access safefile.Access
	if f, ok := lines.(*os.File); ok {
		access = safefile.ReadersOf(f.Name(), receiptFile)
		if err := CheckNotInput(f, receiptFile); err != nil {
			return nil, err
		}
	}
	b, err := OpenLog(ctx, s, receiptFile, access, o, nil)
	if err != nil {
		return nil, err
	}
	return b.takeStream(ctx, b.File.LinesOf(lines).Next)
}

// RecordFile adds the new lines of a file or a pipe to a receipt file, as archive.RecordLog describes.
func RecordFile(ctx context.Context, s Chain, logFile, receiptFile string, o Options) (*Result, error) {
	if info, err := os.Stat(logFile); err == nil && !safefile.IsFile(info.Mode()) {
		return recordPipe(ctx, s, logFile, receiptFile, o)
	}
	log, err := OpenSource(logFile)
	if err != nil {
		return nil, err
	}
	defer log.Close()
	o.Finished = o.Finished || IsRotated(logFile)
	return RecordSource(ctx, s, log, receiptFile, o)
}

// CheckNotInput returns an error if a log is its own receipt file.
func CheckNotInput(log *os.File, receiptFile string) error {
	from, fromErr := log.Stat()
	if to, err := os.Stat(receiptFile); fromErr == nil && err == nil && os.SameFile(from, to) {
		return Existsf(receiptFile, "is the input too: choose another name")
	}
	return nil
}

// RecordSource is RecordLog for an open file.
func RecordSource(ctx context.Context, s Chain, log *Source, receiptFile string, o Options) (_ *Result, err error) {
	logFile := log.Name()
	log.Format, err = unpacks(logFile, log.Mark, receiptFile)
	if err := cmp.Or(CheckNotInput(log.File, receiptFile), err); err != nil {
		return nil, err
	}
	if err := log.Secure(ctx); err != nil {
		return nil, err
	}
	finished := o.Finished || log.Format != ""
	torn, err := log.TrimToText(finished)
	if err != nil {
		return nil, err
	}
	m := &Matcher{Lines: record.NewLineReader(log.From(0)), LogFile: logFile, ReceiptFile: receiptFile}
	b, err := OpenLog(ctx, s, receiptFile, safefile.ReadersOf(logFile, receiptFile), o, m.Visit)
	if err != nil {
		return nil, err
	}
	if torn && !finished && !m.endsRecorded {
		o.LeftOut(logFile, ErrUnended)
	}
	return b.Take(ctx, func() error { return m.CopyRest(b.File, finished) })
}

// OpenLog continues a receipt file, or creates one with access. It calls visit, unless that is nil, for
// each line that the file has already.
func OpenLog(ctx context.Context, s Chain, path string, access safefile.Access, o Options, visit func(*record.Leaf) error) (*Batcher, error) {
	rules, err := askForRules(ctx, s)
	if err != nil && (ctx.Err() != nil || !client.MayPass(err)) {
		return nil, err
	}
	f, err := Open(ctx, path, record.Log, s.Address(), visit)
	if errors.Is(err, fs.ErrNotExist) {
		f, err = Create(path, access, record.Log, s.Address(), func(*File) error { return nil })
	}
	if err != nil {
		return nil, err
	}
	_, _, isDated := loglink.ParseDatedName(path)
	f.ended = isDated && f.Items > 0
	b := &Batcher{sender: s, File: f, Options: o, loaded: &File{Locked: f.Locked, Result: f.Result, waiting: f.Unsent(0)}}
	b.loss.turn = make(chan struct{}, 1)
	b.signer = newSignerBackoff()
	b.RenewSeries = func(context.Context) error { return nil }
	if f.Receipt != nil {
		b.Prepare = func(ctx context.Context) error { return f.RenewLog(ctx, s) }
	}
	if f.Items > 0 && s.Continue == nil && (s.Node == nil || s.Renew == nil) {
		o.Warn(fmt.Errorf("cannot ask a node whether %s is an old copy, which would fork its log, or has lost its receipt in a recovery: let the sender embed *client.Sender", path))
	}
	if rules == nil {
		return b, nil
	}
	ctx, cancel := context.WithTimeout(client.KeepTrying(ctx, 0, nil), 2*firstAnswer)
	defer cancel()
	if err = b.loaded.CheckChain(rules); err == nil {
		err = b.loaded.checkContinue(ctx, s)
	}
	if errors.Is(err, safefile.ErrExists) {
		return nil, errors.Join(err, f.Finish())
	} else if err == nil {
		b.rules = rules
	}
	return b, nil
}

// Take records the lines that input adds to the file in another goroutine, and closes the file.
func (b *Batcher) Take(ctx context.Context, input func() error) (*Result, error) {
	ended := make(chan error, 1)
	go func() { ended <- input() }()
	b.input = ended
	err := b.run(ctx)
	b.warnOfLongerLine()
	err = cmp.Or(err, b.File.Finish())
	return b.File.Snapshot(), err
}

// LinesOf returns the lines of an input that may block. It flushes the file before each read, because
// a killed process must lose no line that it has taken.
func (f *File) LinesOf(input io.Reader) *record.LineReader {
	return record.NewLineReader(f.flushing(input))
}

func (f *File) flushing(input io.Reader) io.Reader {
	return ReaderFunc(func(p []byte) (int, error) {
		if err := f.Flush(); err != nil {
			return 0, err
		}
		return input.Read(p)
	})
}

// appendStream adds all lines of a stream. Its first one may be the rest of an unended line.
func appendStream(to *File, next func() (*record.Leaf, error)) error {
	first, err := next()
	if err != nil {
		return endOfLines(err)
	}
	ended := !first.Unended
	if whole := to.joinRest(first); whole != nil {
		err = to.extend(whole)
	} else {
		first.Unended = false // a stream without any line end is one event, and the next stream is another
		err = to.Add(first)
	}
	if err != nil || !ended {
		return endOfLines(err)
	}
	return copyLines(to, next, true)
}

// copyLines adds lines up to the end of the log. It takes an unended one only if the log is finished.
func copyLines(to *File, next func() (*record.Leaf, error), finished bool) error {
	for {
		l, err := next()
		if err == nil && (finished || !l.Unended) {
			err = to.Add(l)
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
