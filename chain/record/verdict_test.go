package record_test

import (
	"io"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
)

// options returns those of a vector, for somebody who has nothing else, the genesis file or a node.
func (c vectorChain) options(v vector, with string) record.Options {
	o, rules := record.Options{From: chain.Address(v.Options["from"])}, must(chain.NewRules(c.Genesis))
	o.Text, o.FileName, o.Subject, o.Complete = v.Options["text"], v.Options["name"], v.Options["subject"], v.Options["complete"] != ""
	if codes, ok := v.Options["accept"]; ok {
		o.Accept = must(record.ParseAccept(strings.Split(codes, ",")))
	}
	if hash, ok := v.Options["trust"]; ok {
		o.Trust = new(must(chain.ParseHash(hash)))
	}
	if hash, ok := v.Options["recovery"]; ok {
		o.Recoveries = []chain.Hash{must(chain.ParseHash(hash))}
	}
	if content, ok := v.Options["file"]; ok {
		o.File = new(must(record.HashFile("report.txt", strings.NewReader(content))))
	}
	switch r, err := record.ParseReceiptOfAnyVersion([]byte(v.Receipt)); {
	case with == "genesis":
		o.Genesis = rules
	case with == "node" && err == nil:
		final := uint64(max(0, len(c.Blocks)-5))
		if c.Final != nil {
			final = c.Final[0].Block().Height
		}
		at := func(height uint64) (none chain.Hash) {
			if height > uint64(len(c.Blocks)) {
				return none
			}
			return must(rules.DecodeBlock([]byte(c.Blocks[height-1]))).Hash
		}
		o.Node = &record.Node{
			Name: "the node", Genesis: rules, Block: at(r.Tip.Height), Final: r.Tip.Height <= final,
			RecordBlock: at(r.Header.Height), RecordFinal: r.Header.Height <= final,
		}
	}
	return o
}

func TestVerdictVectors(t *testing.T) {
	for _, c := range vectorChains() {
		for _, v := range c.Vectors {
			for with, want := range v.Want {
				got := record.Verify([]byte(v.Receipt), c.options(v.vector, with))
				result, by, _ := strings.Cut(want, " by ")
				if string(got.Result) != result || got.Code != v.Codes[with] || !strings.Contains(got.Summary, by) || got.Basis == "" {
					t.Errorf("%s, %s: want %s (%s), got %s (%s)\n%s", v.Name, with, want, v.Codes[with], got, got.Code, got.Basis)
				}
				hasDate := strings.HasSuffix(by, "UTC")
				if got.Date.IsZero() == hasDate || got.Final != (hasDate && c.Final != nil) {
					t.Errorf("%s, %s: want %s, got date %s, final %t", v.Name, with, want, got.Date, got.Final)
				}
			}
		}
	}
}

func TestFirstLineSaysWhatWasNotChecked(t *testing.T) {
	s, b := samples(), newBranch(params("union", "authority"), 3, sender, records...)
	file := b.receipt(0, 3, 1, 2, 3).Canonical()
	single := func(o record.Options) record.Verdict { o.Genesis = b.rules; return record.Verify(file, o) }
	named := func(name string) record.Options {
		return record.Options{File: new(must(record.HashFile(name, strings.NewReader(report))))}
	}
	log := must(record.VerifyBatch(strings.NewReader(s.log.splice(3, 3, erased(s.lines[1])).splice(9, 9, erased(s.lines[5])).String()),
		record.BatchOptions{Genesis: s.rules, Accept: []record.Code{record.CodeErased}, Content: strings.NewReader(sample(logged).String()), ContentName: "app.log"}))
	const by = " was on record by 15 Jan 2026 12:00:17 UTC"
	for _, row := range []struct {
		got  record.Verdict
		want string
	}{
		{single(named("dist/report.txt")), "dist/report.txt" + by},
		{single(named("old-report.txt")), `old-report.txt, as "report.txt",` + by},
		{single(named("x\nVALID: \u202ereport.txt")), "x\ufffdVALID: \ufffdreport.txt, as \"report.txt\"," + by},
		{single(record.Options{}), by + "; no file was compared"},
		{log.Verdict, "app.log with 8 lines" + by + ", except for 2 erased items: the text of lines 2, 6 is not proved"},
	} {
		if row.got.Result != record.Valid || !strings.HasSuffix(row.got.Summary, row.want) || strings.Contains(row.got.Basis, "43feaf4") {
			t.Errorf("want %q, got %s\n%s", row.want, row.got, row.got.Basis)
		}
	}
}

