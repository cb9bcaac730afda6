package record_test

//go:generate go test -run TestFindingVectorsAreCurrent -update .

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"slices"
	"strconv"
	"testing"

	"github.com/lp2pnode/lp2pnode/chain/record"
)

// findingVectors is testdata/findings.json. It has the table of precedence, and for each vector of
// verdicts.json and batches.json that has more than one finding, the list of them.
type findingVectors struct {
	Precedence     []record.PrecedenceRow `json:"precedence"`
	Refutations    []record.Code          `json:"refutations"`
	Qualifications []record.Code          `json:"qualifications"`
	Findings       map[string][]string    `json:"findings"` // by "FILE/CHAIN/NAME/WITH", each as "RESULT#code"
}

func TestFindingVectorsAreCurrent(t *testing.T) {
	all := findingVectors{record.Precedence(), record.Refutations, record.Qualifications, map[string][]string{}}
	add := func(key string, v record.Verdict) {
		if len(v.Findings()) > 1 {
			all.Findings[key] = spell(v.Findings())
		}
	}
	for i, c := range vectorChains() {
		for _, v := range c.Vectors {
			for with := range v.Want {
				add(fmt.Sprintf("verdicts/%d/%s/%s", i, v.Name, with), record.Verify([]byte(v.Receipt), c.options(v.vector, with)))
			}
		}
	}
	c := batchVectors()
	for _, v := range c.Vectors {
		for with := range v.Want {
			add(fmt.Sprintf("batches/0/%s/%s", v.Name, with), c.verify(v, with).Verdict)
		}
	}
	checkCurrent(t, "testdata/findings.json", all)
}

func spell(findings []record.Finding) (all []string) {
	for _, f := range findings {
		all = append(all, string(f.Result)+"#"+string(f.Code))
	}
	return all
}

func TestEveryCodeHasAPlaceInThePrecedence(t *testing.T) {
	codes := 0
	ast.Inspect(must(parser.ParseFile(token.NewFileSet(), "code.go", nil, 0)), func(n ast.Node) bool {
		if literal, ok := n.(*ast.BasicLit); ok && literal.Value != `"slices"` && literal.Value != `"valid"` {
			code := record.Code(must(strconv.Unquote(literal.Value)))
			if codes++; !slices.ContainsFunc(record.Precedence(), func(row record.PrecedenceRow) bool { return row.Code == code }) {
				t.Errorf("%s has no row", code)
			}
		}
		return true
	})
	if codes < 40 {
		t.Errorf("found only %d codes", codes)
	}
}
