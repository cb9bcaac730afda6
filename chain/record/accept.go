package record

import (
	"fmt"
	"slices"
)

// Acceptable returns the codes that [Options.Accept] turns into warnings. Each has an honest cause, but a
// forgery leaves the same traces, so only a verifier who knows the cause can let it pass.
func Acceptable() []Code {
	return []Code{CodeStolen, CodeErased, CodeLogRestarted, CodeLogForked}
}

// ParseAccept reads the codes that a user has entered for [Options.Accept].
func ParseAccept(texts []string) ([]Code, error) {
	var codes []Code
	for _, text := range texts {
		if !slices.Contains(Acceptable(), Code(text)) {
			return nil, fmt.Errorf("want stolen, erased, log_restarted or log_forked, got %.40q", text)
		}
		codes = append(codes, Code(text))
	}
	return codes, nil
}

// ResultOf returns the result of a finding with one of the [Acceptable] codes.
func (o Options) ResultOf(code Code) Result {
	if slices.Contains(o.Accept, code) && !o.rulesOut(code) {
		return Valid
	}
	return NotValid
}

// rulesOut reports whether a demand refuses a finding even if it is accepted.
func (o Options) rulesOut(code Code) bool {
	return o.Current && (code == CodeStolen || code == CodeLogForked) || o.Complete && code == CodeErased
}
