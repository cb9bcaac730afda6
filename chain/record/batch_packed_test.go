package record_test

import (
	"bytes"
	"errors"
	"strings"
	"testing"

	"github.com/klauspost/compress/zstd"

	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/internal/records/packed"
)

func TestCompressionIsNoAccusation(t *testing.T) {
	s := samples()
	verify := func(log []byte) (*record.BatchVerdict, error) {
		return record.VerifyBatch(strings.NewReader(s.log.String()), record.BatchOptions{Genesis: s.rules, Content: bytes.NewReader(log)})
	}
	encoder := must(zstd.NewWriter(nil))
	defer encoder.Close()
	for text, want := range map[string]record.Code{sample(logged).String(): record.CodeValid, "other\n": record.CodeDiffers} {
		if got, err := verify(encoder.EncodeAll([]byte(text), nil)); err != nil || got.Code != want {
			t.Errorf("want %s, got %v, %v", want, got, err)
		}
	}
	if got, err := verify([]byte("\x04\x22\x4d\x18 a frame of lz4")); !errors.Is(err, packed.ErrUnreadable) {
		t.Errorf("want no verdict on lz4, got %v, %v", got, err)
	}
}
