package doctor

import "context"

// checkRecoveries names the recoveries of the running node. Whatever else it reports, such as the end of its ledger, may
// be the work of the one operator who has made them.
func (c *checker) checkRecoveries(context.Context) (results []Result) {
	if c.status == nil {
		return nil
	}
	for _, hash := range c.status.Recoveries {
		results = append(results, note("the chain rests on the recovery %s, which nobody signs, so compare this hash with other operators", hash))
	}
	return results
}
