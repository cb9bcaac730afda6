package audit

import (
	"context"
	"fmt"
	"slices"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/internal/records/loglink"
)

// compareWithNode applies the one rule for an audit with a node: each log of the series, or under its
// name, of which the node has a batch in the period is among the checked logs or is named in a finding.
// The verdict on a checked log then says whether its receipt file has all of its batches.
func (s *series) compareWithNode(ctx context.Context) error {
	own, oldest := s.recordedByKey(), s.logs[s.lo]
	period := s.Period
	if period.Since.IsZero() {
		period.Since = oldest.begin().time
	}
	named, keys, err := s.namedLogs(ctx, own)
	if err != nil {
		return err
	}
	for _, k := range keys {
		logs, err := s.logsDuring(ctx, k, period)
		if err != nil {
			return err
		}
		for _, name := range named {
			if name.log.key == k.key && s.isBeforeWholeSeries(name.at) && !slices.Contains(logs, name.log) {
				name.log.since, name.log.until = name.at, name.at
				name.log.id = name.id
				logs = append(logs, name.log)
			}
		}
		for _, l := range logs {
			isNamed := slices.ContainsFunc(named, func(name logName) bool { return name.log == l })
			if err := s.accountFor(ctx, k, l, isNamed); err != nil {
				return err
			}
		}
	}
	return nil
}

// isBeforeWholeSeries reports whether a place is before the first log of the series, and the auditor has
// demanded everything. Without a beginning of the period, only retention limits the demand.
func (s *series) isBeforeWholeSeries(at position) bool {
	oldest := s.logs[s.lo].start
	return s.Period.Since.IsZero() && oldest != nil && oldest.Reason == loglink.First && at.before(oldest.position)
}

// recordedByKey returns the logs of the series' key. What the files say about them saves requests.
func (s *series) recordedByKey() *recordedLogs {
	k := newRecordedLogs(s.Client, s.key)
	for _, l := range s.logs {
		recorded := k.withFirst(l.firstBatch())
		recorded.start = l.start
		if l.outline != nil && l.err == nil {
			k.known[l.last] = recorded
			for batch := range l.linked {
				k.known[batch] = recorded
			}
		}
	}
	return k
}

// logName is a record that gives one of the series' names to a log.
type logName struct {
	log *recordedLog
	at  position
	id  chain.Hash
}

// namedLogs returns the logs that the organisation has recorded under the names of the series, and the
// keys of these logs, beginning with own. On a chain without organisations, only that key counts.
func (s *series) namedLogs(ctx context.Context, own *recordedLogs) (named []logName, keys []*recordedLogs, _ error) {
	account, err := s.Client.Account(ctx, s.key)
	if err != nil {
		return nil, nil, err
	}
	keys = []*recordedLogs{own}
	for _, name := range s.names() {
		query := client.RecordQuery{Subject: name, From: s.key, Organisation: account.Organisation, Limit: recordsPerPage, Truncate: true}
		for page, err := range s.Client.RecordPages(ctx, query) {
			if err != nil {
				return nil, nil, err
			}
			for _, r := range page.Records {
				b, isName := record.Record{Subject: r.Subject, Text: r.Text, Withdrawn: r.Withdrawal}.NamedBatch()
				if !isName || b.Lines == 0 || !counts(r) {
					continue
				}
				at := slices.IndexFunc(keys, func(k *recordedLogs) bool { return k.key == r.From })
				if at < 0 {
					at = len(keys)
					keys = append(keys, newRecordedLogs(s.Client, r.From))
				}
				named = append(named, logName{keys[at].withFirst(loglink.HashOf(r.Text)), positionOfEntry(r), r.ID})
			}
		}
	}
	return named, keys, nil
}

// logsDuring is recordedLogs.during, but fails if the demand for a current answer cannot be met.
func (s *series) logsDuring(ctx context.Context, k *recordedLogs, p Period) ([]*recordedLog, error) {
	if p.precedes(p.Since) {
		return nil, nil
	}
	logs, behind, err := k.during(ctx, p)
	if behind != "" && s.Current {
		return nil, fmt.Errorf("it may lack the latest records, because %s", behind)
	}
	return logs, err
}

// accountFor adds a finding about a log of the period, unless it is checked or has nothing to do with the series.
func (s *series) accountFor(ctx context.Context, k *recordedLogs, l *recordedLog, isNamed bool) error {
	begun, err := k.startOf(ctx, l)
	if err != nil {
		return err
	}
	oldest := s.logs[s.lo]
	at := -1 // the index of the log among the files
	kin := unrelated
	if k.key == s.key {
		at = slices.IndexFunc(s.logs, func(held *log) bool { return held.firstBatch() == l.first })
		kin = linked
	}
	if k.key == s.key && at < 0 {
		kin, err = k.kinshipOf(ctx, l, k.withFirst(oldest.firstBatch()))
	}
	isNamed = isNamed || begun != nil && slices.Contains(s.names(), begun.Name)
	if err != nil || kin == unrelated && !isNamed {
		return err
	}
	if k.key == s.key && s.lastRecorded.before(l.until) {
		s.lastRecorded = l.until
	}
	about := Finding{From: l.key, Transaction: l.id, Since: l.since.time, Until: l.until.time}
	if begun != nil {
		about.Logs = &Span{begun.Number, begun.Number}
	}
	isEarlier := l.begin().before(oldest.begin()) && (begun != nil || l.since.before(oldest.begin()))
	isChecked := s.lo <= at && at <= s.hi
	switch {
	case isChecked && l.hasBranch:
		s.unlisted.add(record.Valid, record.CodeLogForked, about)
	case isChecked:
	case kin == linked && s.Period.Since.IsZero() && (isEarlier || at >= 0 && at < s.lo): // it has expired
	case at >= 0 && at < s.lo && s.logs[at].outline != nil && s.logs[at].last == l.latest:
		s.unlisted.add(record.NotProved, record.CodeNoReceiptYet, s.about(at))
	case at >= 0 && at < s.lo:
		s.unlisted.add(record.NotValid, CodeLogCut, s.about(at))
	case kin == linked:
		s.unlisted.add(record.NotValid, CodeLogMissing, about)
	case isEarlier:
		s.unlisted.add(record.Valid, record.CodeLogRestarted, about)
	default:
		s.unlisted.add(record.Valid, CodeOtherSeries, about)
	}
	return nil
}

// addUnlisted adds the findings of compareWithNode, except about logs whose absence the links have shown.
func (s *series) addUnlisted() {
	for _, f := range s.unlisted {
		isKnown := f.Code == CodeLogMissing && f.Logs != nil && slices.ContainsFunc(s.findings, func(other Finding) bool {
			return other.Code == f.Code && other.Logs != nil && other.Logs.First <= f.Logs.First && f.Logs.First <= other.Logs.Last
		})
		if !isKnown {
			s.findings = append(s.findings, f)
		}
	}
}

// endsWithItsKey reports whether the node knows that the key is revoked, and has recorded nothing in the
// series or under its name after a log.
func (s *series) endsWithItsKey(ctx context.Context, l *log) bool {
	if !s.hasNode() || l.start == nil || l.ended.before(s.lastRecorded) {
		return false
	}
	key, err := askAboutKey(ctx, s.Client, s.key)
	s.silent = err
	return key.revoked
}

// hasNode reports whether a node is asked, and has answered so far.
func (s *series) hasNode() bool { return s.asked && s.silent == nil }
