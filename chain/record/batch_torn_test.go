package record_test

import (
	"bytes"
	"errors"
	"io"
	"testing"

	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/internal/records/loglink"
	"github.com/lp2pnode/lp2pnode/internal/records/logtest"
)

func TestOnlyASignedMarkOrAReceiptLetsAWriterContinueARepeat(t *testing.T) {
	for name, c := range map[string]struct{ isMarked, isErased, isSealed, isProved, isRefused bool }{
		"a marked line":                 {isMarked: true},
		"no mark":                       {isRefused: true},
		"no mark, in a batch":           {isSealed: true, isRefused: true},
		"no mark, with a receipt":       {isSealed: true, isProved: true},
		"an erasure that hides a salt":  {isMarked: true, isErased: true, isRefused: true},
		"an erasure, after the receipt": {isMarked: true, isErased: true, isSealed: true, isProved: true},
	} {
		n, file := logtest.NewNotary("a", 1), new(bytes.Buffer)
		w := record.NewBatchWriter(file, record.Log, n.Address())
		prove := func(b record.Batch) { must(0, w.AddReceipt(must(n.RecordOnce(t.Context(), b.String())))) }
		short := &record.Leaf{Line: []byte("pay 1"), Unended: true}
		if c.isMarked {
			loglink.MarkUnended(&short.Salt)
		}
		must(0, errors.Join(w.Add(&record.Leaf{Line: []byte("start")}), w.Add(short)))
		prove(must(w.Seal()))
		long := &record.Leaf{Line: []byte("pay 100")}
		loglink.MarkUnended(&long.Salt) // Only the salt of the line before counts.
		must(0, w.AddAgain(long))
		if c.isSealed {
			if b := must(w.Seal()); c.isProved {
				prove(b)
			}
		}
		must(0, w.Flush())
		if c.isErased {
			erased := new(bytes.Buffer)
			must(0, must(record.NewBatchReader(file)).Erase(erased, 2))
			file = erased
		}
		r, err := record.NewBatchReader(file)
		for err == nil {
			_, err = r.Next()
		}
		if !errors.Is(err, io.EOF) {
			t.Fatalf("%s: want a file that verifiers can read, got %v", name, err)
		}
		if damage, _ := errors.AsType[*record.DamageError](r.CheckRepeats()); (damage != nil) != c.isRefused || c.isRefused && damage.Line != 6 {
			t.Errorf("%s: got the error %v", name, damage)
		}
	}
}
