package audit_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/cmd/internal/audit"
)

// sendDaily sends nonce n at noon of day n+1.
func sendDaily(l *ledger, key byte, text string) (receipts []*chain.Receipt) {
	for n := range 7 {
		receipts = append(receipts, l.send(key, day(n+1).Add(12*time.Hour), fmt.Sprintf(`{"name":"%s %d","sha256":"%064d","size":1}`, text, n, 1)))
	}
	return receipts
}

// exportOf writes receipts under names that contradict their order.
func exportOf(t *testing.T, all []*chain.Receipt, nonces ...int) string {
	dir := t.TempDir()
	for i, n := range nonces {
		write(filepath.Join(dir, fmt.Sprint(100-i)), all[n].Canonical())
	}
	return dir
}

func TestGaplessNamesTheRangeAndEachMissingNonce(t *testing.T) {
	l := newLedger("authority")
	all := sendDaily(l, writer, "invoice")
	for name, c := range map[string]struct {
		nonces []int
		period audit.Period
		result record.Result
		says   string
		spans  string // of the findings
	}{
		"all":                        {[]int{0, 1, 2, 3}, audit.Period{}, record.Valid, "nonces 0 to 3, from 1 Mar 2026 12:00:00 UTC to 4 Mar 2026 12:00:00 UTC", ""},
		"a copy":                     {[]int{2, 3, 3}, audit.Period{}, record.Valid, "nonces 2 to 3", ""},
		"two gaps":                   {[]int{0, 2, 6}, audit.Period{}, record.NotValid, "nonce 1 is missing", "nonce_missing{1 1}nonce_missing{3 5}"},
		"a period":                   {[]int{1, 2, 3, 4}, days(3, 4), record.Valid, "nonces 1 to 4", ""},
		"gaps outside the period":    {[]int{0, 2, 3, 4, 6}, days(4, 4), record.Valid, "nonces 2 to 4", ""},
		"a period from nonce 0":      {[]int{0, 1}, days(-5, 1), record.Valid, "nonces 0 to 1", ""},
		"a period before nonce 0":    {[]int{0}, days(-5, -1), record.Valid, "nonce 0", ""},
		"the first of the period":    {[]int{1, 3, 4}, days(3, 4), record.NotValid, "nonce 2 is missing", "nonce_missing{2 2}"},
		"the whole period":           {[]int{1, 4}, days(3, 4), record.NotValid, "nonces 2 to 3 are missing", "nonce_missing{2 3}"},
		"the start":                  {[]int{3, 4}, days(3, 4), record.NotValid, "lower nonces may be missing", "nonce_missing{2 2}"},
		"the start of an open start": {[]int{3, 4}, audit.Period{Until: day(5)}, record.NotValid, "nonces 0 to 2", "nonce_missing{0 2}"},
		"the end":                    {[]int{1, 2}, days(3, 4), record.NotProved, "not closed", "period_open{3 3}"},
		"all of an open end":         {[]int{0, 1}, audit.Period{Since: day(3)}, record.NotProved, "not closed", "period_open{2 2}"},
		"no finding hides another":   {[]int{1, 3}, days(3, 4), record.NotValid, "1 more finding", "nonce_missing{2 2}period_open{4 4}"},
	} {
		v := must(audit.Gapless(t.Context(), exportOf(t, all, c.nonces...), c.period, l.offline()))
		var spans string
		for _, f := range v.Findings {
			spans += fmt.Sprint(f.Code, *f.Nonces)
		}
		if v.Result != c.result || spans != c.spans || !strings.Contains(v.Summary, c.says) || !strings.Contains(v.Summary, string(address(writer))) ||
			!strings.Contains(v.Basis, "nothing about other keys") {
			t.Errorf("%s: got %s with %q: %s\n%s", name, v.Result, spans, v.Summary, v.Basis)
		}
	}
}

