package batchfile

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/internal/records/packed"
	"github.com/lp2pnode/lp2pnode/internal/safefile"
)

// maxReplay is how many bytes of a named pipe may equal recorded lines before one differs.
const maxReplay = 1 << 20

// pipeMatcher is a matcher for a log that can be read only once. Such a log is either the recorded
// one, as from zcat, or the next output of its program, which is appended.
type pipeMatcher struct {
	Matcher
	named bool           // the output may begin as the last one did, because no shell has made the pipe
	seen  []*record.Leaf // the lines that were read, unless they have more than maxReplay bytes
	size  int
}

// recordPipe is RecordLog for a pipe or a device.
func recordPipe(ctx context.Context, s Chain, logFile, receiptFile string, o Options) (*Result, error) {
	pipe, err := os.Open(logFile)
	if err != nil {
		return nil, err
	}
	defer pipe.Close()
	var b *Batcher
	var text io.Reader // nil before the first read, which may block
	m := &pipeMatcher{LogFile: logFile, ReceiptFile: receiptFile, named: filepath.Base(filepath.Dir(logFile)) != "fd"}
	m.Lines = record.NewLineReader(ReaderFunc(func(p []byte) (n int, err error) {
		if text == nil {
			if text, err = unpackPipe(pipe, receiptFile); err != nil {
				return 0, err
			}
		}
		if b == nil {
			return text.Read(p)
		}
		return b.File.flushing(text).Read(p)
	}))
	stop := context.AfterFunc(ctx, func() { _ = pipe.Close() }) // which ends the read of a silent pipe
	b, err = OpenLog(ctx, s, receiptFile, safefile.Access{}, o, m.visit)
	if stop(); err != nil {
		return nil, CauseOr(ctx, err)
	}
	if m.Number > 0 && !m.Differs {
		return b.Take(ctx, func() error { return m.CopyRest(b.File, true) })
	}
	if len(m.seen) > 0 {
		o.Warn(fmt.Errorf("%s does not begin with the lines of %s, so its lines are appended", logFile, receiptFile))
	}
	return b.takeStream(ctx, m.replay)
}

// CauseOr returns why ctx has ended, or else err.
func CauseOr(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return err
}

// unpackPipe returns the text of a pipe. It waits for no more bytes than the first write has.
func unpackPipe(pipe *os.File, receiptFile string) (io.Reader, error) {
	buffered := bufio.NewReaderSize(pipe, 64<<10)
	if first, err := buffered.Peek(1); err != nil {
		return nil, err
	} else if first[0] == packed.GzipMark[0] {
		_, _ = buffered.Peek(len(packed.GzipMark)) // the next read returns the error
	}
	mark, _ := buffered.Peek(min(buffered.Buffered(), packed.MarkBytes))
	format, err := unpacks(pipe.Name(), mark, receiptFile)
	if err != nil || format == "" {
		return buffered, err
	}
	return packed.Unpack(format, buffered), nil
}

func (m *pipeMatcher) visit(recorded *record.Leaf) error {
	if m.Differs {
		return nil
	}
	err := m.Matcher.Visit(recorded)
	if m.Line != nil && (m.Number == 1 || m.size <= maxReplay) {
		kept := *m.Line
		kept.Line = bytes.Clone(kept.Line)
		m.seen, m.size = append(m.seen, &kept), m.size+len(kept.Line)+1
	}
	if m.Differs && (m.Number == 1 || m.named && m.size <= maxReplay) {
		return nil
	}
	return err
}

// replay returns the lines from the first one.
func (m *pipeMatcher) replay() (*record.Leaf, error) {
	if len(m.seen) == 0 {
		return m.Lines.Next()
	}
	l := m.seen[0]
	m.seen = m.seen[1:]
	return l, nil
}
