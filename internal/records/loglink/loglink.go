// Package loglink encodes the records that link the logs of a series, and reads the file that holds
// their receipts (protocol §9.10). A series is what one recorder has made of a log across its rotations.
package loglink

import (
	"bytes"
	"crypto/sha256"
	"strings"
	"unicode"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/canonical"
)

// The values of the field "type" in the two records.
const (
	StartType = "lp2p.log-start"
	EndType   = "lp2p.log-end"
)

const (
	maxNameBytes   = 256 // as for a subject
	maxRecordBytes = 1024
)

// StartReason says why a log has begun.
type StartReason string

// The reasons for a start.
const (
	// First means that the log has no predecessor.
	First StartReason = "first"
	// Rotated means that the predecessor has ended, and that nothing lies between the two logs.
	Rotated StartReason = "rotated"
	// Lost means that the recorder had to begin again: recorded lines were changed or removed, the
	// receipt file was damaged, or a file between the two logs could not be recorded.
	Lost StartReason = "lost"
)

// Numbering says how a rotation counts the files that have a number and no date.
type Numbering string

// The numberings. Without one, a number after a dot descends and any other number ascends.
const (
	Descending Numbering = "descending" // the newest file has the lowest number, as with logrotate
	Ascending  Numbering = "ascending"  // the newest file has the highest number, as with Log4j
)

// LostMark begins each salt in a log that has begun as Lost.
const LostMark = "lost"

// HasLostMark reports whether a salt begins with LostMark.
func HasLostMark(salt [16]byte) bool { return bytes.HasPrefix(salt[:], []byte(LostMark)) }

// HashOf returns the hash by which a link names a batch, given the data of that batch.
func HashOf(batch string) chain.Hash { return sha256.Sum256([]byte(batch)) }

// Start is the record that a log has begun.
type Start struct {
	First     chain.Hash  `json:"first"`              // of the log's first batch
	Name      string      `json:"name,omitzero"`      // the subject under which the series is recorded, if any
	Number    uint64      `json:"number"`             // of the log in its series, from 1
	Numbering Numbering   `json:"numbering,omitzero"` // of the rotated files, if it is not what their names suggest
	Previous  chain.Hash  `json:"previous,omitzero"`  // of the predecessor's last batch; with Lost it may be zero
	Reason    StartReason `json:"reason"`
}

// End is the record that a log has been rotated away. It does not forbid further batches.
type End struct {
	Last chain.Hash `json:"last"` // of the last batch that the log had at that time
}

type typedStart struct {
	Start
	Type string `json:"type"`
}

type typedEnd struct {
	End
	Type string `json:"type"`
}

// String returns the record as the data of a transaction. Name must be a valid subject or empty.
func (s Start) String() string { return encode(typedStart{s, StartType}) }

// String returns the record as the data of a transaction.
func (e End) String() string { return encode(typedEnd{e, EndType}) }

func encode(record any) string {
	data, _ := canonical.Marshal(record) // only a name that is not UTF-8 can fail
	return string(data)
}

// ParseStart reads the data of a transaction as a Start. It returns false for any other text.
func ParseStart(data string) (Start, bool) {
	var s typedStart
	if !decode(data, StartType, &s) || !s.isValid() {
		return Start{}, false
	}
	return s.Start, true
}

// ParseEnd reads the data of a transaction as an End. It returns false for any other text.
func ParseEnd(data string) (End, bool) {
	var e typedEnd
	if !decode(data, EndType, &e) || e.Last == (chain.Hash{}) {
		return End{}, false
	}
	return e.End, true
}

// decode accepts only canonical JSON, in which the type is the last field of both records.
func decode(data, recordType string, to any) bool {
	if len(data) > maxRecordBytes || !strings.HasSuffix(data, `,"type":"`+recordType+`"}`) {
		return false
	}
	return canonical.Unmarshal([]byte(data), to) == nil
}

func (s Start) isValid() bool {
	if s.First == (chain.Hash{}) || len(s.Name) > maxNameBytes || strings.ContainsFunc(s.Name, unicode.IsControl) {
		return false
	}
	if s.Numbering != "" && s.Numbering != Ascending && s.Numbering != Descending {
		return false
	}
	hasPrevious := s.Previous != chain.Hash{}
	switch s.Reason {
	case First:
		return s.Number == 1 && !hasPrevious
	case Rotated:
		return s.Number > 1 && hasPrevious
	case Lost:
		return s.Number > 1
	}
	return false
}
