package members

import (
	"bytes"
	"crypto/ed25519"
	"errors"
	"fmt"
	"slices"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/canonical"
	"github.com/lp2pnode/lp2pnode/internal/input"
)

const (
	// MaxMembers is how many nodes a group has at most, and how many invitations.
	MaxMembers = 4096
	// MaxBytes is the size of the largest document.
	MaxBytes = 2*MaxMembers*64 + 1024
)

// Document is a version of the list, as its owner has signed it.
type Document struct {
	Invited   []chain.Address `json:"invited"` // keys of invitations, with which new nodes connect
	Members   []chain.Address `json:"members"`
	Owner     chain.Address   `json:"owner"`
	Signature chain.Signature `json:"signature"`
	Version   uint64          `json:"version"`
}

// signedBytes returns the bytes that the owner signs.
func (d *Document) signedBytes(genesis chain.Hash) ([]byte, error) {
	return canonical.Marshal(struct {
		Chain   chain.Hash      `json:"chain"`
		Invited []chain.Address `json:"invited"`
		Members []chain.Address `json:"members"`
		Owner   chain.Address   `json:"owner"`
		Version uint64          `json:"version"`
	}{genesis, d.Invited, d.Members, d.Owner, d.Version})
}

// Line returns the document as peers and the data directory get it: canonical JSON and a line
// feed. Without a document, the line is empty.
func (d *Document) Line() []byte {
	if d == nil {
		return []byte("\n")
	}
	raw, err := canonical.Marshal(d)
	if err != nil {
		panic(fmt.Sprintf("members: encode the list: %v", err)) // addresses are ASCII
	}
	return append(raw, '\n')
}

// Parse reads the line of a document for the chain with this genesis hash, and checks its
// signature. It returns nil for an empty line.
func Parse(line []byte, genesis chain.Hash) (*Document, error) {
	if len(line) == 0 || len(line) > MaxBytes || line[len(line)-1] != '\n' {
		return nil, fmt.Errorf("want a line of at most %d bytes, got %d", MaxBytes, len(line))
	}
	if len(line) == 1 {
		return nil, nil
	}
	var d Document
	if err := canonical.Unmarshal(line[:len(line)-1], &d); err != nil {
		return nil, err
	}
	for _, list := range [][]chain.Address{d.Invited, d.Members} {
		if len(list) > MaxMembers || !slices.IsSorted(list) {
			return nil, fmt.Errorf("want at most %d addresses in order, got %d", MaxMembers, len(list))
		}
	}
	signed, err := d.signedBytes(genesis)
	if err != nil {
		return nil, err
	}
	key, err := d.Owner.Key()
	if err != nil || !ed25519.Verify(key, signed, d.Signature[:]) {
		return nil, fmt.Errorf("the list is not signed by its owner %q for this chain", d.Owner)
	}
	return &d, nil
}

// ParseFile is Parse for a file, which may have any form of JSON. An empty file is an error.
func ParseFile(text []byte, genesis chain.Hash) (*Document, error) {
	text = bytes.TrimSpace(input.Text(text))
	if len(text) == 0 {
		return nil, errors.New("the file is empty")
	}
	if len(text) > MaxBytes {
		return nil, fmt.Errorf("want at most %d bytes, got %d", MaxBytes, len(text))
	}
	line, err := canonical.FromJSON(text, new(Document))
	if err != nil {
		return nil, err
	}
	return Parse(append(line, '\n'), genesis)
}
