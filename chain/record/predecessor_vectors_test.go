package record_test

//go:generate go test -run TestPredecessorVectorsAreCurrent -update .

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
)

// predecessorVectors is testdata/predecessors.json, which testdata/README.md describes.
type predecessorVectors struct {
	Genesis      chain.Params        `json:"genesis"`
	Predecessors []chain.Params      `json:"predecessors"`
	Vectors      []predecessorVector `json:"vectors"`
	Ended        endedVector         `json:"ended"`
}

// endedVector is the warning for a current record at a node whose ledger has ended.
type endedVector struct {
	Timestamp int64       `json:"timestamp"` // of the last block, Unix ms
	Code      record.Code `json:"code"`
	Words     string      `json:"words"` // in the first line and in the notice
}

type predecessorVector struct {
	Name    string        `json:"name"`
	Receipt string        `json:"receipt"`
	File    string        `json:"file"`
	Result  record.Result `json:"result"`
	Code    record.Code   `json:"code"`
	Ledger  string        `json:"ledger,omitempty"` // the predecessor against which the receipt is checked
	Line    string        `json:"line"`             // a part of the verdict's first line
}

func successionVectors() predecessorVectors {
	ledger := func(name string, signer byte) branch {
		return newBranch(params(name, "authority"), 5, signer, records...)
	}
	present, earlier, first := ledger("union-2027", sender), ledger("union", sender), ledger("pilot", sender)
	genuine := func(b branch) string { return text(b.receipt(0, 3, 1, 2, 3)) }
	recovered, _ := earlier.recovered(3)
	const notSigned = "the sender has not signed the record for chain union-2027"
	return predecessorVectors{present.rules.Params, []chain.Params{first.rules.Params, earlier.rules.Params}, []predecessorVector{
		{"a receipt of the present ledger", genuine(present), report, record.Valid, record.CodeValid, "", "was on record by 15 Jan"},
		{
			"a predecessor's receipt", genuine(earlier), report, record.Valid, record.CodePredecessor, "union",
			"report.txt was on record in the earlier ledger union by 15 Jan 2026 12:00:17 UTC",
		},
		{"a receipt of the first predecessor", genuine(first), report, record.Valid, record.CodePredecessor, "pilot", "in the earlier ledger pilot"},
		{"a predecessor's receipt with another file", genuine(earlier), "altered\n", record.NotValid, record.CodeDiffers, "union", "is not the file on record"},
		{
			"a forgery that is signed for the predecessor", text(earlier.receipt(0, 3, 1, 2)), report, record.NotValid, record.CodeBadCertificate, "union",
			"does not prove that chain union has its block 3",
		},
		{"a predecessor's receipt without a certificate", text(earlier.receipt(0, 3)), report, record.NotProved, record.CodeNoTrust, "union", ""},
		{"a predecessor's receipt after a recovery", recovered, report, record.NotProved, record.CodeUntrustedRecovery, "union", "recovery"},
		{"a forged signature in the predecessor's blocks", genuine(ledger("union", stranger)), report, record.NotValid, record.CodeUnsigned, "", notSigned},
		{"an unknown chain", genuine(ledger("other", sender)), report, record.NotValid, record.CodeUnsigned, "", notSigned},
	}, endedVector{1_768_478_500_000, record.CodeLedgerEnded, "as of 15 Jan 2026 12:01:40 UTC, when the ledger ended"}}
}

func TestPredecessorVectorsAreCurrent(t *testing.T) {
	checkCurrent(t, "testdata/predecessors.json", successionVectors())
}

func TestAReceiptIsCheckedAgainstThePredecessorForWhichItIsSigned(t *testing.T) {
	all := successionVectors()
	o := record.Options{Genesis: must(chain.NewRules(all.Genesis))}
	for _, p := range all.Predecessors {
		o.Predecessors = append(o.Predecessors, must(chain.NewRules(p)))
	}
	for _, v := range all.Vectors {
		o.File = new(must(record.HashFile("report.txt", strings.NewReader(v.File))))
		got := record.Verify([]byte(v.Receipt), o)
		var ledger string
		if got.Predecessor != nil {
			ledger = got.Predecessor.Params.ChainID
		}
		if got.Result != v.Result || got.Code != v.Code || ledger != v.Ledger || !strings.Contains(got.Summary, v.Line) {
			t.Errorf("%s: got %s (%s) in %q", v.Name, got, got.Code, ledger)
		}
	}
}

func TestAPredecessorThatOnlyANodeNamesProvesNothing(t *testing.T) {
	all := successionVectors()
	present, earlier := must(chain.NewRules(all.Genesis)), must(chain.NewRules(all.Predecessors[1]))
	node := &record.Node{Name: "the node", Genesis: present, Predecessor: earlier}
	genuine, forged := all.Vectors[1].Receipt, all.Vectors[4].Receipt
	tip := must(record.ParseReceipt([]byte(genuine))).Tip.Hash
	for _, c := range []struct {
		name, receipt string
		options       record.Options
		want          record.Result
		hasHint       bool
	}{
		{"a genuine receipt", genuine, record.Options{Node: node}, record.NotProved, true},
		{"with its hash", genuine, record.Options{Node: node, Trust: &tip}, record.NotProved, true},
		{"the user demands the present ledger", genuine, record.Options{Node: node, Genesis: present}, record.NotValid, true},
		{"a forgery", forged, record.Options{Node: node}, record.NotValid, false},
		{"no certificate", all.Vectors[5].Receipt, record.Options{Node: node}, record.NotValid, false},
	} {
		got := record.Verify([]byte(c.receipt), c.options)
		if got.Result != c.want || strings.Contains(got.Basis, "names as a predecessor") != c.hasHint || got.Predecessor != nil {
			t.Errorf("%s: got %s\n%s", c.name, got, got.Basis)
		}
	}
}

func TestOnlyANodeOfThePredecessorKnowsTheStatus(t *testing.T) {
	all := successionVectors()
	present, earlier := must(chain.NewRules(all.Genesis)), must(chain.NewRules(all.Predecessors[1]))
	raw := []byte(all.Vectors[1].Receipt)
	r := must(record.ParseReceipt(raw))
	node := record.Node{Name: "the node", Genesis: present, Block: r.Tip.Hash, Final: true, Ended: time.UnixMilli(all.Ended.Timestamp)}
	o := record.Options{
		Genesis: present, Predecessors: []*chain.Rules{earlier}, Current: true, Node: &node, Standing: &record.Standing{Status: record.Current},
	}
	if got := record.Verify(raw, o); got.Code != record.CodeStatusUnknown || got.Result != record.NotProved || got.Status != record.Unknown {
		t.Errorf("at a node of the successor: got %s (%s), status %s", got, got.Code, got.Status)
	}
	node.Genesis = earlier
	got := record.Verify(raw, o)
	isWarned := slices.Contains(got.Findings(), record.Finding{Code: all.Ended.Code, Result: record.Valid})
	isSaid := strings.Contains(got.Summary, all.Ended.Words) && strings.Contains(got.Notice, all.Ended.Words)
	if got.Result != record.Valid || got.Status != record.Current || !isWarned || !isSaid {
		t.Errorf("at an ended node of the predecessor: got %s, status %s: %s", got, got.Status, got.Notice)
	}
}
