package job

import (
	"bufio"
	"fmt"
	"io"
	"math"
	"os"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
)

// watchGrowth returns a function that takes back a node's word on a batch beyond the receipt file, if
// that file has grown since this call. A running recorder may have added the batch after the file was
// read. Unless the new part of the file has that batch, it is then unknown whether the log goes on.
func watchGrowth(receiptFile string) func(*record.Options) {
	before, err := os.Stat(receiptFile)
	return func(facts *record.Options) {
		known := facts.LaterNeeded() - 1 // the batches that the file had when it was read
		if err != nil || facts.Continued == (chain.Hash{}) || known > 0 && len(facts.Later) <= known {
			return
		}
		if now, err := os.Stat(receiptFile); err != nil || now.Size() <= before.Size() {
			return
		}
		if len(facts.Later) <= known || !hasLineAfter(receiptFile, before.Size(), facts.Later[known].Batch.String()) {
			facts.Unanswered.Continued = fmt.Errorf("%s has grown meanwhile, so try again", receiptFile)
		}
		if facts.Later = facts.Later[:known]; known == 0 {
			facts.Continued = chain.Hash{}
		}
	}
}

// hasLineAfter reports whether a file has a line after an offset. It is false after an error.
func hasLineAfter(path string, offset int64, line string) bool {
	f, err := os.Open(path)
	if err != nil {
		return false
	}
	defer f.Close()
	lines := bufio.NewScanner(io.NewSectionReader(f, offset, math.MaxInt64-offset))
	for lines.Buffer(nil, record.MaxInputBytes); lines.Scan(); {
		if string(lines.Bytes()) == line {
			return true
		}
	}
	return false
}
