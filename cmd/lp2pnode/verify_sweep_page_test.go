package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"os/exec"
	"testing"

	"github.com/lp2pnode/lp2pnode/api/client/job"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// pageQuestion is a line of the input of api/web/tests/judge.js.
type pageQuestion struct {
	Genesis string         `json:"genesis,omitempty"`
	API     string         `json:"api,omitempty"`
	Receipt string         `json:"receipt"`
	Path    string         `json:"path"`
	Options map[string]any `json:"options"`

	name string
	want answer
}

// addForPage keeps a question for the node's page, or for the offline checker. A browser sees no
// links, and the pages have no demand for the status, which they always show. Only the tier long
// gives them more than a quarter of the questions.
func (s *verdictSweep) addForPage(c *sweepCase, q sweepQuestion, receipt string, o job.VerifyOptions, want answer) {
	if q.link || q.node == "down" || o.Current {
		return
	}
	p := pageQuestion{
		Genesis: c.genesis, Receipt: receipt, Path: o.Path, want: want,
		Options: map[string]any{"text": o.Text, "subject": o.Subject, "complete": o.Complete, "from": o.From, "accept": o.Accept},
		name:    fmt.Sprintf("%s, %s, node %s, demand %q, content %q", c.form.name, c.state.name, q.node, q.demand, q.content),
	}
	if crc32.ChecksumIEEE([]byte(p.name))%4 != 0 && !tier.Asked(tier.Long) {
		return
	}
	if q.node != "off" {
		p.Genesis, p.API = "", s.nodes[q.node]
	}
	if c.form.family == "stamp" {
		p.want = answer{record.NotProved, record.CodeCannotCheck, "", []record.Finding{{Code: record.CodeCannotCheck, Result: record.NotProved}}}
	}
	s.page = append(s.page, p)
}

func (s *verdictSweep) compareWithThePage(t *testing.T) {
	if _, err := exec.LookPath("node"); err != nil {
		t.Skipf("NOT TESTED: %v", err)
	}
	var in, stderr bytes.Buffer
	for _, q := range s.page {
		if err := json.NewEncoder(&in).Encode(q); err != nil {
			t.Fatal(err)
		}
	}
	page := exec.CommandContext(t.Context(), "node", "../../api/web/tests/judge.js")
	page.Stdin, page.Stderr = &in, &stderr
	out, err := page.Output()
	if err != nil {
		t.Fatalf("%v\n%s", err, &stderr)
	}
	answers := json.NewDecoder(bytes.NewReader(out))
	for _, q := range s.page {
		var got answer
		if err := answers.Decode(&got); err != nil {
			t.Fatal(err)
		}
		if fmt.Sprint(got) != fmt.Sprint(q.want) {
			t.Errorf("%s: want %v, but the page says %v", q.name, q.want, got)
		}
	}
}
