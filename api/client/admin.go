package client

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
)

// Status is the status of a node, GET /v1/status.
type Status struct {
	Agent         string        `json:"agent" doc:"name and version of the software"`
	ChainID       string        `json:"chain_id" doc:"name of the chain"`
	Consensus     string        `json:"consensus" doc:"who produces blocks: pow, authority or stake"`
	Genesis       chain.Hash    `json:"genesis" doc:"hash of block 0, which identifies the chain"`
	Height        uint64        `json:"height" doc:"height of the tip"`
	Tip           chain.Hash    `json:"tip" doc:"hash of the last block of the best chain"`
	TipTimestamp  uint64        `json:"tip_timestamp" doc:"timestamp of the tip, Unix ms"`
	Difficulty    uint64        `json:"difficulty" doc:"difficulty of the tip: expected number of hashes to find it"`
	Work          chain.Work    `json:"work" doc:"sum of all difficulties, a decimal"`
	Final         *chain.Cursor `json:"final,omitempty" doc:"the last final block, which no node reverts; absent on a chain without validators"`
	PeerID        string        `json:"peer_id"`
	Duplicate     string        `json:"duplicate,omitempty" doc:"set if another node runs with this node's key; says what to do"`
	Addresses     []string      `json:"addresses" doc:"multiaddrs that others can dial, with the peer id"`
	ObservedAddrs []string      `json:"observed_addresses,omitempty" doc:"IP addresses from which peers see this node's connections, the most frequent first, at most 4; not verified"`
	Reachability  string        `json:"reachability" enum:"public,mapped,relayed,unreachable,local" doc:"how peers in other networks connect to this node: at its own address, at a port that the router forwards, over another node, or not at all; local if no peer of another network is connected"`
	Peers         int           `json:"peers" doc:"connected peers of the same chain"`
	Synced        bool          `json:"synced" doc:"no peer has more work, or claims it and has not been checked yet"`
	SyncTarget    uint64        `json:"sync_target,omitempty" doc:"height that the node is catching up with"`
	SyncWaiting   string        `json:"sync_waiting,omitempty" doc:"which peer with more work does not answer, why, and when the node asks again"`
	Mining        bool          `json:"mining" doc:"the node is looking for a block now"`
	MiningPaused  string        `json:"mining_paused,omitempty" doc:"why the node is not mining although mining is on"`
	Miner         chain.Address `json:"miner,omitempty" doc:"address that gets the rewards"`
	Hashrate      float64       `json:"hashrate" doc:"hashes per second of this node"`
	Pool          int           `json:"pool" doc:"waiting transactions, counted up to 5000"`
	TimeOffset    int64         `json:"time_offset_ms" doc:"median of the peers' clocks minus this one, ms"`
	DataDir       string        `json:"data_dir,omitempty" doc:"the node's data directory; only for programs on its machine"`
	DiskFree      uint64        `json:"disk_free,omitempty" doc:"free bytes for the data directory; absent if unknown"`
	WritesPaused  string        `json:"writes_paused,omitempty" doc:"why the node writes nothing: the disk is full or has failed"`
	TimeWarning   string        `json:"time_warning,omitempty" doc:"set if this clock is far from the median of the peers' clocks; says what to do"`
	Problems      []Check       `json:"problems,omitempty" doc:"the checks of /readyz that fail"`
	Started       time.Time     `json:"started"`
}

// Status returns the status of the node.
func (c *Client) Status(ctx context.Context) (*Status, error) {
	return get[*Status](ctx, c, "/v1/status", nil)
}

// Check is one check of a node's health.
type Check struct {
	Name   string `json:"name"`
	OK     bool   `json:"ok"`
	Detail string `json:"detail,omitempty" doc:"what the check found"`
	Fix    string `json:"fix,omitempty" doc:"what to do if the check is not OK"`
}

// Health is the response of GET /livez and /readyz, with status 200 if OK and otherwise 503.
type Health struct {
	OK     bool    `json:"ok"`
	Checks []Check `json:"checks"`
}

// Ready returns whether the node is ready, with each check. It is no error if it is not.
func (c *Client) Ready(ctx context.Context) (*Health, error) {
	return get[*Health](ctx, c, "/readyz", nil)
}

