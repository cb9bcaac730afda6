package p2p

import (
	"bytes"
	"io"
	"testing"

	"github.com/klauspost/compress/zstd"
	"github.com/libp2p/go-libp2p/core/protocol"

	"github.com/lp2pnode/lp2pnode/p2p/reputation"
)

func TestCompressedAnswersTakeHalfTheBytes(t *testing.T) {
	var lines, out bytes.Buffer
	for _, tx := range records(testRules(t, "one"), 1000) {
		lines.Write(append(tx.Raw(), '\n'))
	}
	c := new(compression)
	err := c.compress(&out, func(w io.Writer) error { _, err := w.Write(lines.Bytes()); return err })
	if err != nil || out.Len() > lines.Len()/2 {
		t.Errorf("want at most half of %d bytes, got %d and error %v", lines.Len(), out.Len(), err)
	}
	err = c.decompress(&out, func(r io.Reader) error {
		got, err := io.ReadAll(r)
		if !bytes.Equal(got, lines.Bytes()) {
			t.Errorf("got %d other bytes", len(got))
		}
		return err
	})
	if err != nil {
		t.Error(err)
	}
}

func TestEmptyAnswerStaysEmpty(t *testing.T) {
	var out bytes.Buffer
	if err := new(compression).compress(&out, func(io.Writer) error { return nil }); err != nil || out.Len() > 0 {
		t.Errorf("want no bytes, got %x and error %v", out.Bytes(), err)
	}
}

func TestSenderOfBadCompressedDataIsToBlame(t *testing.T) {
	t.Parallel()
	var far bytes.Buffer // refers to more than a node keeps
	w, err := zstd.NewWriter(&far, zstd.WithWindowSize(2*maxWindow))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := w.Write(make([]byte, 4*maxWindow)); err != nil {
		t.Fatal(err)
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		in   io.Reader
		want reputation.Reason
	}{
		"no compressed data":   {bytes.NewReader([]byte("{}\n{}\n")), reputation.ReasonBadAnswer},
		"too large a window":   {&far, reputation.ReasonBadAnswer},
		"the connection broke": {io.MultiReader(bytes.NewReader(far.Bytes()[:2]), brokenReader{}), reputation.ReasonBroken},
	} {
		err := new(compression).decompress(c.in, func(r io.Reader) error { return readAnswer(r, 10, maxLine, func([]byte) error { return nil }) })
		if err == nil || reputation.ReasonOf(err) != c.want {
			t.Errorf("%s: want %s, got %v", name, c.want, err)
		}
	}
}

type brokenReader struct{}

func (brokenReader) Read([]byte) (int, error) { return 0, io.ErrClosedPipe }

// TestPeersSyncWithAndWithoutCompression checks that a node needs only one of both protocols.
func TestPeersSyncWithAndWithoutCompression(t *testing.T) {
	simulate(t, func(t *testing.T) {
		rules := testRules(t, "one")
		for _, removed := range []string{syncProtocol, compressedProtocol} {
			a := start(t, fetchedChainOf(t, rules, 50, "a"), nil)
			a.host.RemoveStreamHandler(protocol.ID(removed))
			b := start(t, newMemory(rules), nil)
			b.dial(t, a)
			awaitTip(t, b, a.memory.Tip().Tip.Hash)
		}
	})
}

// FuzzCompressedAnswer checks that no input expands beyond the limits of an answer.
func FuzzCompressedAnswer(f *testing.F) {
	c := new(compression)
	for _, text := range []string{"{}\n", "x"} {
		var seed bytes.Buffer
		if err := c.compress(&seed, func(w io.Writer) error { _, err := w.Write(bytes.Repeat([]byte(text), 2*maxLine)); return err }); err != nil {
			f.Fatal(err)
		}
		f.Add(seed.Bytes())
	}
	f.Fuzz(func(t *testing.T, raw []byte) {
		lines := 0
		_ = c.decompress(bytes.NewReader(raw), func(r io.Reader) error {
			return readAnswer(r, 10, maxLine, func(line []byte) error {
				if lines++; lines > 10 || len(line) > maxLine {
					t.Fatalf("got line %d with %d bytes", lines, len(line))
				}
				return nil
			})
		})
	})
}
