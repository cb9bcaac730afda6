package deflate

import (
	"bytes"
	"compress/flate"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
)

const finalBlock = "\x01\x00\x00\xff\xff"

func randomBytes(rng *rand.Rand, size int) []byte {
	b := make([]byte, size)
	for i := range b {
		b[i] = byte(rng.Uint32())
	}
	return b
}

// mixedMessage has random stretches of noise, zeros and hex digits, each of about a size.
func mixedMessage(rng *rand.Rand, size int) (message []byte) {
	for range 1 + rng.IntN(4) {
		noise := randomBytes(rng, 1+rng.IntN(size))
		kinds := [][]byte{noise, make([]byte, len(noise)), hex.AppendEncode(nil, noise)}
		message = append(message, kinds[rng.IntN(len(kinds))]...)
	}
	return message
}

// vote has the size of a real vote, and as much that is new.
func vote(rng *rand.Rand) []byte {
	return fmt.Appendf(nil, `{"chain":"%064x","hash":"%064x","height":7,"round":0,"signature":"%x","step":"finalize","validator":"12D3KooW%044d"}`,
		1<<20, 1<<21, randomBytes(rng, 64), 3)
}

func written(t testing.TB, messages ...[]byte) []byte {
	t.Helper()
	var wire bytes.Buffer
	w := NewWriter(&wire)
	for _, message := range messages {
		if n, err := w.Write(message); err != nil || n != len(message) {
			t.Fatalf("wrote %d of %d bytes: %v", n, len(message), err)
		}
	}
	return wire.Bytes()
}

// byStandardLibrary compresses content as well as possible and without padding, and flushes it.
func byStandardLibrary(content []byte) string {
	var wire strings.Builder
	w, _ := flate.NewWriter(&wire, flate.BestCompression)
	_, _ = w.Write(content)
	_ = w.Flush()
	return wire.String()
}

func padding(size int) string { return strings.Repeat(emptyBlock, size/len(emptyBlock)) }

// openStream fails where a real stream would wait for more.
type openStream struct{ io.Reader }

var errWouldBlock = errors.New("the reader waits for more bytes")

func (s openStream) Read(b []byte) (int, error) {
	n, err := s.Reader.Read(b)
	if err != nil {
		err = errWouldBlock
	}
	return n, err
}

func TestEachMessageArrivesWithoutTheNext(t *testing.T) {
	for name, deliver := range map[string]func(io.Reader) io.Reader{"bytes": iotest.OneByteReader, "halves": iotest.HalfReader, "whole": func(r io.Reader) io.Reader { return r }} {
		rng := rand.New(rand.NewPCG(1, 2))
		var wire bytes.Buffer
		w, r := NewWriter(&wire), NewReader(openStream{deliver(&wire)})
		for _, size := range []int{1, 2, 13, 400, historySize, pieceSize, 3 * pieceSize, maxWrite, 400} {
			for range 12 {
				message := mixedMessage(rng, size)
				if _, err := w.Write(message); err != nil {
					t.Fatal(err)
				}
				got := make([]byte, len(message))
				if _, err := io.ReadFull(r, got); err != nil || !bytes.Equal(got, message) {
					t.Fatalf("read in %s, a message of %d bytes has not arrived: %v", name, len(message), err)
				}
			}
		}
	}
}

// A reader that has fallen behind fills its buffer, and so sees bytes long before their content.
func TestBacklogOfAWriterIsValidAndOrdinaryDeflate(t *testing.T) {
	for seed := range uint64(10) {
		rng := rand.New(rand.NewPCG(seed, 3))
		messages := slices.Repeat([][]byte{make([]byte, pieceSize)}, 20)
		for range 100 {
			messages = append(messages, mixedMessage(rng, 100<<rng.IntN(8)))
		}
		wire, want := written(t, messages...), slices.Concat(messages...)
		for name, r := range map[string]io.Reader{
			"Reader":               NewReader(bytes.NewReader(wire)),
			"the standard library": flate.NewReader(strings.NewReader(string(wire) + finalBlock)),
		} {
			if got, err := io.ReadAll(r); err != nil || !bytes.Equal(got, want) {
				t.Fatalf("seed %d: %s has read %d of %d bytes: %v", seed, name, len(got), len(want), err)
			}
		}
	}
}

func TestVotesShrinkToLessThanAThird(t *testing.T) {
	rng := rand.New(rand.NewPCG(4, 5))
	var votes [][]byte
	for range 100 {
		votes = append(votes, vote(rng))
	}
	if got, plain := len(written(t, votes...)), len(slices.Concat(votes...)); got > plain/3 {
		t.Errorf("%d bytes of votes take %d", plain, got)
	}
}

func TestWriterPadsOnlyWhatItHasNotPaidFor(t *testing.T) {
	noise, zeros := randomBytes(rand.New(rand.NewPCG(6, 7)), 100<<10), make([]byte, pieceSize)
	before := len(written(t, noise))
	if got := len(written(t, noise, zeros)) - before; got > 100 {
		t.Errorf("after much noise, one piece of zeros takes %d bytes", got)
	}
	const pieces = 20
	least := (pieces*pieceSize - maxCredit) / maxRatio
	if got := len(written(t, append([][]byte{noise}, slices.Repeat([][]byte{zeros}, pieces)...)...)) - before; got < least || got > least+200 {
		t.Errorf("want a little over %d bytes for many zeros, got %d", least, got)
	}
}

