package store

import (
	"bytes"
	"cmp"
	"errors"
	"iter"
	"math"
	"slices"
	"strings"

	"github.com/lp2pnode/lp2pnode/internal/records/logdata"
)

const (
	// maxListWork limits the search for one page, in bytes of list rows. Stepping to the next row
	// and looking one up count as stepWork and seekWork bytes.
	maxListWork = 2 << 20
	stepWork    = 32
	seekWork    = 1024

	// maxTermRows is how many rows a prefix may have to be looked up. A more frequent one is
	// searched in the list rows, because the rows of terms are not in the order of the chain.
	maxTermRows = 2000
)

// listSearch is one call of Records with All.
type listSearch struct {
	*recordSearch
	prefix    string // Prefix, folded
	low, high uint64 // the heights to search, without high
	work      int
}

func (s *listSearch) fill(page *RecordPage) error {
	tip, err := s.requiredHash(tipKey)
	if err != nil {
		return err
	}
	for _, part := range listedKeys {
		if listed, err := s.isListed(part, tip); !listed && (s.Logs != "" || bytes.Equal(part, listedKey)) {
			return cmp.Or(err, errNotListed)
		}
	}
	s.prefix = fold(s.Prefix)
	if err := s.setHeights(page.Height); err != nil || s.low >= s.high {
		return err
	}
	var last *TxPos // up to which the search is complete
	for list, err := range s.lists {
		if err != nil {
			return err
		}
		if s.work >= maxListWork {
			page.Next = last
			return nil
		}
		height, err := heightIn(list.key)
		if err != nil {
			return err
		}
		height &= logHeightMask
		positions, err := s.positions(height, list)
		if err != nil {
			return err
		}
		for _, at := range positions {
			if len(page.Records) >= s.Limit || s.exhausted() || s.work >= maxListWork {
				page.Next = last
				return nil
			}
			r, ok, err := s.match(at)
			if err != nil {
				return err
			}
			if last = &at; ok && s.hasPrefix(&r) {
				if err := s.followName(&r); err != nil {
					return err
				}
				page.Records = append(page.Records, r)
			} else {
				s.work += seekWork
			}
		}
		if last = (&TxPos{height, math.MaxUint32}); s.NewestFirst {
			last.Index = 0
		}
		s.work += stepWork + len(list.value)
	}
	return nil
}

// setHeights applies Since, Until and After.
func (s *listSearch) setHeights(tip uint64) (err error) {
	s.low, s.high = 0, tip+1
	if s.Since > 0 {
		s.low, err = s.firstHeightAt(s.Since)
	}
	if s.Until > 0 && err == nil {
		s.high, err = s.firstHeightAt(s.Until)
	}
	switch at := s.After; {
	case at == nil:
	case s.NewestFirst && at.Height < s.high:
		s.high = at.Height + min(at.Index, 1)
	case !s.NewestFirst:
		if s.low = max(s.low, min(at.Height, s.high)); s.low == at.Height && at.Index >= math.MaxUint32 {
			s.low++
		}
	}
	return err
}

// firstHeightAt returns the first block with records that is not older than a time, or else high.
// Each block is later than its parent.
func (s *listSearch) firstHeightAt(timestamp uint64) (uint64, error) {
	for r, err := range s.rows(numberKey(timeRow, timestamp), after(timeRow), false) {
		if err != nil {
			return 0, err
		}
		return heightIn(r.key)
	}
	return s.high, nil
}

// lists iterates over the list rows that may have records of the query. It reads the fewest that
// an index allows. A block without records may come as a row without a value.
func (s *listSearch) lists(yield func(row, error) bool) {
	if kind := logdata.Kind(s.Logs); kind != "" {
		s.rows(logKey(kind, s.low), logKey(kind, s.high), s.NewestFirst)(yield)
		return
	}
	heights, err := s.heights()
	switch {
	case err != nil:
		yield(row{}, err)
	case heights == nil:
		s.rows(numberKey(listRow, s.low), numberKey(listRow, s.high), s.NewestFirst)(yield)
	default:
		for height, err := range heights {
			list := row{key: numberKey(listRow, height)}
			if err == nil {
				list.value, err = s.get(list.key)
			}
			if errors.Is(err, ErrNotFound) {
				err = nil
			}
			if !yield(list, err) {
				return
			}
			s.work += seekWork
		}
	}
}

