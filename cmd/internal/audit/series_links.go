package audit

import (
	"context"
	"errors"
	"io/fs"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/internal/records/loglink"
	"github.com/lp2pnode/lp2pnode/internal/records/walk"
	"github.com/lp2pnode/lp2pnode/internal/safefile"
)

// link is the place of a start or an end whose receipt is not known to be false.
type link struct {
	position
	doubts findings // of its receipt; they count if the verdict depends on the link

	organisation string // that its receipt proves
}

// replaces reports whether a later receipt of the same record counts. The recorder adds one if a recovery
// has given up the block of the first.
func (l *link) replaces(earlier *link) bool { return len(l.doubts) <= len(earlier.doubts) }

type start struct {
	link
	loglink.Start
}

// links has the starts and ends of a series.
type links struct {
	starts   map[loglink.Start]*start
	ends     map[chain.Hash]*link // by the last batch
	previous map[chain.Hash]bool  // the batches that a start continues
	damage   findings             // the lines of the links file that prove nothing
	where    string               // names the links file, and says if it is missing or empty
}

func (l *links) names(batch chain.Hash) bool { return l.ends[batch] != nil || l.previous[batch] }

// readLinks verifies each line of the links file. A series of an earlier release has no such file.
func (s *series) readLinks(ctx context.Context, path string) error {
	s.links.where = path
	f, err := safefile.OpenRegular(path)
	if errors.Is(err, fs.ErrNotExist) {
		s.links.where += ", which is missing"
		return nil
	} else if err != nil {
		return err
	}
	defer f.Close()
	if info, err := f.Stat(); err == nil && info.Size() == 0 {
		s.links.where += ", which is empty"
	}
	for l, err := range loglink.Read(walk.UntilDone(ctx, f)) {
		if damage, ok := errors.AsType[*loglink.DamageError](err); ok {
			s.links.damage.add(record.NotValid, record.CodeDamaged, Finding{Receipt: path, Lines: &Span{damage.Line, damage.Line}})
			continue
		} else if err != nil {
			return err
		}
		if err := s.addLink(ctx, l.Receipt, Finding{Receipt: path, Lines: &Span{l.Line, l.Line}}); err != nil {
			return err
		}
	}
	return nil
}

// addLink verifies the receipt of a start or an end, and keeps the link unless it is false or of another key.
func (s *series) addLink(ctx context.Context, r *chain.Receipt, about Finding) error {
	if r.Transaction.From != s.key {
		return nil
	}
	v, err := verifyReceipt(ctx, about.Receipt, r.Canonical(), s.VerifyOptions)
	if err != nil {
		return err
	}
	l := link{position: positionOf(r), organisation: v.Organisation}
	l.doubts.passOn(v, about, record.CodeNotCompared)
	for i, f := range l.doubts { // They count only if the link belongs to a checked log.
		if f.Code == record.CodeStolen {
			l.doubts[i].Result = s.ResultOf(f.Code)
		}
	}
	if v.Result == record.NotValid {
		s.links.damage = append(s.links.damage, l.doubts...)
	} else if begun, ok := loglink.ParseStart(r.Transaction.Data); ok {
		if known := s.links.starts[begun]; known == nil || l.replaces(&known.link) {
			s.links.starts[begun] = &start{l, begun}
		}
		s.links.previous[begun.Previous] = true
	} else if end, ok := loglink.ParseEnd(r.Transaction.Data); ok {
		if known := s.links.ends[end.Last]; known == nil || l.replaces(known) {
			s.links.ends[end.Last] = &l
		}
	}
	return nil
}

// askForLinks adds the links of the key that name a batch, and that only the node has. After the node
// has failed once, it is not asked again.
func (s *series) askForLinks(ctx context.Context, batch chain.Hash) {
	if !s.hasNode() || batch == (chain.Hash{}) {
		return
	}
	for m, err := range s.Client.MentionsFrom(ctx, batch, s.key) {
		begun, isStart := loglink.ParseStart(m.Data)
		end, isEnd := loglink.ParseEnd(m.Data)
		isNew := isStart && (begun.First == batch || begun.Previous == batch) && s.links.starts[begun] == nil ||
			isEnd && end.Last == batch && s.links.ends[batch] == nil
		if err == nil && isNew && (m.Final || m.Confirmations >= client.SettledConfirmations) {
			var r *chain.Receipt
			if r, err = s.Client.Receipt(ctx, m.ID); err == nil {
				err = s.addLink(ctx, r, Finding{Receipt: "transaction " + m.ID.String()})
			}
		}
		if err != nil {
			s.silent = err
			return
		}
	}
}
