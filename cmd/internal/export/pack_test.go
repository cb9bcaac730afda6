package export

import (
	"bytes"
	"io"
	"testing"

	"github.com/lp2pnode/lp2pnode/internal/records/packed"
)

func TestExportHasTheCompressionOfItsName(t *testing.T) {
	const text = "{}\n"
	for name, want := range map[string]string{
		"a.jsonl.gz": "gzip", "A.GZ": "gzip", "a.gzip": "gzip", "a.zst": "zstd", "a.ZST": "zstd", "a.zstd": "zstd",
		"a.jsonl": "", "-": "", "a.gz.finality": "", "a.xz/blocks": "",
	} {
		var file bytes.Buffer
		err := Pack(&file, name, func(out io.Writer) error {
			_, err := io.WriteString(out, text)
			return err
		})
		if got := packed.Format(file.Bytes()); err != nil || got != want || CheckName(name) != nil {
			t.Errorf("%s: want %q, got %q, %v and %v", name, want, got, err, CheckName(name))
		}
		if got, err := io.ReadAll(Unpack(&file)); err != nil || string(got) != text {
			t.Errorf("%s: got %q and %v", name, got, err)
		}
	}
}

func TestNameOfAnotherFormatIsRefused(t *testing.T) {
	for _, name := range []string{"a.jsonl.xz", "a.BZ2", "a.zip", "a.tgz", "a.tar.gz", "a.tar", "a.Z", "a.lz4"} {
		if CheckName(name) == nil {
			t.Errorf("%s is accepted", name)
		}
	}
}
