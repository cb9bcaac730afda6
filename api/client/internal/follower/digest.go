package follower

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"hash"
	"io"
	"io/fs"
	"os"
	"slices"

	"github.com/lp2pnode/lp2pnode/api/client/internal/batchfile"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/records/walk"
)

// markBytes is how many of its first bytes pick out the files that may have a text. A text of that
// length is also taken to be that of one log only, whereas many logs may have the same shorter one.
const markBytes = 1024

// errMoved means that a path no longer leads to the file that was listed.
var errMoved = errors.New("it was renamed or removed meanwhile")

// digest recognises the text of a log under any name and compression.
type digest struct {
	Length int64      `json:"length"`
	Head   chain.Hash `json:"head"` // of the first markBytes
	Sum    chain.Hash `json:"sha256"`
}

// digester is a writer that has the digest of all that it has got.
type digester struct {
	length  int64
	head    []byte
	sum     hash.Hash
	hasText bool // a byte is not zero
}

func newDigester() *digester { return &digester{sum: sha256.New()} }

func (d *digester) Write(p []byte) (int, error) {
	d.length += int64(len(p))
	d.head = append(d.head, p[:min(len(p), markBytes-len(d.head))]...)
	d.hasText = d.hasText || !batchfile.IsZeros(p)
	return d.sum.Write(p)
}

func (d *digester) digest() digest {
	return digest{Length: d.length, Head: sha256.Sum256(d.head), Sum: chain.Hash(d.sum.Sum(nil))}
}

// mayBegin reports whether a file with these first bytes may begin with the text.
func (d digest) mayBegin(head []byte) bool {
	n := min(d.Length, markBytes)
	return d.Length > 0 && int64(len(head)) >= n && sha256.Sum256(head[:n]) == d.Head
}

// openListed opens a file, unless another one has taken its name.
func openListed(f listed) (*batchfile.Source, error) {
	s, err := batchfile.OpenSource(f.path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, errMoved
	} else if err == nil && !os.SameFile(s.Info, f.FileInfo) {
		_ = s.Close() // it was only read
		return nil, errMoved
	}
	return s, err
}

// headOf returns the first markBytes of a file's text.
func headOf(f listed) ([]byte, error) {
	s, err := openListed(f)
	if err != nil {
		return nil, err
	}
	defer s.Close()
	return readHead(s)
}

func readHead(s *batchfile.Source) ([]byte, error) {
	return io.ReadAll(io.LimitReader(s.From(0), markBytes))
}

// beginsWith reports whether the text of a file begins with another one.
func beginsWith(ctx context.Context, s *batchfile.Source, text digest) bool {
	if head, err := readHead(s); err != nil || !text.mayBegin(head) {
		return false
	}
	d := newDigester()
	_, _ = io.CopyN(d, walk.UntilDone(ctx, s.From(0)), text.Length) // a shorter text has another digest
	return d.digest() == text
}

// content is what reading a file has shown.
type content struct {
	text   digest   // zero if the file has only padding, or nothing
	starts []digest // those of the known texts that the file begins with
}

// readContent reads a file once, and compares it with known texts.
func readContent(ctx context.Context, s *batchfile.Source, known []digest) (c content, _ error) {
	head, err := readHead(s)
	if err != nil {
		return c, err
	}
	known = slices.DeleteFunc(slices.Clone(known), func(d digest) bool { return !d.mayBegin(head) })
	slices.SortFunc(known, func(a, b digest) int { return cmp.Compare(a.Length, b.Length) })
	text, d := walk.UntilDone(ctx, s.From(0)), newDigester()
	for _, start := range known {
		if _, err := io.CopyN(d, text, start.Length-d.length); err != nil && !errors.Is(err, io.EOF) {
			return c, err
		}
		if d.digest() == start {
			c.starts = append(c.starts, start)
		}
	}
	if _, err := io.Copy(d, text); err != nil || !d.hasText {
		return content{}, err
	}
	c.text = d.digest()
	return c, nil
}

// digestBeforePadding returns the digest of the whole lines of a file that ends with zeros, or zero if it has none.
func digestBeforePadding(ctx context.Context, s *batchfile.Source) (digest, error) {
	end, err := batchfile.LastLineEnd(s.File, 0, s.StartOfPadding(0))
	if errors.Is(err, io.EOF) { // the padding has just been cut off
		return digest{}, errMoved
	}
	if err != nil || end == 0 {
		return digest{}, err
	}
	d := newDigester()
	_, err = io.Copy(d, walk.UntilDone(ctx, io.LimitReader(s.From(0), end)))
	return d.digest(), err
}
