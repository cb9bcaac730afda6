package record

import (
	"bufio"
	"bytes"
	"encoding/hex"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"fmt"
	"io"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/canonical"
	"github.com/lp2pnode/lp2pnode/internal/input"
)

// maxWaiting limits the batches of a receipt file that have no receipt yet.
const maxWaiting = 64

// DamageError means that a receipt file is damaged, cut off or forged.
type DamageError struct {
	Line uint64 // of the receipt file, from 1
	Cut  bool   // the file ends in the middle of Line
	Err  error
}

func (e *DamageError) Error() string { return fmt.Sprintf("line %d: %v", e.Line, e.Err) }
func (e *DamageError) Unwrap() error { return e.Err }

// BatchReader reads the receipt file of an archive or a log, and checks that its lines fit together
// (protocol §9.2). Anybody can make such a file: only [VerifyBatch] says what it proves. A leaf is
// checked against its batch later, so rely on none before Next has returned io.EOF.
type BatchReader struct {
	open    openBatch
	lines   *bufio.Scanner
	read    uint64 // lines
	number  uint64 // of the line on which the last value begins
	unended bool   // the last line has no line end
	marks   int    // how many times unendedMark begins the last line
	first   uint64 // the line of the first open leaf
	leaf    Leaf
	last    Leaf       // the one before leaf, or the last one if leaf is not held
	hash    chain.Hash // of leaf
	held    bool       // leaf is not in the tree yet
	encoded []byte

	waiting     []Batch // without a receipt, the oldest first
	proved      Batch   // the last with a receipt
	receipt     *chain.Receipt
	receiptLine uint64
	batches     uint64
	erased      uint64
	repeated    lineNumbers // the lines that came again
	unmarked    repeat      // the last item that repeats a line whose salt does not say that it was unended
	salted      bool        // an item that is not erased has been read
	restarted   bool        // the first such item has the mark of a restart
	failure     error       // of Next, which NextLine has put off
	mayBeCut    bool        // a last line that is cut ends the file, and is no damage
	cutLine     uint64      // that line, or 0

	onLine    func(line []byte) error    // gets each line that is no leaf
	onFile    func(path string)          // gets each file that is not erased
	onBatch   func() error               // runs before the open leaves are sealed
	onReceipt func(*chain.Receipt) error // runs after proved is set
}

// NewBatchReader reads the first line of a receipt file. Here and in Next, an error about the
// content is a *DamageError.
func NewBatchReader(file io.Reader) (*BatchReader, error) {
	return newBatchReader(input.NewReader(file))
}

// newLineScanner returns a reader that has not read the first line.
func newLineScanner(text io.Reader) *BatchReader {
	r := &BatchReader{lines: bufio.NewScanner(text)}
	r.lines.Buffer(make([]byte, 256<<10), MaxInputBytes)
	r.lines.Split(func(data []byte, atEOF bool) (int, []byte, error) {
		n, line, err := bufio.ScanLines(data, atEOF)
		if n > 0 {
			r.unended = data[n-1] != '\n'
		}
		return n, line, err
	})
	return r
}

func newBatchReader(text io.Reader) (*BatchReader, error) {
	r := newLineScanner(text)
	line, err := r.readLine()
	if errors.Is(err, io.EOF) {
		return nil, &DamageError{Line: 1, Err: errors.New("the file is empty")}
	} else if err != nil {
		return nil, err
	}
	h := &r.open.fileHeader
	if _, err = canonical.FromJSON(r.join(line), h); err == nil {
		_, err = chain.ParseAddress(string(h.From))
	}
	switch {
	case h.Format != Archive && h.Format != Log && h.Format != "":
		return nil, r.damage(fmt.Errorf("want the format %s or %s, got %s", Archive, Log, quote(string(h.Format))))
	case err != nil || h.Format == "":
		return nil, r.damage(errors.New("it is not the first line of an archive or a log"))
	}
	return r, nil
}

// Format returns Archive or Log.
func (r *BatchReader) Format() Format { return r.open.Format }

// From returns the sender of all batches.
func (r *BatchReader) From() chain.Address { return r.open.From }

// Receipt returns the last receipt that was read, or nil.
func (r *BatchReader) Receipt() *chain.Receipt { return r.receipt }

// Waiting returns the batches that have no receipt so far, the oldest first.
func (r *BatchReader) Waiting() []Batch { return r.waiting }

// Continue returns a writer that appends to the file. Call it after Next has returned io.EOF, or an
// error with Cut, and after CheckRepeats. Before you write, remove the line that is cut, or end the last line.
func (r *BatchReader) Continue(to io.Writer) *BatchWriter { return continueFile(to, r.open) }

