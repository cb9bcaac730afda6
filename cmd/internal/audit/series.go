package audit

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"os"
	"slices"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client/job"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/cmd/internal/audit/pairing"
	"github.com/lp2pnode/lp2pnode/internal/records/loglink"
	"github.com/lp2pnode/lp2pnode/internal/recoveries/guard"
)

// SeriesOptions say what to demand of a series of logs.
type SeriesOptions struct {
	// Path is the directory that has the logs, also in its subdirectories. If it is empty, no log is
	// compared. Trust, TLogProof, Text, FileName, Exclude, Content and Receipt must not be set.
	job.VerifyOptions

	Period    Period
	Numbering loglink.Numbering // if it is not empty, it replaces what the recorder has signed

	ExcludeFiles []string // patterns for the files below Path that are left out
}

// SeriesVerdict says from when to when a series of logs is unbroken.
type SeriesVerdict struct {
	Verdict
	From         chain.Address `json:"from"`
	Organisation string        `json:"organisation,omitempty"` // for which the key wrote, if that is proved
	Name         string        `json:"name,omitempty"`         // that the key has signed in the last start

	// Since and Until are the block times at which the first checked log began, and up to which the
	// last one is on record.
	Since time.Time `json:"since,omitzero"`
	Until time.Time `json:"until,omitzero"`

	Logs    []SeriesLog `json:"logs"`              // those that were checked, in the signed order
	Earlier *Span       `json:"earlier,omitempty"` // the numbers of the logs before them, which are gone or outside the period

	Exceptions []Exception `json:"exceptions,omitempty"` // of a VALID verdict without a node

	Batches *Totals `json:"batches,omitempty"` // nil unless a node has listed them
}

// SeriesLog is one log of a series.
type SeriesLog struct {
	Number  uint64    `json:"number,omitzero"`   // zero if it has no start
	Receipt string    `json:"receipt,omitempty"` // its receipt file, unless that is missing
	File    string    `json:"file,omitempty"`    // the file that was compared with it
	Lines   uint64    `json:"lines"`             // that have a receipt
	Since   time.Time `json:"since,omitzero"`    // the block time of its start, or else of its first batch
	Until   time.Time `json:"until,omitzero"`    // the block time of its last batch
}

// log is a log that a receipt file or a start tells of.
type log struct {
	*outline // nil if the receipt file is missing
	start    *start
	pairing.Match
	proved uint64 // lines
}

// begin returns the place of the log in the chain. That is zero if nothing of it is on record yet.
func (l *log) begin() position {
	if l.start != nil {
		return l.start.position
	}
	return l.began
}

// firstBatch returns the hash by which the chain knows the log, or zero if it has no batch yet.
func (l *log) firstBatch() chain.Hash {
	if l.outline != nil {
		return l.first
	}
	return l.start.First
}

func (l *log) isRestart() bool { return l.start != nil && l.start.Reason == loglink.Lost }

// series builds a SeriesVerdict.
type series struct {
	SeriesOptions
	findings
	running      string // the path of the receipt file of the running log
	key          chain.Address
	organisation string // that the verdicts have proved
	asked        bool   // Client is to find links and later logs
	silent       error  // why it has not
	behind       string // why it lagged when the audit began, or ""
	revoked      bool   // the node has closed the period, because the key can record no more
	end          ledgerEnd
	seed         maphash.Seed

	outlines []*outline // in the order of their names
	links    links
	logs     []*log // in the signed order
	files    []*logFile
	pairs    pairing.Result
	lo, hi   int // the first and the last of logs that the verdict is about

	totals       *Totals
	unlisted     findings // about the batches that the node has for the period, and that are not accounted for
	lastRecorded position // the key's last batch among those
}

// Series checks that no line is missing from the logs that one recorder has made of a file across its
// rotations. receiptFile is one of their receipt files, and the others and the links file lie beside
// it. Series reads one file at a time, and keeps a few hundred bytes of each. With a node, it also keeps
// the hash of each batch.
//
// Without Period.Since, the check begins with the oldest log that is still there. Without Period.Until,
// it includes the running log. An error means that there is no verdict.
func Series(ctx context.Context, receiptFile string, o SeriesOptions) (*SeriesVerdict, error) {
	const tries = 3
	ctx, refused := guard.Only(ctx, o.Recoveries...)
	for try := 1; ; try++ {
		s := &series{SeriesOptions: o, seed: maphash.MakeSeed()}
		s.links = links{starts: map[loglink.Start]*start{}, ends: map[chain.Hash]*link{}, previous: map[chain.Hash]bool{}}
		s.asked = o.Client != nil && (!o.IfNeeded || o.Genesis == nil || o.Current)
		if err := s.gather(ctx, receiptFile); err != nil {
			return nil, cmp.Or(ctx.Err(), err)
		}
		s.check(ctx)
		if ctx.Err() != nil {
			return nil, ctx.Err()
		} else if len(s.findings) == 0 || try == tries || !s.wasRotated() {
			s.addUnnamedRecoveries(refused.Unnamed())
			v := s.verdict()
			v.explainRecoveries(refused.Unnamed())
			return v, nil
		}
	}
}