func TestGaplessTakesNoSubstituteForAReceipt(t *testing.T) {
	l := newLedger("authority")
	all, others := sendDaily(l, writer, "invoice"), sendDaily(l, stranger, "invoice")
	mined := sendDaily(newLedger("pow"), writer, "invoice")
	uncertified := *all[1]
	uncertified.Finality = nil
	var indented bytes.Buffer
	check(json.Indent(&indented, all[1].Canonical(), "", "  "))
	for name, c := range map[string]struct {
		content []byte
		result  record.Result
		codes   []record.Code
	}{
		"indented":       {append([]byte("\uFEFF"), indented.Bytes()...), record.Valid, nil},
		"edited":         {bytes.Replace(all[1].Canonical(), []byte("invoice"), []byte("receipt"), 1), record.NotValid, []record.Code{record.CodeDamaged, audit.CodeNonceMissing}},
		"cut":            {all[1].Canonical()[:200], record.NotValid, []record.Code{record.CodeDamaged, audit.CodeNonceMissing}},
		"empty":          {nil, record.NotValid, []record.Code{audit.CodeNonceMissing}},
		"another key":    {others[1].Canonical(), record.NotValid, []record.Code{audit.CodeNonceMissing, audit.CodeOtherSender}},
		"another chain":  {mined[1].Canonical(), record.NotValid, []record.Code{record.CodeUnsigned, audit.CodeNonceMissing, audit.CodeNotFinal}},
		"no certificate": {uncertified.Canonical(), record.NotProved, []record.Code{audit.CodeNotFinal}},
	} {
		t.Run(name, func(t *testing.T) {
			dir := exportOf(t, all, 0, 2)
			write(filepath.Join(dir, "second"), c.content)
			expect(t, must(audit.Gapless(t.Context(), dir, audit.Period{}, l.offline())).Verdict, c.result, c.codes...)
		})
	}
}

func TestGaplessNamesWhatElseTheDirectoryHas(t *testing.T) {
	l := newLedger("authority")
	all := sendDaily(l, writer, "invoice")
	dir := exportOf(t, all, 0, 1)
	write(filepath.Join(dir, "march.csv"), []byte("id,time\n"))
	write(filepath.Join(dir, "documents", "invoice.pdf"), []byte("%PDF"))
	v := must(audit.Gapless(t.Context(), dir, audit.Period{}, l.offline()))
	if expect(t, v.Verdict, record.Valid); len(v.Ignored) != 2 || !strings.Contains(v.Basis, "march.csv") {
		t.Errorf("got %q: %s", v.Ignored, v.Basis)
	}

	o := l.offline()
	o.From = address(stranger)
	expect(t, must(audit.Gapless(t.Context(), dir, audit.Period{}, o)).Verdict, record.NotValid, record.CodeWrongSender)

	write(filepath.Join(dir, "fork"), sendDaily(newLedger("authority"), writer, "credit note")[1].Canonical())
	expect(t, must(audit.Gapless(t.Context(), dir, audit.Period{}, l.offline())).Verdict, record.NotValid, audit.CodeNonceConflict)

	if _, err := audit.Gapless(t.Context(), filepath.Join(dir, "documents"), audit.Period{}, o); err == nil {
		t.Error("a directory without receipts has got a verdict")
	}
}

func TestGaplessNeedsValidatorsAndTheirGenesisFile(t *testing.T) {
	mined := newLedger("pow")
	v := must(audit.Gapless(t.Context(), exportOf(t, sendDaily(mined, writer, "invoice"), 0, 1), audit.Period{}, mined.offline()))
	expect(t, v.Verdict, record.NotProved, audit.CodeNoValidators)

	l := newLedger("authority")
	o := l.offline()
	o.Genesis = nil
	v = must(audit.Gapless(t.Context(), exportOf(t, sendDaily(l, writer, "invoice"), 0, 1), audit.Period{}, o))
	expect(t, v.Verdict, record.NotProved, record.CodeNoTrust)
}
