package system_test

import (
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client"
)

// programWithoutIndex builds a program whose store adds no record to the list.
func programWithoutIndex(b *testing.B) string {
	b.Helper()
	return editedProgram(b, "chain/store/list_rows.go", `(?m)^func appendListEntry\(.*$`, "$0 return nil")
}

// BenchmarkIndex puts the highest load on the tutorial's validators, in turns with and without the
// index of the list. Each record is a file with a name. Each figure is the median of the runs.
func BenchmarkIndex(b *testing.B) {
	const duration = 10 * time.Second
	c, all := newConsortium(b, duration), figures{}
	programs := [2]string{c.program, programWithoutIndex(b)}
	for first := 0; b.Loop(); first++ {
		var results [2]loadResult
		for _, i := range []int{first % 2, 1 - first%2} {
			c.program = programs[i]
			n := c.start(b, "", "--reach=false")
			results[i] = batches(duration).measure(b, c, n)
			page, err := n.nodes[0].API.FindRecords(b.Context(), client.RecordQuery{All: true})
			if err != nil || (len(page.Records) > 0) != (i == 0) {
				b.Fatalf("want records in the list only with the index; program %d has %+v, %v", i, page, err)
			}
			n.remove()
		}
		all.add("per-s", results[0].rate)
		all.add("plain-per-s", results[1].rate)
		all.add("of-plain", results[0].rate/results[1].rate)
		all.add("cpu-µs", results[0].cpu)
		all.add("plain-cpu-µs", results[1].cpu)
		all.add("cpu-of-plain", results[0].cpu/results[1].cpu)
	}
	all.report(b)
}
