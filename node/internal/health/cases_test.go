package health

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/node/internal/condition"
)

var update = flag.Bool("update", false, "write the results into the files in testdata")

func testParams() chain.Params {
	return chain.Params{
		Allocations: map[chain.Address]uint64{}, BlockIntervalMS: 10_000, ChainID: "test", Consensus: "pow", InitialDifficulty: 1000,
		MaxBlockBytes: 200_000, MaxDataBytes: 100_000, RetargetWindow: 45, Reward: 50, Timestamp: 1,
	}
}

// healthy returns the facts with which each case begins: a miner with two peers.
func healthy() *Facts {
	return &Facts{
		Params: testParams(), Self: "me", Running: true, Uptime: time.Hour, Found: map[condition.Cause]string{},
		Peers: Peers{Connected: 2}, Tip: Tip{Height: 9, Age: time.Second}, Mining: Mining{On: true, Hashrate: 100},
		Disk: Disk{Dir: "data", Free: 9 << 30, MinFree: 256 << 20}, Store: Store{Dir: "data/chain"},
	}
}

// apply changes the facts by one line of a case, which testdata/README.md explains.
func apply(f *Facts, line string) error {
	if line == "ledger" {
		f.Params.Consensus, f.Params.BlockIntervalMS, f.Params.RetargetWindow = "authority", 200, 0
		f.Finality = &Finality{Height: 9, Validators: []Validator{{Address: "me", Power: 1}}}
		for _, a := range []chain.Address{"north", "south", "west"} {
			f.Finality.Validators = append(f.Finality.Validators, Validator{Address: a, Power: 1, Connected: true})
		}
		return nil
	}
	path, text, _ := strings.Cut(line, " = ")
	if code, isProbe := strings.CutPrefix(path, "found "); isProbe {
		isNamed := func(c condition.Cause) bool { return c.Row().Code == code && c.Row().Report != condition.Unreported }
		f.Found[condition.Cause(slices.IndexFunc(condition.Causes(), isNamed))] = text
		return nil
	}
	field := reflect.ValueOf(f)
	for name := range strings.SplitSeq(path, ".") {
		if field.Kind() == reflect.Pointer && field.IsNil() {
			field.Set(reflect.New(field.Type().Elem()))
		}
		if i, err := strconv.Atoi(name); err == nil {
			if i == field.Len() {
				field.Set(reflect.Append(field, reflect.Zero(field.Type().Elem())))
			}
			field = field.Index(i)
		} else if field = reflect.Indirect(field).FieldByName(name); !field.IsValid() {
			return fmt.Errorf("there is no fact %s", name)
		}
	}
	if field.Type() == reflect.TypeFor[time.Duration]() {
		d, err := time.ParseDuration(text)
		field.SetInt(int64(d))
		return err
	}
	if field.Kind() == reflect.String {
		field.SetString(text)
		return nil
	}
	return json.Unmarshal([]byte(text), field.Addr().Interface())
}

// describe returns the results of a case, and adds their codes and names to seen.
func describe(f *Facts, seen map[[2]string]bool) (text string) {
	add := func(kind string, checks []Check) {
		for _, c := range checks {
			if c.OK {
				continue
			}
			seen[[2]string{c.Code, c.Name}] = true
			text += fmt.Sprintf("%s %s (%s): %s\n", kind, c.Code, c.Name, c.Detail)
			if c.Fix != "" {
				text += "    fix: " + c.Fix + "\n"
			}
		}
	}
	add("fails", Checks(f))
	add("warns", Warnings(f))
	if text == "" {
		return "nothing\n"
	}
	return text
}

func TestFactsBecomeChecksAndWarnings(t *testing.T) {
	files, _ := filepath.Glob("testdata/*.txt")
	seen := map[[2]string]bool{}
	for _, file := range files {
		raw, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		var results []string
		for one := range strings.SplitSeq(strings.TrimSpace(string(raw)), "\n\n") {
			given, want, _ := strings.Cut(one+"\n", "----\n")
			f := healthy()
			for line := range strings.Lines(given) {
				if line[0] == '#' {
					continue
				}
				if err := apply(f, strings.TrimSpace(line)); err != nil {
					t.Fatalf("%s: %s: %v", file, line, err)
				}
			}
			got := describe(f, seen)
			if got != want && !*update {
				t.Errorf("%s:\n%swant:\n%sgot:\n%s", file, given, want, got)
			}
			results = append(results, given+"----\n"+got)
		}
		if *update {
			if err := os.WriteFile(file, []byte(strings.Join(results, "\n")), 0o644); err != nil {
				t.Fatal(err)
			}
		}
	}
	for _, cause := range condition.Causes() {
		row := cause.Row()
		if (row.Report == condition.Readiness || row.Report == condition.Warning) && !seen[[2]string{row.Code, row.Check}] {
			t.Errorf("no case in testdata shows %s of the check %s", row.Code, row.Check)
		}
	}
}

func TestOnlyALongChangeOfTheLedgerCallsForARestart(t *testing.T) {
	if long, short := Alive(11 * time.Minute)[0], Alive(9 * time.Minute)[0]; long.Code != "ledger_stuck" || !short.OK {
		t.Errorf("want only the longer change to fail, got %+v and %+v", long, short)
	}
}
