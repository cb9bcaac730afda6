package follower

import (
	"encoding/binary"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"unicode/utf16"

	"github.com/lp2pnode/lp2pnode/api/client/internal/batchfile"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/records/loglink"
	"github.com/lp2pnode/lp2pnode/internal/safefile"
)

// linksFile holds the receipts of the starts and ends of a series (protocol §9.10). The lock of the
// series' receipt file keeps a second writer away.
type linksFile struct {
	path string
	key  chain.Address
}

// each calls visit for the links of the key. A damaged line proves nothing, so it is skipped.
func (l linksFile) each(visit func(loglink.Link)) error {
	f, err := safefile.OpenRegular(l.path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	defer f.Close()
	for link, err := range loglink.Read(f) {
		if err == nil && link.Receipt.Transaction.From == l.key {
			visit(link)
		} else if err != nil && !errors.As(err, new(*loglink.DamageError)) {
			return err
		}
	}
	return nil
}

// add appends a receipt on a line of its own, and syncs it. A new file gets the readers of the receipt file.
func (l linksFile) add(r *chain.Receipt) error {
	if _, err := os.Lstat(l.path); errors.Is(err, fs.ErrNotExist) {
		readers := safefile.AccessOf(strings.TrimSuffix(l.path, loglink.Suffix))
		return readers.Write(l.path, []byte(string(r.Canonical())+"\n"))
	}
	f, err := safefile.RetryOpen(func() (*os.File, error) { return os.OpenFile(l.path, os.O_RDWR|os.O_APPEND|os.O_CREATE, 0o600) })
	if err != nil {
		return err
	}
	defer f.Close() // the sync reports a failed write
	whole, size, err := batchfile.WholeLines(f)
	if err != nil {
		return err
	}
	if whole < size {
		if err := l.endLastLine(f, whole, size); err != nil {
			return err
		}
	}
	if _, err := f.Write(inEncodingOf(f, string(r.Canonical())+"\n")); err != nil {
		return err
	}
	if err := safefile.SyncLog(f); err != nil || size > 0 {
		return err
	}
	return errors.Join(safefile.InheritOwner(l.path), safefile.SyncDir(filepath.Dir(l.path)))
}

// endLastLine removes a last line that a crash has cut off, and gives any other one its line end.
func (l linksFile) endLastLine(f *os.File, whole, size int64) error {
	for _, err := range loglink.Read(io.NewSectionReader(f, 0, size)) {
		if damage, _ := errors.AsType[*loglink.DamageError](err); damage != nil && damage.Cut {
			return safefile.Retry(func() error { return os.Truncate(l.path, whole) })
		}
	}
	_, err := f.Write(batchfile.LineEndOf(f))
	return err
}

// inEncodingOf returns a text in the encoding of a file, which an editor may have saved as UTF-16.
func inEncodingOf(f *os.File, text string) []byte {
	lineEnd := batchfile.LineEndOf(f)
	if len(lineEnd) == 1 {
		return []byte(text)
	}
	var order binary.AppendByteOrder = binary.LittleEndian
	if lineEnd[0] == 0 {
		order = binary.BigEndian
	}
	var encoded []byte
	for _, unit := range utf16.Encode([]rune(text)) {
		encoded = order.AppendUint16(encoded, unit)
	}
	return encoded
}
