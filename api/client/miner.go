package client

import (
	"context"
	"net/http"
)

// MinerPause is the response of POST /v1/admin/miner/pause and /v1/admin/miner/resume.
type MinerPause struct {
	PausedByUser bool `json:"paused_by_user" doc:"the pause is in force now"`
	Changed      bool `json:"changed" doc:"false if that was so before the request"`
}

// PauseMiner stops the node's own miner until ResumeMiner or the node's next start. A repeated call changes nothing.
// The node refuses it with status 409 if it does not mine or its chain has validators. It needs Client.Token.
func (c *Client) PauseMiner(ctx context.Context) (*MinerPause, error) {
	return c.call[*MinerPause](ctx, http.MethodPost, adminPath+"miner/pause", nil)
}

// ResumeMiner ends the pause of PauseMiner, if there is one. The miner may still wait for another reason, which
// Status.MiningPaused has. A node that does not mine refuses it with status 409. It needs Client.Token.
func (c *Client) ResumeMiner(ctx context.Context) (*MinerPause, error) {
	return c.call[*MinerPause](ctx, http.MethodPost, adminPath+"miner/resume", nil)
}
