package export

import (
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"

	"github.com/klauspost/compress/zstd"
)

// unwritten are the suffixes of the compressions and containers that Pack does not write.
var unwritten = []string{
	".7z", ".br", ".bz", ".bz2", ".bzip2", ".deflate", ".lz", ".lz4", ".lzma", ".lzo", ".rar", ".snappy", ".sz",
	".tar", ".tbz", ".tbz2", ".tgz", ".txz", ".tzst", ".xz", ".z", ".zip", ".zz",
}

func suffixOf(name string) string { return strings.ToLower(filepath.Ext(name)) }

// CheckName returns an error if the name of an export promises a format that Pack does not write.
func CheckName(name string) error {
	isTarball := suffixOf(strings.TrimSuffix(name, filepath.Ext(name))) == ".tar"
	if isTarball || slices.Contains(unwritten, suffixOf(name)) {
		return fmt.Errorf("cannot write %q in the format that its name promises: an export is one text file, which is compressed only if you add .zst or .gz to its name", name)
	}
	return nil
}

// Pack passes the text that write produces to out, with the compression that the name of the export promises.
func Pack(out io.Writer, name string, write func(io.Writer) error) error {
	switch suffixOf(name) {
	case ".gz", ".gzip":
		z := gzip.NewWriter(out)
		return errors.Join(write(z), z.Close())
	case ".zst", ".zstd":
		z, err := zstd.NewWriter(out)
		if err != nil {
			return err
		}
		return errors.Join(write(z), z.Close())
	}
	return write(out)
}
