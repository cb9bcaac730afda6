package record

import (
	"crypto/sha256"
	"errors"
	"fmt"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/canonical"
	"github.com/lp2pnode/lp2pnode/chain/merkle"
)

// Batch is the record of many files or lines: the root of the tree over their leaves (protocol
// §9.1). It has either Files or Lines.
type Batch struct {
	After    uint64     `json:"after,omitzero"` // lines in the earlier batches of the log
	Files    uint64     `json:"files,omitzero"`
	Lines    uint64     `json:"lines,omitzero"`
	Previous chain.Hash `json:"previous,omitzero"` // SHA-256 of the record of the batch before
	Root     chain.Hash `json:"root"`
}

// ParseBatch reads the data of a transaction as a batch. An error means that the data is some
// other text. Only canonical JSON is a batch, because the next batch names these bytes.
func ParseBatch(data string) (Batch, error) {
	var b Batch
	if err := canonical.Unmarshal([]byte(data), &b); err != nil {
		return Batch{}, fmt.Errorf("not the record of a batch: %w", err)
	}
	if (b.Files == 0) == (b.Lines == 0) || (b.After == 0) != (b.Previous == chain.Hash{}) || b.After > 0 && b.Files > 0 {
		return Batch{}, errors.New("not the record of a batch: want files, or lines with both or none of after and previous")
	}
	return b, nil
}

// String returns the batch as the data of a transaction.
func (b Batch) String() string {
	data, _ := canonical.Marshal(b) // only a string can fail
	return string(data)
}

// follows reports whether data is another batch of a log, which ends before b or with b's first line.
func (b Batch) follows(data string) bool {
	earlier, err := ParseBatch(data)
	return err == nil && earlier.Lines > 0 && b.After > 0 && earlier != b && earlier.After+earlier.Lines <= b.After+1
}

// subject says in a few words what the batch records.
func (b Batch) subject() string {
	if b.Files > 0 {
		return "an archive of " + count(b.Files, "file")
	}
	return "a batch of " + count(b.Lines, "line") + " of a log"
}

// Format is the kind of a receipt file.
type Format string

// The formats of protocol §9.2 and §9.3.
const (
	Archive   Format = "lp2p-archive/1"
	Log       Format = "lp2p-log/1"
	ItemProof Format = "lp2p-item/1"
)

// fileHeader is the first line of an archive or a log.
type fileHeader struct {
	Format Format        `json:"format"`
	From   chain.Address `json:"from"`
}

// openBatch has the leaves that follow the last batch of a receipt file.
type openBatch struct {
	fileHeader
	tree     merkle.Builder
	after    uint64     // files or lines in the batches
	previous chain.Hash // of the last batch
	lastPath string
}

// check returns why a leaf cannot come next, or else notes that it does.
func (o *openBatch) check(l *Leaf) error {
	switch {
	case o.Format == Archive && o.after > 0:
		return errors.New("an archive has no items after its batch")
	case !l.IsErased() && (o.Format == Archive) != (l.Path != ""):
		return errors.New("an archive has only files, and a log only lines")
	case l.again && (o.tree.Size() > 0 || o.after < 2):
		return errors.New("only the first item of a batch can repeat a line, and not line 1")
	case l.again:
		o.after--
	case l.Path != "" && l.Path <= o.lastPath:
		return fmt.Errorf("the path %s is repeated or out of order", quote(l.Path))
	case l.Path != "":
		o.lastPath = l.Path
	}
	return nil
}

// seal returns the batch of the leaves, and begins the next one.
func (o *openBatch) seal() Batch {
	b := Batch{After: o.after, Lines: o.tree.Size(), Previous: o.previous, Root: o.tree.Root()}
	if o.Format == Archive {
		b.Files, b.Lines = b.Lines, 0
	}
	o.after, o.previous, o.tree = o.after+o.tree.Size(), sha256.Sum256([]byte(b.String())), merkle.Builder{}
	return b
}

func count(n uint64, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}
