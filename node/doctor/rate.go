package doctor

import "context"

// noRecordRate is the rate that a node without --record-rate reports.
const noRecordRate = 1 << 30

// checkRecordRate names the limit of the running node, so that the validators can compare theirs.
func (c *checker) checkRecordRate(ctx context.Context) []Result {
	if c.status == nil || c.rules.Params.Organisations == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, apiTimeout)
	defer cancel()
	budget, err := c.api.Budget(ctx)
	if err != nil || budget.Rate >= noRecordRate {
		return nil
	}
	return []Result{ok("--record-rate is %d bytes a second; %d bytes are saved up, and %d wait", budget.Rate, budget.Bytes, budget.WaitingBytes)}
}
