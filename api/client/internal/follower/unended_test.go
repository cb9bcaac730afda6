package follower_test

import (
	"bytes"
	"os"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/internal/records/logtest"
)

// callUnended puts the unsigned mark before the last item. Earlier releases wrote no more than that for an unended line.
func callUnended(receiptFile string) {
	text := string(must(os.ReadFile(receiptFile)))
	at := strings.LastIndex(text, `{"check"`)
	must(0, os.WriteFile(receiptFile, []byte(text[:at]+"\t"+text[at:]), 0o600))
}

func TestLongerLineWithoutASignedMarkIsARestart(t *testing.T) {
	for _, followed := range []string{"app-2027-01-01.log", "app-*.log"} {
		withDatedLog(t, followed, func(d *datedLog) {
			const log = "app-2027-01-01.log"
			d.add(log, "a\n300\n")
			d.follow(followed)
			d.stop()
			callUnended(d.receipt)
			must(0, os.Truncate(d.path(log), int64(len("a\n300"))))
			d.add(log, "000\n")
			d.follow(followed)
			d.add(log, "b\n")
			d.want("a 300 | a 300000 b", "first lost", "begins with the 2 lines")
			want(d.t, logtest.Verify(d.t, d.receipt, d.path(log)), "NOT VALID")
		})
	}
}

func TestLineWithoutASignedMarkMayGetItsEnd(t *testing.T) {
	withDatedLog(t, "app.log", func(d *datedLog) {
		d.recordAndStop("a\n300\n")
		callUnended(d.receipt)
		d.add("app.log", "b\n")
		d.follow("app.log")
		d.want("a 300 b", "first")
	})
}

func TestLongerLateLineWithoutASignedMarkDoesNotStopTheFollower(t *testing.T) {
	withDatedLog(t, "app.log", func(d *datedLog) {
		d.recordAndStop("a\n300\n")
		d.rotate("app.log.1", "b\n")
		d.follow("app.log")
		d.add("app.log", "c\n")
		d.stop()
		dated := logtest.ReceiptFiles(d.receipt)[0]
		callUnended(dated)
		must(0, os.Remove(d.receipt+".state")) // It knows that the line had its end.
		must(0, os.Truncate(d.path("app.log.1"), int64(len("a\n300"))))
		d.add("app.log.1", "000\n")
		d.follow("app.log")
		d.add("app.log", "d\n")
		d.want("a 300 | b c d", "first rotated", "the late lines of", "does not prove that line 2")
		want(d.t, logtest.Verify(d.t, dated, d.path("app.log.1")), "NOT PROVED YET")
	})
}

func TestFollowerSignsNoRepeatThatSomebodyHasAppended(t *testing.T) {
	withDatedLog(t, "app.log", func(d *datedLog) {
		d.recordAndStop("a\n300\n")
		r := must(record.NewBatchReader(bytes.NewReader(must(os.ReadFile(d.receipt)))))
		for err := error(nil); err == nil; {
			_, err = r.Next()
		}
		var added bytes.Buffer
		w := r.Continue(&added)
		must(0, w.AddAgain(&record.Leaf{Line: []byte("300000")}))
		must(0, w.Flush())
		logtest.AppendTo(d.receipt, added.String())
		d.rewrite("a\n300000\n")
		d.follow("app.log")
		d.want("a 300000 | a 300000", "first lost", "is damaged in line 6")
		want(d.t, logtest.Verify(d.t, logtest.ReceiptFiles(d.receipt)[0], d.path("app.log")), "NOT PROVED YET")
		want(d.t, logtest.Verify(d.t, d.receipt, d.path("app.log")), "NOT VALID")
	})
}
