package record

// PrecedenceRow is a row of the table of precedence, as the vectors have it.
type PrecedenceRow struct {
	Finding
	Scope string `json:"scope"`
}

func Precedence() (rows []PrecedenceRow) {
	for _, k := range precedence {
		rows = append(rows, PrecedenceRow{k.Finding, string(k.scope)})
	}
	return rows
}

var Refutations, Qualifications = refutations, qualifications
