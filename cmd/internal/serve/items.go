package serve

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"net/http"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/canonical"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/internal/records/loglink"
)

// postItem is POST /v1/items.
func (s *Server) postItem(w http.ResponseWriter, r *http.Request) {
	s.respond(w, r, s.itemRequest, "there is no proof: %v; repeat the request")
}

// itemRequest is the prover of items.
func (s *Server) itemRequest(r *http.Request) (proof, error) {
	wanted, _, err := s.readRequest(r)
	if err != nil {
		return nil, err
	}
	leaf, err := newLeaf(wanted.Record)
	if err != nil {
		return nil, err
	}
	kind := textItem
	if wanted.File != nil {
		kind = fileItem
	}
	ctx, cancel := s.withTimeout(r)
	defer cancel()
	return s.aggregator.prove(ctx, kind, leaf)
}

// recordBatch records the root of a batch, and returns its receipt as canonical JSON.
func (s *Server) recordBatch(ctx context.Context, data string) ([]byte, error) {
	sent, receipt, err := s.send(ctx, data)
	if err == nil {
		return receipt.appendTo(nil), nil
	}
	if ctx.Err() != nil {
		return nil, errStopping
	}
	s.recorder.warn.Do(func() { s.Log().Warn("a batch of items has no receipt", "error", err) })
	if p := refusalOf(sent); p != nil {
		return nil, p
	}
	return nil, err
}

// leafFields is the leaf of a file, of a line, or of a line by its hash (protocol §9.1).
type leafFields struct {
	Line   string     `json:"line,omitzero"`
	Path   string     `json:"path,omitzero"`
	Salt   string     `json:"salt"`
	SHA256 chain.Hash `json:"sha256,omitzero"`
	Size   *uint64    `json:"size,omitzero"`
}

// newLeaf returns the leaf of a text or a file, with a new salt. Errors are of type *problem.
func newLeaf(wanted record.Record) ([]byte, error) {
	leaf := leafFields{Salt: newSalt()}
	switch f := wanted.File; {
	case wanted.Subject != "":
		return nil, invalid("an item cannot have a subject, because the chain does not see items: leave it out, or send the request to /v1/records")
	case f == nil && len(wanted.Text) > record.MaxLineBytes:
		leaf.SHA256, leaf.Size = sha256.Sum256([]byte(wanted.Text)), new(uint64(len(wanted.Text)))
	case f == nil:
		leaf.Line = wanted.Text
	case f.Name == "." || f.Name == "..":
		return nil, invalid("name: want the name of a file, got %q, which names a directory", f.Name)
	case f.SHA256 == chain.Hash{}: // in a leaf, it stands for a file that could not be read
		return nil, invalid("file.sha256: want the hash of the file's content, got only zeros")
	default:
		leaf.Path, leaf.SHA256, leaf.Size = f.Name, f.SHA256, &f.Size
	}
	raw, err := canonical.Marshal(leaf)
	if err != nil {
		return nil, invalid("%v", err)
	}
	return raw, nil
}

// newSalt returns a random salt in hex that has neither the mark of a restarted log nor that of an unended line.
func newSalt() string {
	for {
		var salt [16]byte
		_, _ = rand.Read(salt[:]) // never fails
		if !loglink.HasLostMark(salt) && !loglink.HasUnendedMark(salt) {
			return hex.EncodeToString(salt[:])
		}
	}
}
