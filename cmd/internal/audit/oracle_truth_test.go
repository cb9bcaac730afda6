package audit_test

// What has really happened is read from the recorders' own files and from the blocks.

import (
	"bytes"
	"os"
	"slices"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/cmd/internal/audit"
	"github.com/lp2pnode/lp2pnode/internal/records/loglink"
	"github.com/lp2pnode/lp2pnode/internal/records/logtest"
	"github.com/lp2pnode/lp2pnode/internal/records/receiptfile"
)

// trueLog is what a receipt file has once had. A clone has its own copy of each log.
type trueLog struct {
	*home
	first     chain.Hash
	batches   map[chain.Hash]bool
	texts     []string
	began     time.Time
	restarted bool
}

// trueLine is a line that a block has recorded.
type trueLine struct {
	log  *trueLog
	text string
	at   time.Time
	late bool // a later log had begun, or its start names an earlier batch

	isBranch bool // the auditor may lack it although a copy of its log has expired
}

// strand is the logs that starts link to each other.
type strand struct {
	of    *home // any that has recorded one of the logs
	names []string
}

func firstBatchOf(receipts []byte) (first chain.Hash) {
	if b, _ := receiptfile.FirstBatch(bytes.NewReader(receipts)); b.Lines > 0 {
		first = loglink.HashOf(b.String())
	}
	return first
}

// readReceipts remembers the lines of each log, before an event can remove them.
func (h *history) readReceipts() {
	for _, path := range logtest.ReceiptFiles(receiptIn(h.root)) {
		text, _ := os.ReadFile(path)
		first := firstBatchOf(text)
		if first == (chain.Hash{}) {
			continue
		}
		at := slices.IndexFunc(h.logs, func(l *trueLog) bool { return l.home == h.home && l.first == first })
		if at < 0 {
			at = len(h.logs)
			h.logs = append(h.logs, &trueLog{home: h.home, first: first, batches: map[chain.Hash]bool{}})
		}
		l, texts := h.logs[at], logtest.ReadRecorded(path).Lines
		l.texts = append(l.texts, texts[min(len(l.texts), len(texts)):]...)
		r := must(record.NewBatchReader(bytes.NewReader(text)))
		for err := error(nil); err == nil; {
			_, err = r.Next()
			for _, b := range r.Waiting() {
				l.batches[loglink.HashOf(b.String())] = true
			}
			if r.Receipt() != nil {
				l.batches[loglink.HashOf(r.Receipt().Transaction.Data)] = true
			}
		}
	}
}

// logsWith returns the logs that have a batch. It returns none for that of a neighbour.
func (h *history) logsWith(batch chain.Hash) []*trueLog {
	return slices.DeleteFunc(slices.Clone(h.logs), func(l *trueLog) bool { return !l.batches[batch] })
}

// readChain finds out from the blocks when each line was recorded, and under which names.
func (h *history) readChain() {
	h.mined = append(h.mined, h.node.takeMined()...)
	h.logNames = map[chain.Hash][]string{}
	h.strands = map[chain.Hash]*strand{}
	for _, l := range h.logs {
		h.strands[l.first] = &strand{of: l.home}
	}
	latest, ended := map[*home]*trueLog{}, map[*trueLog]bool{}
	previous := map[chain.Hash]bool{} // the batches that a start names
	for _, tx := range h.mined {
		if start, ok := loglink.ParseStart(tx.Data); ok && start.Previous != (chain.Hash{}) {
			previous[start.Previous] = true
			if before := h.logsWith(start.Previous); len(before) > 0 {
				h.strands[start.First] = h.strands[before[0].first]
			}
		}
	}
	for _, tx := range h.mined {
		start, _ := loglink.ParseStart(tx.Data) // zero for any other record
		for _, l := range h.logsWith(start.First) {
			l.began = tx.at
			l.restarted = start.Reason == loglink.Lost
			latest[l.home] = l
			if l.restarted && !l.lost {
				h.restarts = append(h.restarts, start)
			}
		}
		h.noteName(start.First, start.Name)
		if r := record.Parse(tx.Data); r.Subject != "" {
			h.noteName(loglink.HashOf(r.Text), r.Subject)
		}
		b, _ := record.ParseBatch(tx.Data)
		for _, l := range h.logsWith(loglink.HashOf(tx.Data)) {
			ended[l] = ended[l] || previous[b.Previous] || latest[l.home] != l
			for _, text := range l.texts[b.After : b.After+b.Lines] {
				h.lines = append(h.lines, trueLine{l, text, tx.at, ended[l], h.hasForked(l)})
			}
		}
	}
}

