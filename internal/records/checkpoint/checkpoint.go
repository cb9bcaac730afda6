// Package checkpoint reads the C2SP formats by which witnesses vouch for the history of a chain:
// policies, checkpoints, cosignatures and proofs (protocol §9.6). It is pure.
package checkpoint

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/transparency-dev/formats/log"
	cosignature "github.com/transparency-dev/formats/note"
	"golang.org/x/mod/sumdb/note"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/input"
)

// MaxBytes limits a policy, a checkpoint and a proof. It has space for 64 witnesses with ML-DSA.
const MaxBytes = 256 << 10

const (
	maxSize = 1<<53 - 1       // as for all numbers of the protocol
	maxTime = 253_402_300_799 // the end of the year 9999, in Unix seconds
)

// Checkpoint is a checkpoint that a log of a policy has signed.
type Checkpoint struct {
	Origin string
	Size   uint64     // it holds the blocks below this height
	Root   chain.Hash // the history_root of the block at that height

	Cosigned map[string]time.Time // by the names that the policy gives its witnesses
	Raw      []byte               // its text with all signatures, also those by unknown keys
}

// Text returns the three lines that a log signs.
func Text(origin string, size uint64, root chain.Hash) string {
	return string(log.Checkpoint{Origin: origin, Size: size, Hash: root[:]}.Marshal())
}

// Open reads a checkpoint, and checks all signatures by keys of the policy. One must be that of a
// log. [Policy.Quorum] says whether the cosignatures are enough.
func (p *Policy) Open(raw []byte) (*Checkpoint, error) {
	raw, err := plainText(raw)
	if err != nil {
		return nil, err
	}
	verifiers := slices.Clone(p.Logs)
	for _, w := range p.Witnesses {
		verifiers = append(verifiers, w.Key)
	}
	n, err := note.Open(raw, note.VerifierList(verifiers...))
	if unknown, ok := errors.AsType[*note.UnverifiedNoteError](err); ok {
		n = unknown.Note
	} else if bad, ok := errors.AsType[*note.InvalidSignatureError](err); ok {
		return nil, fmt.Errorf("the signature of %s is wrong", bad.Name)
	} else if err != nil {
		return nil, errors.New("it is no checkpoint: want three lines, an empty one, and at most 100 signatures")
	}
	var body log.Checkpoint
	if _, err := body.Unmarshal([]byte(n.Text)); err != nil || len(body.Hash) != len(chain.Hash{}) || body.Size > maxSize || string(body.Marshal()) != n.Text {
		return nil, errors.New("it is no checkpoint: want the three lines origin, size and root")
	}
	if !slices.ContainsFunc(p.Logs, func(key note.Verifier) bool { return key.Name() == body.Origin && signatureBy(n, key) != nil }) {
		return nil, fmt.Errorf("the policy does not have the key of its log %.100q", body.Origin)
	}
	c := &Checkpoint{Origin: body.Origin, Size: body.Size, Root: chain.Hash(body.Hash), Cosigned: map[string]time.Time{}, Raw: raw}
	for _, w := range p.Witnesses {
		if s := signatureBy(n, w.Key); s != nil {
			if at, err := cosignature.CoSigV1Timestamp(*s); err == nil && at.Unix() > 0 && at.Unix() <= maxTime {
				c.Cosigned[w.Name] = at.UTC()
			}
		}
	}
	return c, nil
}

func signatureBy(n *note.Note, key note.Verifier) *note.Signature {
	for i, s := range n.Sigs {
		if s.Name == key.Name() && s.Hash == key.KeyHash() {
			return &n.Sigs[i]
		}
	}
	return nil
}

// plainText undoes what editors and mail programs do to a text. No signed line has a CR.
func plainText(raw []byte) ([]byte, error) {
	text, err := input.ReadAll(bytes.NewReader(raw), MaxBytes)
	if errors.Is(err, input.ErrTooLarge) {
		return nil, fmt.Errorf("it is %w", err)
	} else if err != nil {
		return nil, err
	}
	lines := strings.Split(strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(string(text)), "\n")
	for i := range lines {
		lines[i] = strings.TrimRight(lines[i], " \t")
	}
	return []byte(strings.TrimRight(strings.Join(lines, "\n"), "\n") + "\n"), nil
}
