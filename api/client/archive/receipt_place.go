package archive

import (
	"context"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/text/unicode/norm"

	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/internal/records/walk"
	"github.com/lp2pnode/lp2pnode/internal/safefile"
)

const (
	skippedReceipt walk.Skipped = "it is the receipt file"
	skippedCopy    walk.Skipped = "it is a copy of the receipt file"
)

// receiptPlace finds a receipt file in a directory, of which it is no part. If the receipt file lies
// elsewhere, the directory may be a copy, and so have one file with exactly its bytes.
type receiptPlace struct {
	dir          fs.FileInfo // of the receipt file; nil if it is not known
	name, normal string      // of the receipt file: as given, and in NFC
	recording    bool        // so the partial file is no part of the directory either

	original string      // the receipt file's path, as long as a copy may come
	content  record.File // its size, and its hash once a file has had that size
	hashed   bool
}

func locateReceipt(receiptFile, tree string) (p receiptPlace) {
	if receiptFile == "" {
		return p
	}
	if target, err := filepath.EvalSymlinks(receiptFile); err == nil {
		receiptFile = target
	}
	if info, err := os.Stat(filepath.Dir(receiptFile)); err == nil {
		p.dir, p.name = info, filepath.Base(receiptFile)
		p.normal = norm.NFC.String(p.name)
	}
	if info, err := os.Stat(receiptFile); err == nil && safefile.IsFile(info.Mode()) && !liesBelow(receiptFile, tree) {
		p.original, p.content.Size = receiptFile, uint64(info.Size())
	}
	return p
}

// liesBelow reports whether a file is in or below a directory, by whatever paths they are named.
func liesBelow(file, dir string) bool {
	_, below := pathBelow(file, dir)
	return below
}

// pathBelow returns the names that lead from a directory to an entry, each with a slash after it.
func pathBelow(entry, dir string) (path string, below bool) {
	top, err := os.Stat(dir)
	if err == nil {
		entry, err = filepath.Abs(entry)
	}
	if err == nil {
		entry, err = filepath.EvalSymlinks(entry)
	}
	for ; err == nil; path, entry = filepath.Base(entry)+"/"+path, filepath.Dir(entry) {
		if info, err := os.Stat(entry); err == nil && os.SameFile(info, top) {
			return path, true
		} else if entry == filepath.Dir(entry) {
			break
		}
	}
	return "", false
}

// skip returns skippedReceipt for the receipt file, and for the partial file of a recording.
// The file system may ignore the case and the Unicode form of a name.
func (p *receiptPlace) skip(dir *os.File, name string) error {
	base := name
	if p.recording {
		base = strings.TrimSuffix(name, safefile.LockedSuffix)
	}
	if p.dir == nil || base != p.name && !strings.EqualFold(norm.NFC.String(base), p.normal) {
		return nil
	}
	if info, err := dir.Stat(); err != nil || !os.SameFile(info, p.dir) {
		return nil
	}
	entry, entryErr := os.Lstat(filepath.Join(dir.Name(), name))
	receipt, receiptErr := os.Lstat(filepath.Join(dir.Name(), p.name+name[len(base):]))
	if base == p.name || entryErr == nil && receiptErr == nil && os.SameFile(entry, receipt) {
		return skippedReceipt
	}
	return nil
}

// takeCopy reports whether a file is the first with the bytes of a receipt file that lies elsewhere.
// No item can have them, because the receipt file has the hash of each item.
func (p *receiptPlace) takeCopy(ctx context.Context, e walk.Entry) bool {
	if p.original == "" || e.Size != p.content.Size {
		return false
	}
	if !p.hashed {
		err := walk.ReadFile(ctx, p.original, func(content io.Reader) (err error) {
			p.content, err = record.HashFile("", content)
			return err
		})
		if p.hashed = true; err != nil {
			p.original = ""
		}
	}
	if p.original == "" || e.SHA256 != p.content.SHA256 {
		return false
	}
	p.original = ""
	return true
}
