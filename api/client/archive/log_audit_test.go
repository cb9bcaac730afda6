package archive_test

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/merkle"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/internal/service/audit"
)

// validator is a notary whose receipts are final and belong to one chain, as the check of a series demands.
type validator struct {
	*notary
	state  chain.State               // guarded by mu
	hashes [][]byte                  // of all blocks; guarded by mu
	issued map[string]*chain.Receipt // by their data; guarded by mu
}

func newValidator() *validator {
	n := newNotary("a", 1)
	p := n.rules.Params
	p.Consensus, p.BlockIntervalMS, p.Validators = "authority", 200, chain.Validators{n.Address(): 1}
	n.rules = must(chain.NewRules(p))
	return &validator{n, n.rules.GenesisState(), [][]byte{n.rules.Genesis().Hash[:]}, map[string]*chain.Receipt{}}
}

func (v *validator) extend(txs ...*chain.Transaction) *chain.Block {
	h := v.state.NextHeader(v.Address(), "", max(uint64(time.Now().UnixMilli()), v.state.Tip.Timestamp+v.rules.Params.BlockIntervalMS))
	h.TxCount, h.TxRoot = chain.TxSummary(txs)
	h.Hash = h.ComputeHash()
	h.Sign(v.seed)
	v.state, v.hashes = v.state.Extend(&h), append(v.hashes, h.Hash[:])
	return chain.NewBlock(h, txs)
}

func (v *validator) RecordOnce(_ context.Context, data string) (*chain.Receipt, error) {
	if v.away.Load() {
		return nil, client.ErrUndecided
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	if r := v.issued[data]; r != nil {
		return r, nil
	}
	b := v.extend(v.rules.Sign(chain.Transaction{Data: data, Nonce: uint64(len(v.issued))}, v.seed))
	history := must(merkle.EntryProof(v.hashes, b.Height))
	tip := v.extend()
	c := chain.Certificate{Block: tip.Hash, Height: tip.Height, Next: v.rules.Params.Validators.Hash(), Seq: tip.Height}
	vote := chain.NewVote(v.Address(), c.Seq, 0, chain.Finalize, c.Candidate())
	vote.Sign(v.rules.Genesis().Hash, c.Next, v.seed)
	c.Signatures = map[chain.Address]chain.Signature{vote.From: vote.Signature}
	r := must(chain.NewReceipt(b, 0, tip.Header, history))
	r.Finality, v.issued[data] = &chain.Proof{Certificate: c}, r
	return r, nil
}

// verifySeries is verify --series with the genesis file alone. since may be zero.
func (v *validator) verifySeries(t *testing.T, receiptFile, dir string, since time.Time) *audit.SeriesVerdict {
	o := audit.SeriesOptions{Period: audit.Period{Since: since}}
	o.Genesis, o.Path = v.rules, dir
	return must(audit.Series(t.Context(), receiptFile, o))
}

// audit checks the verdict on what the follower has left. It may only have a reservation after a loss.
func (s *sweep) audit(lost bool) {
	v := s.verifySeries(s.t, s.receipt(), s.dir, time.Time{})
	if v.Code != record.CodeValid && (!lost || slices.ContainsFunc(v.Findings, func(f audit.Finding) bool { return f.Code != record.CodeLogRestarted })) {
		s.t.Fatalf("the untouched series is %s (%s): %s", v.Result, v.Code, v.Summary)
	}
	all := s.files[s.before:]
	kept := slices.DeleteFunc(slices.Clone(all), func(f *logFile) bool { return f.path == "" || f.unrecorded })
	if !slices.EqualFunc(v.Logs, kept, func(l audit.SeriesLog, f *logFile) bool {
		return l.File == f.path && l.Lines == uint64(strings.Count(f.text, "\n"))
	}) {
		s.t.Fatalf("want all lines of %d files, got %+v", len(kept), v.Logs)
	}
	if len(kept) < len(all) {
		want(s.t, s.verifySeries(s.t, s.receipt(), s.dir, time.Unix(1, 0)).Code, audit.CodeLogMissing)
	}
	if v.Code == record.CodeValid {
		s.tamper(kept, v.Since.Add(time.Millisecond))
	}
}

// tamper checks that no edit of the logs in a period is plainly valid.
func (s *sweep) tamper(logs []*logFile, since time.Time) {
	verdictAfter := func(edit func(texts []string)) record.Code {
		var texts []string
		for _, f := range logs {
			texts = append(texts, f.text)
		}
		edit(texts)
		for i, f := range logs {
			must(0, os.RemoveAll(f.path))
			if texts[i] != "" {
				appendTo(f.path, texts[i]) // the check tells a compression by content, so it may be left out
			}
		}
		return s.verifySeries(s.t, s.receipt(), s.dir, since).Code
	}
	want(s.t, verdictAfter(func([]string) {}), record.CodeValid)
	i := s.IntN(len(logs))
	edits := map[string]func([]string){
		"a changed line": func(texts []string) { texts[i] = strings.Replace(texts[i], " ", "!", 1) },
		"a removed line": func(texts []string) { _, texts[i], _ = strings.Cut(texts[i], "\n") },
		"a removed log":  func(texts []string) { texts[i] = "" },
	}
	if next := (i + 1) % len(logs); next != i {
		edits["two swapped logs"] = func(texts []string) { texts[i], texts[next] = texts[next], texts[i] }
	}
	if len(logs) > 2 {
		edits["reversed rotated logs"] = func(texts []string) { slices.Reverse(texts[:len(texts)-1]) }
	}
	for name, edit := range edits {
		if verdictAfter(edit) == record.CodeValid {
			s.t.Errorf("the series is plainly valid with %s (%s)", name, filepath.Base(logs[i].path))
		}
	}
}