// heights returns the heights that an index has for the query, or nil if none helps.
func (s *listSearch) heights() (iter.Seq2[uint64, error], error) {
	if s.prefix != "" {
		if heights, err := s.heightsOfPrefix(); heights != nil || err != nil {
			return heights, err
		}
	}
	switch {
	case s.From != "":
		public, err := s.From.Key()
		return s.heightsOf(accountTxRow, public), err
	case s.Organisation != "":
		return s.heightsOf(organisationRow, subjectKey(s.Organisation)), nil
	}
	return nil, nil
}

func (s *listSearch) term() []byte { return []byte(s.prefix[:min(len(s.prefix), maxTermBytes)]) }

// heightsOfPrefix returns nil if the prefix has more than maxTermRows rows.
func (s *listSearch) heightsOfPrefix() (iter.Seq2[uint64, error], error) {
	first := append([]byte{termRow}, s.term()...)
	rows := s.rows(first, append(slices.Clone(first), 0xff), false) // UTF-8 has no such byte
	heights, err := collect(rows, maxTermRows+1, func(key, _ []byte) (uint64, error) { return heightIn(key) })
	if err != nil || len(heights) > maxTermRows {
		return nil, err
	}
	slices.Sort(heights)
	if heights = slices.Compact(heights); s.NewestFirst {
		slices.Reverse(heights)
	}
	return func(yield func(uint64, error) bool) {
		for _, height := range heights {
			if s.low <= height && height < s.high && !yield(height, nil) {
				return
			}
		}
	}, nil
}

// heightsOf iterates over the heights in the index rows of an account or an organisation. It reads
// one row of each height.
func (s *listSearch) heightsOf(kind byte, of []byte) iter.Seq2[uint64, error] {
	return func(yield func(uint64, error) bool) {
		for low, high := s.low, s.high; low < high; {
			rows := s.rows(txPosKey(kind, of, TxPos{Height: low}), txPosKey(kind, of, TxPos{Height: high}), s.NewestFirst)
			next, err := collect(rows, 1, func(key, _ []byte) (TxPos, error) { return splitTxPos(key) })
			if err != nil {
				yield(0, err)
			}
			if err != nil || len(next) == 0 || !yield(next[0].Height, nil) {
				return
			}
			if s.NewestFirst {
				high = next[0].Height
			} else {
				low = next[0].Height + 1
			}
		}
	}
}

// positions returns the records of a list row that the query may select, in its order. The row has
// only a checksum of each sender, and the beginning of long names.
func (s *listSearch) positions(height uint64, list row) (found []TxPos, _ error) {
	sender, term := senderSum(s.From), s.term()
	for e, err := range listEntries(list) {
		switch at := s.After; {
		case err != nil:
			return nil, err
		case at != nil && at.Height == height && (e.index == at.Index || e.index > at.Index == s.NewestFirst):
		case s.From != "" && e.sender != sender:
		case s.Organisation != "" && string(e.organisation) != s.Organisation:
		case bytes.HasPrefix(e.name, term) || bytes.HasPrefix(e.subject, term):
			found = append(found, TxPos{height, e.index})
		}
	}
	if s.NewestFirst {
		slices.Reverse(found)
	}
	return found, nil
}

func (s *listSearch) hasPrefix(r *Record) bool {
	return strings.HasPrefix(fold(r.Subject), s.prefix) || r.File != nil && strings.HasPrefix(fold(r.File.Name), s.prefix)
}