// gather reads all files, and puts the logs into their order.
func (s *series) gather(ctx context.Context, receiptFile string) error {
	running, paths, err := receiptFiles(receiptFile)
	if err != nil {
		return err
	}
	var named, newest chain.Address
	for _, path := range paths {
		o := readStart(ctx, path)
		s.outlines, newest = append(s.outlines, o), cmp.Or(o.from, newest)
		if path == receiptFile {
			named = o.from
		}
	}
	if newest == "" {
		return s.outlines[0].whyNoLog()
	}
	s.running, s.key = running, cmp.Or(s.From, named, newest)
	s.askAboutLag(ctx)
	s.askAboutEnd(ctx)
	if err := s.readLinks(ctx, loglink.FileName(running)); err != nil {
		return err
	}
	for _, o := range s.outlines {
		s.askForLinks(ctx, o.first)
	}
	for _, o := range slices.Backward(s.outlines) { // a salt must not be newer than the late lines that it counts
		o.keepsBatches = s.asked
		o.readAll(ctx, s.seed, s.links.names)
		s.vouch(ctx, o)
		for batch := range o.linked {
			s.askForLinks(ctx, batch)
		}
		if _, isLinked := o.linked[o.last]; !isLinked {
			s.askForLinks(ctx, o.last)
		}
	}
	s.order()
	if s.Path != "" {
		err = s.pairFiles(ctx)
	}
	return err
}

func (o *outline) whyNoLog() error {
	if errors.As(o.err, new(*record.DamageError)) {
		return fmt.Errorf("%s is damaged or %w: %w", o.path, errNoLog, o.err)
	}
	return o.err
}

// order makes a log of each receipt file and each start. The recorder begins a log only when the one
// before is on record, so their places in the chain are their order. Of two copies of a receipt file, it
// takes the longer one.
func (s *series) order() {
	byFirst := map[chain.Hash]*log{}
	for _, o := range s.outlines {
		switch l := byFirst[o.first]; {
		case o.from != s.key: // a new key begins a new series
		case o.first == chain.Hash{}:
			if o.err == nil && o.Text.Lines > 0 {
				s.logs = append(s.logs, &log{outline: o})
			}
		case l == nil:
			byFirst[o.first] = &log{outline: o}
			s.logs = append(s.logs, byFirst[o.first])
		case o.err == nil && (l.err != nil || o.sealed > l.sealed):
			l.outline = o
		}
	}
	for _, begun := range s.links.starts {
		if l := byFirst[begun.First]; l == nil {
			byFirst[begun.First] = &log{start: begun}
			s.logs = append(s.logs, byFirst[begun.First])
		} else if l.start == nil || begun.before(l.start.position) {
			l.start = begun
		}
	}
	slices.SortStableFunc(s.logs, func(a, b *log) int {
		at, other := a.begin(), b.begin()
		return cmp.Or(cmp.Compare(at.height-1, other.height-1), cmp.Compare(at.index, other.index)) // so height 0 comes last
	})
}

// wasRotated reports whether files have got other names during the check.
func (s *series) wasRotated() bool {
	_, paths, err := receiptFiles(s.running)
	if err == nil && !slices.EqualFunc(paths, s.outlines, func(path string, o *outline) bool { return path == o.path }) {
		return true
	}
	return slices.ContainsFunc(s.files, func(f *logFile) bool {
		info, _ := os.Stat(f.Path) // nil is no file
		return f.info != nil && !os.SameFile(info, f.info)
	})
}

func (s *series) verdict() *SeriesVerdict {
	v := &SeriesVerdict{Verdict: decide(s.findings), From: s.key, Organisation: s.organisation, Logs: []SeriesLog{}, Batches: s.totals}
	for _, l := range s.checked() {
		about := SeriesLog{Lines: l.proved, Since: l.begin().time}
		if l.start != nil {
			about.Number, v.Name = l.start.Number, l.start.Name
		}
		if l.outline != nil {
			about.Receipt, about.Until = l.path, l.ended.time
		}
		if l.File != nil {
			about.File = l.File.Path
		}
		if about.Until.After(v.Until) {
			v.Until = about.Until
		}
		v.Logs = append(v.Logs, about)
	}
	if len(v.Logs) > 0 {
		v.Since = v.Logs[0].Since
	}
	if len(v.Logs) > 0 && v.Logs[0].Number > 1 {
		v.Earlier = &Span{1, v.Logs[0].Number - 1}
	}
	if v.Result == record.Valid {
		v.Exceptions = s.exceptions()
	}
	s.addWords(v)
	v.adviseToAccept(s.Options)
	return v
}