// writeSizes notes the length of each write.
type writeSizes []int

func (w *writeSizes) Write(b []byte) (int, error) {
	*w = append(*w, len(b))
	return len(b), nil
}

func TestOnlyALargeMessageIsSentAsItIsAndInParts(t *testing.T) {
	var sizes writeSizes
	w := NewWriter(&sizes)
	for _, size := range []int{pieceSize, pieceSize + 1, 2 * maxWrite} {
		if _, err := w.Write(make([]byte, size)); err != nil {
			t.Fatal(err)
		}
	}
	if len(sizes) != 4 || sizes[0] > pieceSize/4 || sizes[1] < pieceSize || min(sizes[2], sizes[3]) < maxWrite {
		t.Errorf("want one small write, one of a whole piece, and two of a little over %d bytes, got %d", maxWrite, sizes)
	}
}

func TestReaderKeepsItsBounds(t *testing.T) {
	zeros := func(size int) string { return byStandardLibrary(make([]byte, size)) }
	// savings earns an allowance of 3 MB without a cap.
	savings := strings.Repeat(padding(40<<10)+zeros(1), 10)
	for name, row := range map[string]struct {
		wire    string
		content int // how much at most, if there is an error
		err     error
	}{
		"a bomb":                           {zeros(10 << 20), maxRatio * readAhead, errTooCompressed},
		"a small bomb on a new stream":     {zeros(1000), 0, errTooCompressed},
		"eight times its length":           {padding(1000) + zeros(8000), 8000, nil},
		"nine times its length":            {padding(1000) + zeros(9000), 8500, errTooCompressed},
		"half of the largest allowance":    {savings + zeros(64<<10), 10 + 64<<10, nil},
		"a burst after saving up":          {savings + zeros(200<<10), 10 + maxAllowance + 32<<10, errTooCompressed},
		"padding below the limit":          {padding(maxWithoutContent-100) + zeros(1), 1, nil},
		"padding at the limit":             {padding(maxWithoutContent+10) + zeros(1), 0, errNoContent},
		"padding without an end":           {zeros(1) + padding(1<<20), 1, errNoContent},
		"no bytes":                         {"", 0, nil},
		"an end without a final block":     {zeros(1), 1, nil},
		"an end within a block":            {zeros(1) + emptyBlock[:3], 1, nil},
		"an end after a final block":       {zeros(1) + finalBlock, 1, nil},
		"content in the final block":       {"\x01\x01\x00\xfe\xffx", 1, nil},
		"further bytes after the last one": {zeros(1) + finalBlock + "x", 1, nil},
		"a block of an unknown type":       {zeros(1) + "\x07", 1, ErrInvalid},
	} {
		r := NewReader(iotest.DataErrReader(strings.NewReader(row.wire))) // QUIC returns the end with the last bytes.
		got, err := io.ReadAll(r)
		if !errors.Is(err, row.err) || len(got) > row.content || err == nil && len(got) != row.content {
			t.Errorf("%s: want %d bytes and the error %v, got %d and %v", name, row.content, row.err, len(got), err)
		}
		if n, again := r.Read(make([]byte, 1)); n > 0 || again == nil || err != nil && !errors.Is(again, err) {
			t.Errorf("%s: after the error %v, a further read returns %d bytes and %v", name, err, n, again)
		}
	}
}

func TestErrorsOfTheStreamPassThrough(t *testing.T) {
	for _, wire := range []string{"", emptyBlock[:2], emptyBlock} {
		if _, err := io.ReadAll(NewReader(openStream{strings.NewReader(wire)})); !errors.Is(err, errWouldBlock) || errors.Is(err, ErrInvalid) {
			t.Errorf("after %q, want the error of the stream, got %v", wire, err)
		}
	}
	in, out := io.Pipe()
	_ = in.CloseWithError(errWouldBlock)
	if n, err := NewWriter(out).Write([]byte("x")); n != 0 || !errors.Is(err, errWouldBlock) {
		t.Errorf("want the error of the stream, got %v after %d bytes", err, n)
	}
}

// FuzzReader checks that a Reader returns only what the standard library does, and never more than is paid for.
func FuzzReader(f *testing.F) {
	rng := rand.New(rand.NewPCG(8, 9))
	f.Add(written(f, vote(rng), vote(rng), make([]byte, 500)))
	f.Add([]byte(byStandardLibrary(make([]byte, 1<<20))))
	f.Add([]byte(padding(100) + byStandardLibrary(vote(rng)) + finalBlock))
	f.Fuzz(func(t *testing.T, wire []byte) {
		got, _ := io.ReadAll(NewReader(bytes.NewReader(wire)))
		if len(got) > maxRatio*len(wire) {
			t.Fatalf("%d bytes have yielded %d", len(wire), len(got))
		}
		// Near the end of a stream that is cut, two decoders may give up at different symbols.
		want, err := io.ReadAll(io.LimitReader(flate.NewReader(bytes.NewReader(wire)), int64(len(got))))
		isCut := errors.Is(err, io.ErrUnexpectedEOF)
		if !bytes.HasPrefix(got, want) || len(want) < len(got) && !isCut {
			t.Fatalf("got %q, want %q and %v", got, want, err)
		}
	})
}

