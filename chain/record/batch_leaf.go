package record

import (
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/canonical"
)

// Leaf is an item of a batch with its salt (protocol §9.1): a file, a line, or what is left of
// either after it was erased.
type Leaf struct {
	Path   string     // of a file: relative, with slashes
	Line   []byte     // a line without its end, unless SHA256 stands for it
	SHA256 chain.Hash // of a file, or of a line that has more than MaxLineBytes
	Size   uint64     // in bytes, with SHA256
	Salt   [16]byte   // random, and new for each leaf

	// Unended means that the log ends in this line, which has no line end, so it may go on. A receipt
	// file keeps this beside the leaf, where nobody signs it, so a writer also marks the salt.
	Unended bool

	erased  chain.Hash // the hash of the leaf, if nothing else is left
	afterCR bool       // the unended line has a last CR, which Line lacks
	again   bool       // it takes the place of the line before
}

// IsErased reports whether only the hash of the leaf is left.
func (l *Leaf) IsErased() bool { return l.erased != chain.Hash{} }

// sum returns the size and the SHA-256 of the item.
func (l *Leaf) sum() (uint64, chain.Hash) {
	if l.isHashed() {
		return l.Size, l.SHA256
	}
	return uint64(len(l.Line)), sha256.Sum256(l.Line)
}

func (l *Leaf) isHashed() bool { return l.Path != "" || l.SHA256 != chain.Hash{} }

// hasContentOf reports whether two items have the same bytes.
func (l *Leaf) hasContentOf(other *Leaf) bool {
	if !l.isHashed() && !other.isHashed() {
		return bytes.Equal(l.Line, other.Line)
	}
	size, sum := l.sum()
	otherSize, otherSum := other.sum()
	return size == otherSize && sum == otherSum
}

func checkPath(path string) error {
	valid := utf8.ValidString(path) && strings.IndexByte(path, 0) < 0
	for name := range strings.SplitSeq(path, "/") {
		valid = valid && name != "" && name != "." && name != ".."
	}
	if !valid {
		return fmt.Errorf("want a relative path in UTF-8, got %s", quote(path))
	}
	return nil
}

// Leaves are written and read by hand, because reflection takes longer than hashing a small file.
// leafFields is the general decoder, and FuzzLeaf holds the two together.

// appendFields appends the canonical JSON of the leaf without its first brace.
func (l *Leaf) appendFields(b []byte) []byte {
	switch {
	case l.Path != "":
		b, _ = jsontext.AppendQuote(append(b, `"path":`...), l.Path) // checkPath finds the only error
		b = append(b, ',')
	case l.isHashed():
	case utf8.Valid(l.Line):
		b, _ = jsontext.AppendQuote(append(b, `"line":`...), l.Line)
		b = append(b, ',')
	default:
		b = append(base64.StdEncoding.AppendEncode(append(b, `"line_base64":"`...), l.Line), `",`...)
	}
	b = hex.AppendEncode(append(b, `"salt":"`...), l.Salt[:])
	if !l.isHashed() {
		return append(b, `"}`...)
	}
	b = hex.AppendEncode(append(b, `","sha256":"`...), l.SHA256[:])
	return append(strconv.AppendUint(append(b, `","size":`...), l.Size, 10), '}')
}

const (
	checkField = `{"check":"`
	checkBytes = 4
	fieldsAt   = len(checkField) + 2*checkBytes + len(`",`) // in the line of a leaf
)

// appendLine appends the line of the leaf in a receipt file, and returns the hash of the leaf.
func (l *Leaf) appendLine(b []byte) ([]byte, chain.Hash) {
	if l.IsErased() {
		return append(hex.AppendEncode(append(b, `{"erased":"`...), l.erased[:]), `"}`...), l.erased
	}
	start := len(b)
	b = l.appendFields(append(b, checkField+"00000000\x00{"...)) // the last two bytes begin what is hashed
	line := b[start:]
	hash := sha256.Sum256(line[fieldsAt-2:])
	hex.Encode(line[len(checkField):], hash[:checkBytes])
	copy(line[fieldsAt-2:], `",`)
	return b, hash
}

// readFields reads what appendFields writes. It accepts other bytes too, so the caller must
// encode the leaf again and compare. It reuses the memory of l.Line.
func (l *Leaf) readFields(b []byte) bool {
	*l = Leaf{Line: l.Line[:0]}
	item, rest, found := bytes.CutLast(b, []byte(`"salt":"`))
	if !found {
		return false
	}
	item = bytes.TrimSuffix(item, []byte(","))
	var err error
	if text, ok := bytes.CutPrefix(item, []byte(`"path":`)); ok {
		l.Line, err = jsontext.AppendUnquote(l.Line, text)
		l.Path, l.Line = string(l.Line), l.Line[:0]
	} else if text, ok := bytes.CutPrefix(item, []byte(`"line":`)); ok {
		l.Line, err = jsontext.AppendUnquote(l.Line, text)
	} else if text, ok := bytes.CutPrefix(item, []byte(`"line_base64":`)); ok {
		l.Line, err = base64.StdEncoding.AppendDecode(l.Line, bytes.Trim(text, `"`))
	}
	if err != nil || !cutHex(&rest, "", l.Salt[:]) {
		return false
	}
	if cutHex(&rest, `","sha256":"`, l.SHA256[:]) {
		digits := bytes.TrimSuffix(bytes.TrimPrefix(rest, []byte(`","size":`)), []byte("}"))
		l.Size, err = strconv.ParseUint(string(digits), 10, 53)
	}
	return err == nil && (l.Path == "" || checkPath(l.Path) == nil)
}

// cutHex reads a prefix and the digits of to from the start of a text.
func cutHex(text *[]byte, prefix string, to []byte) bool {
	rest, ok := bytes.CutPrefix(*text, []byte(prefix))
	if !ok || len(rest) < 2*len(to) {
		return false
	}
	_, err := hex.Decode(to, rest[:2*len(to)])
	*text = rest[2*len(to):]
	return err == nil
}

// leafFields is a leaf in any JSON layout.
type leafFields struct {
	Again  *uint64     `json:"again,omitzero"` // only in the line of a receipt file
	Check  *string     `json:"check,omitzero"` // only in the line of a receipt file
	Line   *string     `json:"line,omitzero"`
	Base64 *string     `json:"line_base64,omitzero"`
	Path   *string     `json:"path,omitzero"`
	Salt   string      `json:"salt"`
	SHA256 *chain.Hash `json:"sha256,omitzero"`
	Size   *uint64     `json:"size,omitzero"`
}

// leaf returns the leaf, if the fields are those of one of its forms.
func (f leafFields) leaf() (l Leaf, err error) {
	if f.Path != nil {
		if err := checkPath(*f.Path); err != nil {
			return l, err
		}
	}
	f.Again, f.Check = nil, nil
	raw, err := canonical.Marshal(f)
	if err != nil || !l.readFields(raw[1:]) || !bytes.Equal(l.appendFields(nil), raw[1:]) {
		return l, errors.New("its fields are not those of a file or of a line")
	}
	return l, nil
}
