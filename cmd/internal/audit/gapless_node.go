package audit

import (
	"context"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client/job"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
)

// compareWithNode checks that the node has each block, which rules out the keys of former validators
// and the blocks that a recovery has given up.
func (e *export) compareWithNode(ctx context.Context) {
	if !e.asked {
		return
	}
	status, err := e.Client.Status(ctx)
	if err == nil {
		e.end, err = endOf(ctx, e.Client, status)
	}
	var confirmed chain.Hash
	for i := 0; err == nil && status.Final != nil && i < len(e.sent); i++ {
		s := e.sent[i]
		if s.block == confirmed {
			continue
		}
		var headers []*chain.Header
		headers, err = e.Client.Headers(ctx, s.height, 1)
		about := Finding{Receipt: s.file, Nonces: &Span{s.nonce, s.nonce}}
		switch {
		case err != nil:
		case len(headers) > 0 && headers[0].Hash == s.block:
			confirmed = s.block
		case len(headers) > 0 && s.height <= status.Final.Height:
			e.add(record.NotValid, record.CodeOtherBlock, about)
		default:
			e.add(record.NotProved, record.CodeNodeLacksBlock, about)
		}
	}
	if err != nil {
		e.asked = false
		e.addSilence(e.VerifyOptions, err)
	}
}

// askAboutRecords adds what the node says about each record and about the key. The last batch of a log
// stands for the earlier ones, because its check follows the log back to its start.
func (e *export) askAboutRecords(ctx context.Context, all []sent) {
	if !e.asked || len(all) == 0 {
		return
	}
	continued, reported := map[chain.Hash]bool{}, map[string][]record.Code{}
	for _, s := range all {
		continued[s.previous] = true
	}
	for _, f := range e.findings {
		reported[f.Receipt] = append(reported[f.Receipt], f.Code)
	}
	o := job.VerifyOptions{Genesis: e.Genesis, Recoveries: e.Recoveries, Accept: e.Accept, Client: e.Client}
	for _, s := range all {
		if continued[s.batch] || ctx.Err() != nil {
			continue
		}
		v, err := job.Verify(ctx, s.file, o)
		if err != nil {
			e.add(record.NotProved, record.CodeUnreadable, Finding{Receipt: s.file, err: err})
			continue
		}
		answered := append(reported[s.file], record.CodeNotCompared)
		if v.Receipt != nil && namesLog(v.Receipt.Transaction.Data) { // the next log replaces no log
			answered = append(answered, record.CodeReplaced)
		}
		e.passOn(v, Finding{Receipt: s.file, Nonces: &Span{s.nonce, s.nonce}}, answered...)
	}
	if first := all[0]; first.nonce > 0 && e.period == (Period{}) { // with a period, checkEnds looks at this end
		e.add(record.Valid, CodeKeyBeganEarlier, Finding{Nonces: &Span{0, first.nonce - 1}, Until: first.time})
	}
	if err := e.askForLater(ctx, all[len(all)-1]); err != nil {
		e.addSilence(e.VerifyOptions, err)
	}
}

func namesLog(data string) bool {
	b, isName := record.Parse(data).NamedBatch()
	return isName && b.Lines > 0
}

// askForLater compares the end of the export with what the key has sent. Without an end of the period,
// later transactions are missing only if the key is revoked, because any other key may just go on.
func (e *export) askForLater(ctx context.Context, last sent) error {
	key, err := askAboutKey(ctx, e.Client, e.From, e.end)
	if err != nil || e.period.precedes(last.time) {
		return err
	}
	end := key.sent // the first nonce after the period
	if !e.period.Until.IsZero() {
		err = sentAfter(ctx, e.Client, e.From, last.position, func(tx *chain.Transaction, at time.Time) {
			if e.period.precedes(at) {
				end = tx.Nonce
			}
		})
	}
	about := Finding{Nonces: &Span{last.nonce + 1, end - 1}, Since: last.time}
	switch {
	case err != nil:
	case end <= last.nonce+1:
		e.revoked = key.revoked && key.sent == last.nonce+1
	case key.revoked || !e.period.Until.IsZero():
		e.add(record.NotValid, CodeNonceMissing, about)
	default:
		e.add(record.Valid, CodeKeyGoesOn, about)
	}
	return err
}