// FuzzRoundTrip sends a message, a run of zeros, and the message again.
func FuzzRoundTrip(f *testing.F) {
	f.Add(vote(rand.New(rand.NewPCG(8, 9))), uint16(40_000))
	f.Fuzz(func(t *testing.T, message []byte, zeros uint16) {
		messages := [][]byte{message, make([]byte, zeros), message}
		got, err := io.ReadAll(NewReader(bytes.NewReader(written(t, messages...))))
		if err != nil || !bytes.Equal(got, slices.Concat(messages...)) {
			t.Fatalf("the messages have not arrived: %v", err)
		}
	})
}

// BenchmarkMemoryOfAPeer reports what a Reader and a Writer keep between messages, and the stack to which compressing
// grows the goroutine that writes. Garbage collections shrink that stack again while the goroutine waits.
func BenchmarkMemoryOfAPeer(b *testing.B) {
	const peers = 200
	rng := rand.New(rand.NewPCG(8, 9))
	usage := func() (heap, stacks float64) {
		var stats runtime.MemStats
		runtime.ReadMemStats(&stats)
		stacks = float64(stats.StackInuse)
		runtime.GC()
		runtime.GC() // The second one empties the pools.
		runtime.ReadMemStats(&stats)
		return float64(stats.HeapAlloc) / peers / 1000, stacks / peers / 1000
	}
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	message := slices.Concat(vote(rng), hex.AppendEncode(nil, randomBytes(rng, 7000)))
	wire := written(b, message)
	for b.Loop() {
		readers, writers := make([]*Reader, peers), make([]*Writer, peers)
		empty, _ := usage()
		for i := range readers {
			readers[i] = NewReader(bytes.NewReader(wire))
			if _, err := io.Copy(io.Discard, readers[i]); err != nil {
				b.Fatal(err)
			}
		}
		withReaders, stacksBefore := usage()
		results, end := make(chan error), make(chan struct{})
		for i := range writers {
			writers[i] = NewWriter(io.Discard)
			go func() {
				_, err := writers[i].Write(message)
				results <- err
				<-end
			}()
			if err := <-results; err != nil {
				b.Fatal(err)
			}
		}
		withWriters, stacks := usage()
		close(end)
		b.ReportMetric(withReaders-empty, "reader-kB")
		b.ReportMetric(withWriters-withReaders, "writer-kB")
		b.ReportMetric(stacks-stacksBefore, "stack-kB")
		runtime.KeepAlive(readers)
		runtime.KeepAlive(writers)
	}
}

func TestReaderKnowsWhetherItsBytesEndInAFlush(t *testing.T) {
	rng := rand.New(rand.NewPCG(10, 11))
	message := vote(rng)
	wire := written(t, message)
	for name, row := range map[string]struct {
		in   io.Reader
		want bool
	}{
		"no bytes":                  {bytes.NewReader(nil), true},
		"a message":                 {bytes.NewReader(wire), true},
		"a message, byte by byte":   {iotest.OneByteReader(bytes.NewReader(wire)), true},
		"all but the last byte":     {bytes.NewReader(wire[:len(wire)-1]), false},
		"the beginning of the next": {bytes.NewReader(append(slices.Clone(wire), 0)), false},
	} {
		r := NewReader(row.in)
		if _, err := io.ReadAll(r); err != nil || r.IsFlushed() != row.want {
			t.Errorf("%s: got %t and %v", name, r.IsFlushed(), err)
		}
	}
}

func TestReaderHasMoreUntilItsLastMessage(t *testing.T) {
	rng := rand.New(rand.NewPCG(12, 13))
	r := NewReader(bytes.NewReader(written(t, vote(rng), vote(rng))))
	for _, want := range []bool{true, false} {
		if _, err := r.Read(make([]byte, pieceSize)); err != nil || r.HasMore() != want {
			t.Errorf("want more: %t; %v", want, err)
		}
	}
}

func TestWriterStoresWhatExceedsItsBudget(t *testing.T) {
	rng := rand.New(rand.NewPCG(14, 15))
	var wire bytes.Buffer
	var content []byte
	w := NewWriterWithBudget(&wire, 2*int64(len(vote(rng))))
	for i, wantStored := range []bool{false, false, true, true} {
		message := vote(rng)
		content = append(content, message...)
		if _, err := w.Write(message); err != nil || bytes.Contains(wire.Bytes(), message) != wantStored {
			t.Errorf("message %d: want it stored: %t; %v", i, wantStored, err)
		}
	}
	if got, err := io.ReadAll(NewReader(&wire)); err != nil || !bytes.Equal(got, content) {
		t.Errorf("got %q and %v", got, err)
	}
}
