package abbrev

import (
	"iter"
	"slices"
)

// The bounds of a search.
const (
	MaxRows    = 100_000 // read from each index
	MaxMatches = 10      // of each kind
)

// Result is the response of GET /v1/lookup.
type Result struct {
	Matches  []Match `json:"matches" doc:"at most 10 of each kind"`
	Complete bool    `json:"complete" doc:"false if the search reached its bound, so that there may be further matches"`
}

// Match is a full value that an abbreviation stands for.
type Match struct {
	Kind   Kind    `json:"kind" enum:"block,transaction,account,sha256"`
	ID     string  `json:"id" doc:"the full hash or address"`
	Height *uint64 `json:"height,omitempty" doc:"of a block, or of the block that includes a transaction"`
}

// Search collects the values that match a pattern.
type Search struct {
	Pattern
	Rows int // the most values that one Scan reads

	Found   []string // each once, and at most MaxMatches
	Bounded bool     // there may be further matches
}

// Add keeps a value if it matches.
func (s *Search) Add(id string) {
	if !s.Matches(id) || slices.Contains(s.Found, id) {
		return
	}
	if len(s.Found) == MaxMatches {
		s.Bounded = true
		return
	}
	s.Found = append(s.Found, id)
}

// Scan adds the values of an index, and reports whether it reached their end. The caller sets Bounded
// if it did not, unless another index has the same values.
func (s *Search) Scan(ids iter.Seq2[string, error]) (ended bool, err error) {
	rows := 0
	for id, err := range ids {
		if err != nil || rows == s.Rows {
			return false, err
		}
		rows++
		s.Add(id)
		if s.Bounded && len(s.Found) == MaxMatches {
			return false, nil
		}
	}
	return true, nil
}
