package record_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// verifyEdited checks the receipt file of a vector for a caller whose VerifyReceipt edits the verdict.
func (c batchChain) verifyEdited(v batchVector, with string, edit func(*record.Verdict)) *record.BatchVerdict {
	o := record.BatchOptions{Options: c.options(v.vector, strings.TrimPrefix(with, "node"))}
	o.VerifyReceipt = func(receipt []byte, known record.Options) (record.Verdict, error) {
		known.Node = c.options(vector{Receipt: string(receipt)}, with).Node
		found := record.Verify(receipt, known)
		edit(&found)
		return found, nil
	}
	if v.Directory != nil {
		o.Directory = slices.Values(entries(v.Directory))
		v.addPatterns(&o)
	} else if v.Content != nil {
		o.Content, o.ContentPath = bytes.NewReader(v.Content.Base64), v.Content.Path
	}
	return must(record.VerifyBatch(strings.NewReader(v.Receipt), o))
}

func TestCallerWhoRejectsAReceiptNeverGetsValid(t *testing.T) {
	tier.Need(t, tier.Slow)
	c := batchVectors()
	for name, edit := range map[string]func(*record.Verdict){
		"only the result":     func(v *record.Verdict) { v.Result = record.NotValid },
		"a doubt":             func(v *record.Verdict) { v.Result = record.NotProved },
		"a verdict of theirs": func(v *record.Verdict) { *v = record.Verdict{Result: record.NotValid, Summary: "refused"} },
		"no verdict":          func(v *record.Verdict) { *v = record.Verdict{} },
	} {
		for _, v := range c.Vectors {
			if got := c.verifyEdited(v, "genesis", edit); got.Result == record.Valid || !got.Date.IsZero() || len(got.Findings()) == 0 {
				t.Fatalf("%s, %s: got %s with the findings %v", name, v.Name, got, got.Findings())
			}
		}
	}
}

func TestCallerWhoAcceptsAReceiptKeepsTheFindingsAboutItsItems(t *testing.T) {
	tier.Need(t, tier.Slow)
	c := batchVectors()
	for name, edit := range map[string]func(*record.Verdict){
		"a verdict of theirs":     func(v *record.Verdict) { *v = record.Verdict{Result: record.Valid} },
		"an overruled refutation": func(v *record.Verdict) { v.Result, v.Code = record.Valid, record.CodeBadCertificate },
	} {
		for _, v := range c.Vectors {
			plain := c.verify(v, "genesis")
			if !plain.Signed || plain.Code == record.CodeWrongSender {
				continue
			}
			got := c.verifyEdited(v, "genesis", edit)
			for _, code := range []record.Code{record.CodeDiffers, record.CodeNoReceiptYet, record.CodeLogGrown} {
				if hasCode(plain.Verdict, code) && !hasCode(got.Verdict, code) {
					t.Errorf("%s, %s: %s is missing from %s", name, v.Name, code, got)
				}
			}
			if hasCode(got.Verdict, "") {
				t.Fatalf("%s, %s: a finding has no code: %s", name, v.Name, got)
			}
		}
	}
}

func hasCode(v record.Verdict, code record.Code) bool {
	return slices.ContainsFunc(v.Findings(), func(f record.Finding) bool { return f.Code == code })
}

func TestEditedVerdictKeepsItsWords(t *testing.T) {
	s := samples()
	for current, want := range map[bool]string{false: "VALID: withdrawn: an archive", true: "NOT VALID: withdrawn: an archive"} {
		got := must(record.VerifyBatch(strings.NewReader(s.archive.String()), record.BatchOptions{
			Genesis: s.rules, Current: current, Standing: &record.Standing{Status: record.Withdrawn, Successor: &record.Successor{}},
			VerifyReceipt: func(receipt []byte, o record.Options) (record.Verdict, error) {
				v := record.Verify(receipt, o)
				v.Basis += " Our gateway has checked it."
				return v, nil
			},
		}))
		if line := got.String(); !strings.HasPrefix(line, want) || !strings.Contains(line, "but its issuer has withdrawn it") {
			t.Errorf("got %s", got)
		}
	}
}

