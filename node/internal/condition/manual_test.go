package condition

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "write the tables of codes in docs/health.md")

var effectNames = []string{"no blocks", "no votes", "no records", "no answers", "no denials", "no backups", "behind", "not synced"}

// effectsOf names the effects of all causes with a code.
func effectsOf(code string) string {
	var names []string
	for bit, name := range effectNames {
		hasEffect := func(r Row) bool { return r.Code == code && (r.Effects|r.EnforcedElsewhere)&(1<<bit) != 0 }
		if slices.ContainsFunc(table[:], hasEffect) {
			names = append(names, name)
		}
	}
	return strings.Join(names, ", ")
}

func manualTable(reports ...Report) string {
	rows := slices.DeleteFunc(slices.Clone(table[:]), func(r Row) bool { return !slices.Contains(reports, r.Report) })
	slices.SortStableFunc(rows, func(a, b Row) int { return cmp.Compare(a.Check, b.Check) })
	text := "| Code | Check | Meaning | Effects |\n|---|---|---|---|\n"
	for _, r := range rows {
		text += fmt.Sprintf("| `%s` | `%s` | %s | %s |\n", r.Code, r.Check, r.Meaning, effectsOf(r.Code))
	}
	return text
}

func behindCodes() string {
	codes := []string{"`no_quorum`"} // from the roll call
	for _, r := range table {
		if code := "`" + cmp.Or(r.BehindCode, r.Code) + "`"; r.Effects&Behind != 0 && !slices.Contains(codes, code) {
			codes = append(codes, code)
		}
	}
	return "The values of `behind_code` are " + strings.Join(codes[1:], ", ") + " and " + codes[0] + ".\n"
}

func TestManualHasTheTable(t *testing.T) {
	const path = "../../../docs/health.md"
	raw, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	page := string(raw)
	for name, text := range map[string]string{"checks": manualTable(Readiness, Liveness), "warnings": manualTable(Warning, APIWarning), "behind": behindCodes()} {
		begin := "<!-- " + name + ": go generate ./node/internal/condition -->\n"
		part := regexp.MustCompile(`(?s)` + regexp.QuoteMeta(begin) + `.*?<!-- end -->`)
		if !part.MatchString(page) {
			t.Fatalf("%s lacks %s", path, begin)
		}
		page = part.ReplaceAllLiteralString(page, begin+text+"<!-- end -->")
	}
	if *update {
		err = os.WriteFile(path, []byte(page), 0o644)
	} else if page != string(raw) {
		t.Errorf("%s is out of date: run go generate ./node/internal/condition", path)
	}
	if err != nil || NotSynced != 1<<(len(effectNames)-1) {
		t.Fatal("cannot write the page, or an effect has no name:", err)
	}
}

func TestManualNamesEffectsThatAreEnforcedElsewhere(t *testing.T) {
	for code, want := range map[string]string{
		"writes_paused": "no votes, no records", "conflict": "no votes", "store_refetching": "no votes",
	} {
		if got := effectsOf(code); !strings.Contains(got, want) {
			t.Errorf("%s: want %q among its effects, got %q", code, want, got)
		}
	}
}

func TestEachRowIsComplete(t *testing.T) {
	for cause, r := range table {
		isShown := func(o Row) bool { return o.Code == r.Code && o.Report != Unreported }
		isNoProblem := slices.Contains([]Cause{Starting, Ended, PausedByUser}, Cause(cause))
		switch {
		case r.Report != Unreported && slices.Contains([]string{r.Code, r.Check, r.Meaning}, ""):
			t.Errorf("cause %d needs a code, a check and a meaning", cause)
		case r.Report == Unreported && (r.Effects == 0 || !isNoProblem && !slices.ContainsFunc(table[:], isShown)):
			t.Errorf("cause %d has no effect, or no view shows its code", cause)
		}
	}
}

func TestOnlyTheProbesOfAnEffectAreAsked(t *testing.T) {
	var probes Probes
	probes[WritesPaused] = func() string { panic("this cause does not stop answers") }
	probes[Refetching] = func() string { return "" }
	probes[WrongCopy] = func() string { return "wrong" }
	if got := probes.Why(NoAnswers); got != (Finding{WrongCopy, "wrong"}) {
		t.Errorf("want the wrong copy, got %+v", got)
	}
}

func TestOnlyFaultsOfTheChainHoldAfterTheEnd(t *testing.T) {
	var probes Probes
	probes[Alone] = func() string { return "alone" }
	probes[WritesPaused] = func() string { return "full" }
	probes[Ended] = func() string { return "ended" }
	if got := probes.Why(Behind); got.Holds() {
		t.Errorf("want an archive that is not behind, got %+v", got)
	}
	probes[Conflict] = func() string { return "two histories" }
	if got := probes.Why(Behind); got.Cause != Conflict {
		t.Errorf("want the conflict, got %+v", got)
	}
}