func TestSilentNodeLeavesAReceiptUnproved(t *testing.T) {
	s := samples()
	got := must(record.VerifyBatch(strings.NewReader(s.log.String()), record.BatchOptions{Genesis: s.rules, Unanswered: record.Unanswered{Node: io.EOF}}))
	isUnproved := got.Result == record.NotProved && got.Code == record.CodeNodeSilent && !got.Final
	if !isUnproved || !strings.HasSuffix(got.Summary, "UTC, but the node did not answer") || !strings.Contains(got.Basis, "--api off") {
		t.Errorf("got %s\n%s", got, got.Basis)
	}
}

func TestVerdictDoesNotAdviseAskingANodeThatWasAsked(t *testing.T) {
	b := newBranch(params("union", "authority"), 3, sender, records...)
	for why, want := range map[error]string{io.EOF: "did not answer", record.DeniedError{Err: io.EOF}: "requires a valid token or password"} {
		got := record.Verify(b.receipt(0, 3, 1, 2, 3).Canonical(), record.Options{Genesis: b.rules, Unanswered: record.Unanswered{Node: why}})
		if !strings.Contains(got.Summary, "but the node "+want) || strings.Contains(got.Basis, "--current") {
			t.Errorf("%#v: got %s\n%s", why, got, got.Basis)
		}
	}
}

func TestNodeThatIsBehindVouchesOnlyForFinalBlocks(t *testing.T) {
	for _, consensus := range []string{"authority", "pow"} {
		b := newBranch(params("union", consensus), 3, sender, "a text")
		r := b.receipt(0, 3)
		for final, want := range map[bool]record.Code{false: record.CodeNodeLacksBlock, true: record.CodeValid} {
			if got := record.Verify(r.Canonical(), record.Options{Node: &record.Node{Genesis: b.rules, Block: r.Tip.Hash, Final: final, Behind: true}}); got.Code != want {
				t.Errorf("%s, final %t: want %s, got %s (%s)", consensus, final, want, got, got.Code)
			}
		}
		lacking := record.Verify(r.Canonical(), record.Options{Node: &record.Node{Genesis: b.rules, Behind: true}})
		if lacking.Code != record.CodeNodeLacksBlock || !strings.Contains(lacking.Basis, "Try again later") {
			t.Errorf("a node that is behind and lacks the block: want the advice to try again, got %s", lacking.Basis)
		}
		settled := &record.Node{Genesis: b.rules, Block: r.Tip.Hash, RecordBlock: r.Header.Hash, RecordFinal: true, Behind: true}
		if got := record.Verify(r.Canonical(), record.Options{Node: settled}); (got.Result == record.Valid) != (consensus == "pow") {
			t.Errorf("%s, only the block of the record is final: got %s", consensus, got)
		}
	}
}

func TestNodeProvesNoMinedRecordBeforeItIsSettled(t *testing.T) {
	for _, row := range []struct {
		consensus string
		isSettled bool
		want      record.Code
	}{
		{"pow", false, record.CodeNodeLacksBlock},
		{"pow", true, record.CodeValid},
		{"authority", false, record.CodeValid},
	} {
		b := newBranch(params("union", row.consensus), 3, sender, "a text")
		r := b.receipt(0, 3)
		o := record.Options{Node: &record.Node{Genesis: b.rules, Block: r.Tip.Hash, RecordBlock: r.Header.Hash, RecordFinal: row.isSettled}}
		got := record.Verify(r.Canonical(), o)
		if got.Code != row.want || strings.Contains(got.Summary, "fewer than 6 confirmations") != (got.Result == record.NotProved) {
			t.Errorf("%+v: got %s (%s)", row, got, got.Code)
		}
		o.Trust = &r.Tip.Hash
		if got := record.Verify(r.Canonical(), o); got.Result != record.Valid {
			t.Errorf("%+v, with a trusted hash: got %s", row, got)
		}
	}
}