// items returns the number of files or lines that were read.
func (r *BatchReader) items() uint64 {
	n := r.open.after + r.open.tree.Size()
	if r.held {
		n++
	}
	return n
}

// provedItems returns the number of files or lines that have a receipt for their whole content.
func (r *BatchReader) provedItems() uint64 {
	next := r.open.after
	if len(r.waiting) > 0 {
		next = r.waiting[0].After
	}
	return min(r.proved.After+r.proved.Lines+r.proved.Files, next)
}

func (r *BatchReader) damage(why error) error { return &DamageError{Line: r.number, Err: why} }

// readLine returns the next line that is not blank.
func (r *BatchReader) readLine() ([]byte, error) {
	for r.lines.Scan() {
		r.read++
		r.number, r.marks = r.read, countMarks(r.lines.Bytes())
		if line := bytes.Trim(r.lines.Bytes(), " \t\r"); len(line) > 0 {
			return line, nil
		}
		if err := r.readEndOfLine(); err != nil {
			return nil, err
		}
	}
	switch err := r.lines.Err(); {
	case err == nil:
		return nil, io.EOF
	case errors.Is(err, bufio.ErrTooLong):
		return nil, &DamageError{Line: r.read + 1, Err: fmt.Errorf("it has more than %d bytes", MaxInputBytes)}
	default:
		return nil, err
	}
}

// join returns the value that begins with a line, in one line. If the value was indented, join reads
// its other lines. If that gives no value, the result is no JSON either.
func (r *BatchReader) join(line []byte) []byte {
	if line[0] != '{' || jsontext.Value(line).IsValid() {
		return line
	}
	rest := &laterLines{r: r, unread: append(bytes.Clone(line), '\n')}
	dec := jsontext.NewDecoder(rest)
	value, err := dec.ReadValue()
	if err != nil || len(bytes.TrimSpace(dec.UnreadBuffer()))+len(bytes.TrimSpace(rest.unread)) > 0 || value.Compact() != nil {
		return []byte("{")
	}
	return value
}

// laterLines gives a decoder at most one line for each read, so it takes none after its value.
type laterLines struct {
	r      *BatchReader
	unread []byte
	size   int
}

func (l *laterLines) Read(p []byte) (int, error) {
	if len(l.unread) == 0 {
		if l.size > MaxInputBytes || !l.r.lines.Scan() {
			return 0, io.EOF
		}
		l.r.read++
		l.unread = append(bytes.Clone(l.r.lines.Bytes()), '\n')
	}
	n := copy(p, l.unread)
	l.unread, l.size = l.unread[n:], l.size+n
	return n, nil
}

// Next returns the next leaf, or io.EOF. The leaf is valid until the next call. A line of a log may
// have several leaves, so count lines with NextLine.
func (r *BatchReader) Next() (*Leaf, error) {
	if r.failure != nil {
		return nil, r.failure
	}
	if r.held {
		r.open.tree.Add(r.hash)
		r.held, r.leaf, r.last = false, r.last, r.leaf
	}
	for {
		line, err := r.readLine()
		if err != nil {
			return nil, err
		}
		if !r.readCanonicalLeaf(line) {
			if isLeaf, err := r.readAny(r.join(line)); err != nil {
				return nil, err
			} else if !isLeaf {
				continue
			}
		}
		if err := r.takeLeaf(); err != nil {
			return nil, r.damage(err)
		}
		if r.held = true; r.open.tree.Size() == 0 {
			r.first = r.number
		}
		if r.onFile != nil && r.leaf.Path != "" && !r.leaf.IsGap() {
			r.onFile(r.leaf.Path)
		}
		return &r.leaf, nil
	}
}

// readCanonicalLeaf is the fast path, for a line as BatchWriter writes it.
func (r *BatchReader) readCanonicalLeaf(line []byte) bool {
	if len(line) < fieldsAt || !bytes.HasPrefix(line, []byte(checkField)) || !r.leaf.readFields(line[fieldsAt:]) {
		return false
	}
	r.encoded, r.hash = r.leaf.appendLine(r.encoded[:0])
	return bytes.Equal(r.encoded, line)
}