// verifyGrown checks the sample log after it has got one more line.
func verifyGrown(o record.Options) *record.BatchVerdict {
	s := samples()
	o.Genesis = s.rules
	return must(record.VerifyBatch(strings.NewReader(s.log.String()), record.BatchOptions{
		Options: o, Content: strings.NewReader(strings.Join(logged, "\n") + "\nmore\n"),
	}))
}

func TestGrownLogThatFailsADemandHasNoProvedLines(t *testing.T) {
	if got := verifyGrown(record.Options{}); got.ProvedLines != uint64(len(logged)) {
		t.Fatalf("got %d proved lines: %s", got.ProvedLines, got)
	}
	for name, o := range map[string]record.Options{
		"another sender":   {From: address(sender + 1)},
		"an unproved name": {Subject: "audit"},
		"no witness":       {Policy: []byte("")},
	} {
		got := verifyGrown(o)
		if got.ProvedLines > 0 || strings.Contains(got.Summary+got.Basis, "proved up to") || !hasCode(got.Verdict, record.CodeLogGrown) {
			t.Errorf("%s: got %d proved lines: %s\n%s", name, got.ProvedLines, got, got.Basis)
		}
	}
}

func TestGrownLogDoesNotAskForTheNodeThatHasFailed(t *testing.T) {
	got := verifyGrown(record.Options{Unanswered: record.Unanswered{Node: errors.New("it is away")}})
	isReported := got.Code == record.CodeNodeSilent && hasCode(got.Verdict, record.CodeLogGrown) // monitors put up with log_grown
	if !isReported || strings.Contains(got.Basis, "Without a node") || !strings.Contains(got.Basis, "it is away") {
		t.Errorf("got %s: %s", got.Code, got.Basis)
	}
}

func TestEachDemandThatCannotBeCheckedIsNamed(t *testing.T) {
	s := samples()
	got := must(record.VerifyBatch(strings.NewReader(s.log.String()), record.BatchOptions{
		Genesis: s.rules, FileName: "app.log", Text: "start",
	}))
	if !strings.Contains(got.Summary, `"app.log"`) || !strings.Contains(got.Summary, "no single text") {
		t.Errorf("got %s", got)
	}
}

func TestFailedSearchForALongerLineIsNamed(t *testing.T) {
	s := samples()
	for index, want := range []record.Result{record.Valid, record.Valid, record.NotProved} { // only the last line of a batch can come again
		receipt := s.final(1, 2)
		o := batchVectors().options(vector{Receipt: receipt}, "node")
		o.Text, o.Current, o.Standing, o.Lineage = logged[index], true, &record.Standing{Status: record.Current}, &record.Lineage{}
		o.Unanswered.Continued = errors.New("too many other records mention the hash")
		if got := must(record.VerifyBatch(strings.NewReader(s.item(s.lines[:3], uint64(index), receipt)), record.BatchOptions{Options: o})); got.Result != want || hasCode(got.Verdict, record.CodeStatusUnknown) != (want != record.Valid) {
			t.Errorf("line %d: want %s, got %s (%s)", index+1, want, got, got.Code)
		}
	}
}

func TestSecondReservationIsJoinedWithAnd(t *testing.T) {
	s := samples()
	got := must(record.VerifyBatch(strings.NewReader(s.log.String()), record.BatchOptions{
		Genesis: s.rules, Standing: &record.Standing{Status: record.Stolen, Successor: &record.Successor{Withdrawal: true}},
	}))
	if !strings.Contains(got.Summary, ", but its key was reported stolen for that time, and its issuer has withdrawn it") {
		t.Errorf("got %s", got)
	}
}

