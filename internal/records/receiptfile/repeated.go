package receiptfile

import (
	"bufio"
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"io"

	"github.com/lp2pnode/lp2pnode/chain/record"
)

// RepeatsLine reports whether the proof of an item is that of a line of which the receipt file has a
// shorter form. It compares the proof's batch with the one before, which that batch names by its hash.
// So the answer depends on no unsigned mark, and the rest of the file may be damaged.
func RepeatsLine(file io.Reader, proof []byte) (bool, error) {
	var p struct {
		Index   uint64
		Receipt struct{ Transaction struct{ Data string } }
	}
	if err := json.Unmarshal(proof, &p); err != nil {
		return false, err
	}
	batch, err := record.ParseBatch(p.Receipt.Transaction.Data)
	if err != nil || p.Index > 0 || batch.After == 0 {
		return false, err
	}
	_, decoded, _ := record.Detect(file) // the next read repeats the error
	for objects := bufio.NewReader(decoded); ; {
		text, err := objects.ReadSlice('}') // a batch is a short object without an inner one
		if errors.Is(err, io.EOF) {
			return false, errors.New("the batch before it is damaged")
		} else if err != nil && !errors.Is(err, bufio.ErrBufferFull) {
			return false, err
		}
		text = text[max(0, bytes.LastIndexByte(text, '{')):]
		var before record.Batch
		if bytes.Contains(text, []byte(`"root"`)) && json.Unmarshal(text, &before) == nil && sha256.Sum256([]byte(before.String())) == batch.Previous {
			return before.After+before.Lines > batch.After, nil
		}
	}
}