func (h *history) noteName(first chain.Hash, name string) {
	if s := h.strands[first]; s != nil && name != "" {
		s.names = append(s.names, name)
		h.logNames[first] = append(h.logNames[first], name)
	}
}

// hasForked reports whether two recorded batches of a log have the same predecessor.
func (h *history) hasForked(l *trueLog) bool {
	next := map[chain.Hash]string{}
	for _, tx := range h.mined {
		if b, _ := record.ParseBatch(tx.Data); l.batches[b.Previous] {
			if other, ok := next[b.Previous]; ok && other != tx.Data {
				return true
			}
			next[b.Previous] = tx.Data
		}
	}
	return false
}

// sharesKeyWith reports whether two series are recorded with one key on one ledger.
func (h *home) sharesKeyWith(other *home) bool {
	return h.ledger == other.ledger && h.key.Equal(other.key)
}

// joinedTo returns the strands of the checked logs, and those of their key that have a name in common with them.
// The audited names are the subject and those of the checked logs themselves.
func (h *history) joinedTo(v *audit.SeriesVerdict, of *home, subject string) (joined map[*strand]bool, auditedNames []string) {
	joined = map[*strand]bool{}
	auditedNames = []string{subject}
	for _, l := range v.Logs {
		text, _ := os.ReadFile(l.Receipt)
		joined[h.strands[firstBatchOf(text)]] = true
		auditedNames = append(auditedNames, h.logNames[firstBatchOf(text)]...)
	}
	names := []string{subject}
	for range len(h.strands) + 1 {
		for _, s := range h.strands {
			if joined[s] || s.of.sharesKeyWith(of) && overlap(s.names, names) {
				joined[s] = true
				names = slices.Compact(slices.Sorted(slices.Values(append(names, s.names...))))
			}
		}
	}
	return joined, auditedNames
}

func overlap(a, b []string) bool {
	return slices.ContainsFunc(a, func(name string) bool { return slices.Contains(b, name) })
}

// batchesSince counts the batches of all logs of a ledger in a period that has a beginning.
func (h *history) batchesSince(p audit.Period, on *memoryNode) (count int) {
	for _, tx := range h.mined {
		if b, _ := record.ParseBatch(tx.Data); b.Lines > 0 && tx.on == on && isWithin(p, tx.at) {
			count++
		}
	}
	return count
}

// mustBePlainlyValid reports whether the untouched files of a tidy history cover a period. The series must have
// begun before the period, and have a line in or after it that closes it. No neighbour may have had its name then.
func (h *history) mustBePlainlyValid(p audit.Period) bool {
	if !h.isTidy {
		return false
	}
	first, last := h.lines[0].at, h.lines[len(h.lines)-1].at
	isCovered := (p.Since.IsZero() || p.Since.After(first)) && last.After(p.Since) && last.After(p.Until)
	beginsInTime := p.Until.IsZero() || p.Until.After(first)
	hasOwnName := !h.named || !p.Since.Before(h.nameSharedUpTo)
	return isCovered && beginsInTime && hasOwnName
}

func isWithin(p audit.Period, at time.Time) bool {
	return !at.Before(p.Since) && (p.Until.IsZero() || !at.After(p.Until))
}