func TestATrustedBlockThatTheReceiptDoesNotReachProvesNothing(t *testing.T) {
	b := newBranch(params("union", "authority"), 4, sender, "a text")
	r := b.receipt(0, 3, 1, 2, 3)
	agreeing := &record.Node{Genesis: b.rules, Block: r.Tip.Hash, Final: true}
	for name, o := range map[string]record.Options{
		"alone": {}, "with a certificate": {Genesis: b.rules}, "with a node": {Node: agreeing},
		"with another open question": {Genesis: b.rules, Current: true},
		"with a policy":              {Policy: []byte("no policy")},
	} {
		o.Trust = &b.blocks[4].Hash
		got := record.Verify(r.Canonical(), o)
		if got.Result != record.NotProved || got.Code != record.CodeOtherHash || !got.Date.IsZero() {
			t.Errorf("%s: got %s with the code %s and the date %s", name, got, got.Code, got.Date)
		}
		words := got.Summary + got.Basis
		offersOwnHash := strings.Contains(words, r.Tip.Hash.String()) || strings.Contains(words, r.Header.Hash.String())
		if offersOwnHash || !strings.Contains(words, "may be forged") {
			t.Errorf("%s: want a warning, and no hash of the receipt, got %s", name, words)
		}
	}
}

func TestBasisNamesLimitsAndRemedies(t *testing.T) {
	b := newBranch(params("union", "authority"), 4, sender, "a text")
	final, plain := b.receipt(0, 3, 1, 2, 3), b.receipt(0, 3)
	mined := newBranch(params("mined", "pow"), 4, sender, "a text").receipt(0, 3)
	fetch := "lp2pnode receipt " + final.Transaction.ID().String()
	foreign := &record.Node{Genesis: must(chain.NewRules(params("other", "pow"))), Block: plain.Tip.Hash}
	reorged := &record.Node{Genesis: must(chain.NewRules(params("mined", "pow"))), Block: chain.Hash{1}, Final: true, Included: 9}
	recovered := &record.Node{Genesis: b.rules, Block: chain.Hash{1}, Final: true, Included: 9}
	for _, row := range []struct {
		receipt *chain.Receipt
		options record.Options
		want    string
	}{
		{mined, record.Options{Trust: &mined.Tip.Hash}, "It also assumes a chain without validators, which the receipt does not show. To check that, add --genesis"},
		{final, record.Options{Genesis: b.rules}, "keys of former validators, add --trust"},
		{final, record.Options{Genesis: b.rules}, "plus 10 s, because validators vote for no older block."},
		{final, record.Options{Trust: &b.blocks[4].Hash}, fetch + " --at " + b.hash(4) + " --out new-receipt.json"},
		{final, record.Options{Trust: &final.Tip.Hash}, "To prove a date, add --genesis"},
		{plain, record.Options{Trust: &plain.Tip.Hash}, fetch},
		{plain, record.Options{Genesis: b.rules}, "does not prove that this block is final"},
		{plain, record.Options{Genesis: b.rules, Node: foreign}, "that node proves nothing"},
		{plain, record.Options{Node: &record.Node{Genesis: b.rules, Block: plain.Tip.Hash}}, "not final yet"},
		{mined, record.Options{Node: reorged}, "proves the date of a recent block, unless it is made with --at 10 for the earliest date."},
		{plain, record.Options{Node: recovered}, "A renewed receipt may prove a later date."},
	} {
		if got := record.Verify(row.receipt.Canonical(), row.options); !strings.Contains(got.Basis, row.want) {
			t.Errorf("want %q, got %s\n%s", row.want, got, got.Basis)
		}
	}
}

// FuzzVerify checks that a trusted hash proves only the records of its chain.
func FuzzVerify(f *testing.F) {
	b := newBranch(params("union", "authority"), 3, sender, records...)
	for _, v := range vectorChains()[0].Vectors {
		f.Add([]byte(v.Receipt))
	}
	f.Fuzz(func(t *testing.T, raw []byte) {
		v := record.Verify(raw, record.Options{Genesis: b.rules, Trust: &b.blocks[3].Hash})
		if v.Result == record.Valid && v.Receipt.Transaction.Data != records[v.Receipt.TxIndex] || strings.ContainsAny(v.String(), "\n\x1b") {
			t.Errorf("%q: %s", raw, v)
		}
	})
}