// PeerState is the state of a peer.
type PeerState string

// The states of a peer.
const (
	PeerConnected    PeerState = "connected"    // and on the same chain
	PeerHandshaking  PeerState = "handshaking"  // connected, but its status has not come yet
	PeerDisconnected PeerState = "disconnected" // Reason says why
	PeerRefused      PeerState = "refused"      // by this node; Reason says why
	PeerBanned       PeerState = "banned"       // by this node, until BannedUntil
)

// Peer is another node, GET /v1/peers. Height, Tip and Work are from its last status.
type Peer struct {
	ID          string      `json:"id" doc:"peer id"`
	State       PeerState   `json:"state" enum:"connected,handshaking,disconnected,refused,banned"`
	Since       time.Time   `json:"since" doc:"when it connected or disconnected"`
	Reason      string      `json:"reason,omitempty" doc:"why it is disconnected or refused"`
	Detail      string      `json:"detail,omitempty" doc:"details of the reason"`
	Address     string      `json:"address,omitempty" doc:"multiaddr of the other end"`
	Direction   string      `json:"direction,omitempty" enum:"inbound,outbound" doc:"which side dialled"`
	Transport   string      `json:"transport,omitempty" doc:"tcp, ws, quic-v1, relay or other"`
	Agent       string      `json:"agent,omitempty"`
	Height      uint64      `json:"height"`
	Tip         chain.Hash  `json:"tip,omitzero"`
	Work        chain.Work  `json:"work,omitzero"`
	Latency     float64     `json:"latency_ms,omitzero" doc:"of the last status exchange, ms"`
	Mesh        bool        `json:"mesh,omitempty" doc:"in the gossip mesh for blocks, so new blocks are exchanged with it directly"`
	PausedUntil time.Time   `json:"paused_until,omitzero" doc:"this node fetches nothing from it until then"`
	PauseReason string      `json:"pause_reason,omitempty"`
	BannedUntil time.Time   `json:"banned_until,omitzero"`
	Events      []PeerEvent `json:"events" doc:"what happened with it, over all its connections, the latest last, at most 8"`
}

// PeerEvent is something that happened with a peer. Repetitions in a row are one event.
type PeerEvent struct {
	Event  string    `json:"event" doc:"disconnected, refused, paused, penalized, banned or unbanned"`
	Reason string    `json:"reason"`
	Detail string    `json:"detail,omitempty" doc:"details of the reason"`
	At     time.Time `json:"at" doc:"the last time"`
	Times  int       `json:"times" minimum:"1" doc:"how often in a row"`
}

// Peers returns the connected peers, and then the disconnected and refused ones.
func (c *Client) Peers(ctx context.Context) ([]Peer, error) {
	return get[[]Peer](ctx, c, "/v1/peers", nil)
}

const bansPath = adminPath + "bans"

// Ban is a ban of a peer.
type Ban struct {
	ID     string    `json:"id" doc:"peer id"`
	Reason string    `json:"reason" doc:"the last offence, or manual"`
	Detail string    `json:"detail,omitempty" doc:"details of the reason"`
	Since  time.Time `json:"since"`
	Until  time.Time `json:"until"`
	Times  int       `json:"times" minimum:"0" doc:"bans in a row that the node itself decided; 0 if the ban is manual"`
}

// BanRequest is the body of POST /v1/admin/bans.
type BanRequest struct {
	ID      string `json:"id" maxLength:"128" doc:"peer id"`
	Seconds int64  `json:"seconds,omitempty" minimum:"1" doc:"length of the ban; a day if absent"`
	Detail  string `json:"detail,omitempty" maxLength:"300" doc:"a note why"`
}

// Unbanned is the response of DELETE /v1/admin/bans.
type Unbanned struct {
	ID       string `json:"id" doc:"peer id"`
	Unbanned bool   `json:"unbanned" doc:"whether there was a ban"`
}

// Bans returns the bans in force, those that end first before others. It needs the token.
func (c *Client) Bans(ctx context.Context) ([]Ban, error) {
	return get[[]Ban](ctx, c, bansPath, nil)
}