func TestNoFindingAboutTheItemsHidesAnother(t *testing.T) {
	c := batchVectors()
	for name, want := range map[string]string{
		"erased: all lines, and one is missing":         "NOT VALID#differs, NOT VALID#erased, NOT PROVED YET#all_erased",
		"erased: all lines, and the log has grown":      "NOT PROVED YET#all_erased, NOT PROVED YET#log_grown, VALID#erased",
		"erased: all files, and the directory is empty": "NOT PROVED YET#all_erased, VALID#erased",
		"log: a changed line, and growth":               "NOT VALID#differs, NOT PROVED YET#log_grown",
		"log: a missing line, and growth":               "NOT VALID#differs, NOT PROVED YET#log_grown",
		"log: an added line, and growth":                "NOT VALID#differs, NOT PROVED YET#log_grown",
		"log: a changed line":                           "NOT VALID#differs",
		"log: a missing line":                           "NOT VALID#differs",
		"log: a missing end":                            "NOT VALID#differs",
		"log: an added line":                            "NOT VALID#differs",
	} {
		got := c.verify(c.Vectors[slices.IndexFunc(c.Vectors, func(v batchVector) bool { return v.Name == name })], "genesis")
		if strings.Join(spell(got.Findings()), ", ") != want || got.ProvedLines > 0 {
			t.Errorf("%s: want %s, got %v and %d proved lines", name, want, got.Findings(), got.ProvedLines)
		}
	}
}

func TestGrowthIsFoundFarBehindAChangedLine(t *testing.T) {
	var file, log strings.Builder
	w := record.NewBatchWriter(&file, record.Log, address(sender))
	for i := range 2500 {
		fmt.Fprintln(&log, i)
		if err := errors.Join(w.Add(&record.Leaf{Line: fmt.Append(nil, i)}), w.Flush()); err != nil {
			t.Fatal(err)
		}
	}
	for _, end := range []string{"", "more\n"} {
		got := must(record.VerifyBatch(strings.NewReader(file.String()), record.BatchOptions{Content: strings.NewReader("x" + log.String() + end)}))
		if got.Code != record.CodeDiffers || hasCode(got.Verdict, record.CodeLogGrown) != (end != "") {
			t.Errorf("with the end %q: got %v", end, got.Findings())
		}
	}
}

func TestUnreadableEndOfALogHidesNoChangedLine(t *testing.T) {
	log := io.MultiReader(strings.NewReader("another first line\nnext\n"), iotest.ErrReader(io.ErrUnexpectedEOF))
	if got, err := record.VerifyBatch(strings.NewReader(samples().log.String()), record.BatchOptions{Content: log}); err != nil || got.Code != record.CodeDiffers {
		t.Errorf("got %v, %v", got, err)
	}
}

func TestCodeIsListedOnceWithItsWorstResult(t *testing.T) {
	if got := spell(verifyGrown(record.Options{Continued: chain.Hash{1}}).Findings()); !slices.Equal(got, []string{"NOT VALID#log_goes_on"}) {
		t.Errorf("got %v", got)
	}
}

func TestLogIsCurrentOnlyIfItsLastBatchIsKnown(t *testing.T) {
	s := samples()
	for _, row := range []struct {
		next    chain.Hash
		failure error
		want    record.Status
		says    string
	}{
		{want: record.Current, says: "no later record"},
		{next: chain.Hash{1}, want: record.Unknown, says: "newest copy"},
		{failure: errors.New("it is busy"), want: record.Unknown, says: "it is busy"},
	} {
		o := batchVectors().options(vector{Receipt: s.final(3, 3)}, "node")
		o.Standing, o.Lineage, o.Continued, o.Unanswered.Continued = &record.Standing{Status: record.Current}, &record.Lineage{}, row.next, row.failure
		got := must(record.VerifyBatch(strings.NewReader(s.log.String()), record.BatchOptions{Options: o}))
		if got.Status != row.want || !strings.Contains(got.Notice, row.says) {
			t.Errorf("beside %s: want %s, got %s: %s", got.Code, row.want, got.Status, got.Notice)
		}
	}
}
