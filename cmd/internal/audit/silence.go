package audit

import (
	"slices"

	"github.com/lp2pnode/lp2pnode/api/client/job"
	"github.com/lp2pnode/lp2pnode/chain/record"
)

// addSilence notes why the node of o has not answered, in place of what the verdicts on single receipts have said about
// that. It is only a warning if the node is just at hand, and the caller has not required current records.
func (all *findings) addSilence(o job.VerifyOptions, why error) {
	*all = slices.DeleteFunc(*all, func(f Finding) bool { return f.Code == record.CodeNodeSilent })
	result := record.NotProved
	if o.IfNeeded && !o.Current {
		result = record.Valid
	}
	all.add(result, record.CodeNodeSilent, Finding{err: why})
}

// isValidApartFromSilence reports whether a verdict would be valid without a node that has not answered. An audit reports
// such a node once, and must not also blame the files for it.
func isValidApartFromSilence(v *record.BatchVerdict) bool {
	return !slices.ContainsFunc(v.Findings(), func(f record.Finding) bool {
		return f.Result != record.Valid && f.Code != record.CodeNodeSilent
	})
}
