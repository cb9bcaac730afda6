package doctor

import "context"

// checkGaps names the senders whose transactions are stranded in the running node's mempool. That is
// no problem of the node, since any sender can cause it.
func (c *checker) checkGaps(ctx context.Context) (results []Result) {
	if c.status == nil || c.status.Pool == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, apiTimeout)
	defer cancel()
	pool, err := c.api.Pool(ctx, 1, 0)
	if err != nil {
		return nil // checkNode has reported why the node cannot read its chain.
	}
	for _, gap := range pool.Gaps {
		results = append(results, ok("%s", gap))
	}
	return results
}
