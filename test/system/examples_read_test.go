package system_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// listedRecord is a line of read.py, read.mjs and records --follow --json.
type listedRecord struct{ Position, Text string }

func parseRecords(t *testing.T, out string) (records []listedRecord) {
	t.Helper()
	for line := range strings.Lines(out) {
		var r listedRecord
		if err := json.Unmarshal([]byte(line), &r); err != nil {
			t.Fatalf("%q: %v", line, err)
		}
		records = append(records, r)
	}
	return records
}

// changingNode begins its list with an empty page. Its record c is in a block that is not
// final. It then fails once, lists d in place of c, and finally has lost the block of d.
func changingNode(t *testing.T) string {
	var passes atomic.Int32
	entry := func(height byte, text string, settled bool) string {
		return fmt.Sprintf(`{"height":%d,"index":0,"block":"%s","text":%q,"settled":%t}`, height, chain.Hash{height}, text, settled)
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.FormValue("from") + r.FormValue("after") {
		case "":
			fmt.Fprint(w, `{"records":[],"next":"0:9"}`)
		case "0:9":
			fmt.Fprintf(w, `{"records":[%s],"next":"1:0"}`, entry(1, "a", true))
		case "1:0":
			fmt.Fprintf(w, `{"records":[%s,%s]}`, entry(2, "b", true), entry(3, "c", false))
		case "2:0":
			if passes.Add(1) == 1 {
				http.Error(w, "busy", http.StatusServiceUnavailable)
				return
			}
			fmt.Fprintf(w, `{"records":[%s]}`, entry(3, "d", true))
		case "3:0":
			fmt.Fprintf(w, `{"records":[%s]}`, entry(4, "e", true))
		case "1":
			fmt.Fprintf(w, `[{"hash":"%s"}]`, chain.Hash{1})
		case "2":
			fmt.Fprintf(w, `[{"hash":"%s"}]`, chain.Hash{2})
		default:
			fmt.Fprintf(w, `[{"hash":"%s"}]`, chain.Hash{9})
		}
	}))
	t.Cleanup(server.Close)
	return server.URL
}

func TestReadersPrintOnlyFinalRecordsAndStopAtADiscardedBlock(t *testing.T) {
	tier.Need(t, tier.Processes)
	t.Parallel() // it mostly waits
	for interpreter, program := range map[string]string{"python3": "read.py", "node": "read.mjs"} {
		t.Run(program, func(t *testing.T) {
			t.Parallel()
			if _, err := exec.LookPath(interpreter); err != nil {
				t.Skipf("NOT TESTED: %v", err)
			}
			var errs strings.Builder
			cmd := exec.CommandContext(t.Context(), interpreter, "../../examples/"+program, changingNode(t), "--follow")
			cmd.Stderr = &errs
			out, err := cmd.Output()
			texts := ""
			for _, r := range parseRecords(t, string(out)) {
				texts += r.Text
			}
			if texts != "abd" || exitCode(err) != 1 || !strings.Contains(errs.String(), "no longer has the block of 3:0:") {
				t.Errorf("want the records a, b and d and then status 1, got %q, %v\n%s", texts, err, &errs)
			}
		})
	}
}