// readAny reads a line of any kind and layout.
func (r *BatchReader) readAny(line []byte) (isLeaf bool, err error) {
	var has struct {
		Salt        jsontext.Value `json:"salt"`
		Erased      jsontext.Value `json:"erased"`
		Root        jsontext.Value `json:"root"`
		Transaction jsontext.Value `json:"transaction"`
	}
	switch err = json.Unmarshal(line, &has); {
	case err != nil && r.lines.Err() != nil:
		return false, r.lines.Err()
	case err != nil && r.unended && r.number == r.read && r.mayBeCut:
		r.cutLine = r.number
		return false, io.EOF
	case err != nil && r.unended && r.number == r.read:
		return false, &DamageError{Line: r.number, Cut: true, Err: errors.New("the file ends in the middle of this line")}
	case err != nil:
		err = errors.New("it is not a JSON object")
	case has.Salt != nil:
		isLeaf, err = true, r.readLeaf(line)
	case has.Erased != nil:
		isLeaf, err = true, r.readErased(line)
	case has.Root != nil:
		err = r.readBatch(line)
	case has.Transaction != nil:
		err = r.readReceipt(line)
	default:
		err = errors.New("it is no item, batch or receipt")
	}
	if err != nil {
		return false, r.damage(err)
	}
	if !isLeaf && r.onLine != nil {
		err = r.onLine(line)
	}
	return isLeaf, err
}

func (r *BatchReader) readLeaf(line []byte) (err error) {
	var f leafFields
	if _, err := canonical.FromJSON(line, &f); err != nil {
		return err
	}
	if r.leaf, err = f.leaf(); err != nil {
		return err
	}
	if r.encoded, r.hash = r.leaf.appendLine(r.encoded[:0]); f.Check == nil || *f.Check != hex.EncodeToString(r.hash[:checkBytes]) {
		return errors.New("the item was changed: it does not have its checksum")
	}
	return r.leaf.setAgain(f.Again)
}

func (r *BatchReader) readErased(line []byte) error {
	var f struct {
		Again  *uint64    `json:"again,omitzero"`
		Erased chain.Hash `json:"erased"`
	}
	if _, err := canonical.FromJSON(line, &f); err != nil {
		return err
	}
	if r.leaf, r.hash = (Leaf{erased: f.Erased}), f.Erased; !r.leaf.IsErased() {
		return errors.New("want the hash of an erased item, got zeros")
	}
	return r.leaf.setAgain(f.Again)
}

func (r *BatchReader) readBatch(line []byte) error {
	var got Batch
	if _, err := canonical.FromJSON(line, &got); err != nil {
		return err
	}
	size := r.open.tree.Size()
	if size == 0 {
		return errors.New("the batch has no items before it")
	}
	if r.onBatch != nil {
		if err := r.onBatch(); err != nil {
			return err
		}
	}
	switch want := r.open.seal(); {
	case got.After != want.After || got.Previous != want.Previous:
		return fmt.Errorf("the batch does not continue the %s before it: a batch was removed, moved or replaced", count(want.After, "item"))
	case got.Files != want.Files || got.Lines != want.Lines:
		return fmt.Errorf("it records %s, but there are %d from line %d on", got.subject(), size, r.first)
	case got.Root != want.Root:
		return fmt.Errorf("the items from line %d on do not have the root of this batch: one was changed or moved", r.first)
	case len(r.waiting) == maxWaiting:
		return fmt.Errorf("more than %d batches have no receipt", maxWaiting)
	}
	r.waiting = append(r.waiting, got)
	r.batches++
	return nil
}

func (r *BatchReader) readReceipt(line []byte) error {
	receipt, err := ParseReceiptOfAnyVersion(line)
	if err != nil {
		return fmt.Errorf("the receipt was changed or forged: %w", err)
	}
	switch tx := &receipt.Transaction; {
	case tx.From != r.open.From:
		return fmt.Errorf("the receipt is from %s, but the first line names %s", tx.From, r.open.From)
	case len(r.waiting) > 0 && tx.Data == r.waiting[0].String():
		r.proved, r.waiting = r.waiting[0], r.waiting[1:]
	case r.proved.follows(tx.Data):
		return nil // somebody has appended it while the log went on
	case r.receipt == nil || tx.Data != r.receipt.Transaction.Data:
		return errors.New("the receipt is not that of the next batch: a line was removed, moved or replaced")
	}
	r.receipt, r.receiptLine = receipt, r.number
	if r.onReceipt != nil {
		return r.onReceipt(receipt)
	}
	return nil
}

// finish reads the rest of the file. An archive must have its receipt.
func (r *BatchReader) finish() error {
	for {
		switch _, err := r.Next(); {
		case err == nil:
		case !errors.Is(err, io.EOF):
			return err
		case r.open.Format == Archive && r.receipt == nil:
			return r.damage(errNoReceipt)
		default:
			return nil
		}
	}
}

var errNoReceipt = errors.New("the file ends after this line, without the receipt")