// Ban bans a peer for a time in whole seconds; 0 is a day. It replaces an earlier ban. It needs
// the token.
func (c *Client) Ban(ctx context.Context, id string, length time.Duration, detail string) (*Ban, error) {
	body, err := json.Marshal(BanRequest{ID: id, Seconds: int64(length / time.Second), Detail: detail})
	if err != nil {
		return nil, fmt.Errorf("ban %s: %w", id, err)
	}
	return post[*Ban](ctx, c, bansPath, body)
}

// Unban ends a ban and reports whether there was one. It needs the token.
func (c *Client) Unban(ctx context.Context, id string) (bool, error) {
	u, err := call[Unbanned](ctx, c, http.MethodDelete, bansPath, url.Values{"id": {id}}, nil)
	return u.Unbanned, err
}

// TaskProgress is a line of the response to a long task: its progress or its result.
type TaskProgress struct {
	Done     uint64  `json:"done,omitempty" doc:"finished parts; each takes about the same time"`
	Total    uint64  `json:"total,omitempty" doc:"all parts"`
	Finished bool    `json:"finished,omitempty" doc:"this is the last line"`
	Error    string  `json:"error,omitempty" doc:"why the task failed; only in the last line"`
	Backup   *Backup `json:"backup,omitempty" doc:"the new backup; only in the last line"`
}

// TaskError is why a task failed, such as the first damage that Verify found.
type TaskError struct{ Detail string }

func (e *TaskError) Error() string { return e.Detail }

// BackupRequest is the body of POST /v1/admin/backup.
type BackupRequest struct {
	Dir string `json:"dir" doc:"absolute path of a new or empty directory on the node's machine"`
}

// Backup describes a backup.
type Backup struct {
	Agent   string     `json:"agent" doc:"of the node that made it"`
	ChainID string     `json:"chain_id"`
	Genesis chain.Hash `json:"genesis"`
	Height  uint64     `json:"height"`
	Time    time.Time  `json:"time"`
	Tip     chain.Hash `json:"tip"`
	Work    chain.Work `json:"work"`
}

// Backup makes the node copy its chain to a new directory on its own machine, given as an absolute
// path, and verify the copy. It calls progress, if not nil. It needs the token and runs until it
// is done or ctx ends.
func (c *Client) Backup(ctx context.Context, dir string, progress func(done, total uint64)) (*Backup, error) {
	body, err := json.Marshal(BackupRequest{Dir: dir})
	if err != nil {
		return nil, fmt.Errorf("backup: %w", err)
	}
	result, err := c.runTask(ctx, "backup", body, progress)
	if err != nil {
		return nil, err
	}
	if result.Backup == nil {
		return nil, fmt.Errorf("%s: the response to a backup does not describe it", c.base)
	}
	return result.Backup, nil
}

// Verify makes the node verify all its data. It returns a *TaskError if the data is damaged.
// Otherwise it is like Backup.
func (c *Client) Verify(ctx context.Context, progress func(done, total uint64)) error {
	_, err := c.runTask(ctx, "verify", []byte("{}"), progress)
	return err
}

// runTask starts a task and returns its result.
func (c *Client) runTask(ctx context.Context, name string, body []byte, progress func(done, total uint64)) (*TaskProgress, error) {
	req, err := c.request(ctx, http.MethodPost, adminPath+name, nil, body)
	if err != nil {
		return nil, err
	}
	lines, err := c.open(req, "application/x-ndjson")
	if err != nil {
		return nil, err
	}
	defer lines.Close()
	result, err := readTask(lines, progress)
	if err != nil {
		return nil, fmt.Errorf("read the response of %s: %w", req.URL, cmp.Or(ctx.Err(), err))
	}
	if result.Error != "" {
		return nil, &TaskError{result.Error}
	}
	return result, nil
}

// readTask reads the lines of a task and returns the last one.
func readTask(r io.Reader, progress func(done, total uint64)) (*TaskProgress, error) {
	lines := bufio.NewScanner(r)
	for lines.Scan() {
		var p TaskProgress
		if err := json.Unmarshal(lines.Bytes(), &p); err != nil {
			return nil, err
		}
		if p.Finished {
			return &p, nil
		}
		if progress != nil {
			progress(p.Done, p.Total)
		}
	}
	return nil, errors.Join(lines.Err(), errors.New("it ends before the task does; check whether the node has stopped"))
}
