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

const (
	bansPath        = adminPath + "bans"
	invitationsPath = adminPath + "invitations"
	membersPath     = adminPath + "members"
)

// Ban is a ban of a peer.
type Ban struct {
	ID     string    `json:"id" doc:"peer id"`
	Reason string    `json:"reason" doc:"the reason of the last penalty, or manual"`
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

// Bans returns the active bans, sorted by their end. It needs Client.Token.
func (c *Client) Bans(ctx context.Context) ([]Ban, error) {
	return c.get[[]Ban](ctx, bansPath)
}

// Ban bans a peer for a time in whole seconds; 0 is a day. It replaces an earlier ban. It needs
// the token.
func (c *Client) Ban(ctx context.Context, id string, length time.Duration, detail string) (*Ban, error) {
	request := BanRequest{ID: id, Seconds: int64(length / time.Second), Detail: detail}
	return c.call[*Ban](ctx, http.MethodPost, bansPath, request)
}

// Unban ends a ban and reports whether there was one. It needs Client.Token.
func (c *Client) Unban(ctx context.Context, id string) (bool, error) {
	u, err := c.call[Unbanned](ctx, http.MethodDelete, bansPath+"?id="+url.QueryEscape(id), nil)
	return u.Unbanned, err
}

// Invitation is an invitation of a node. Only the response to Invite has its token.
type Invitation struct {
	ID         string       `json:"id" doc:"names the invitation; it does not help to join"`
	Token      string       `json:"token,omitempty" doc:"what a new node needs for lp2pnode join; the node does not keep it"`
	Local      bool         `json:"local,omitempty" doc:"set with the token if it works in the local network only"`
	Addresses  []string     `json:"addresses,omitempty" doc:"set with the token: where the new node looks for this one"`
	Recoveries []chain.Hash `json:"recoveries,omitempty" doc:"set with the token: the recoveries that the new node has to adopt, the oldest first"`
	Since      time.Time    `json:"since"`
	Until      time.Time    `json:"until"`
	Uses       int          `json:"uses" doc:"how many nodes may join"`
	Joined     []string     `json:"joined" doc:"peer ids of the nodes that have joined"`
}

// InvitationRequest is the body of POST /v1/admin/invitations.
type InvitationRequest struct {
	Seconds int64 `json:"seconds" minimum:"1" doc:"how long the invitation is valid"`
	Uses    int   `json:"uses" minimum:"1" maximum:"1000" doc:"how many nodes may join"`
}

// Revoked is the response of DELETE /v1/admin/invitations.
type Revoked struct {
	ID      string `json:"id"`
	Revoked bool   `json:"revoked" doc:"whether there was such an invitation"`
}

// Invite makes an invitation. It needs Client.Token.
func (c *Client) Invite(ctx context.Context, validFor time.Duration, uses int) (*Invitation, error) {
	request := InvitationRequest{Seconds: int64(validFor / time.Second), Uses: uses}
	return c.call[*Invitation](ctx, http.MethodPost, invitationsPath, request)
}

// Invitations returns the invitations of the last month, the oldest first. It needs Client.Token.
func (c *Client) Invitations(ctx context.Context) ([]Invitation, error) {
	return c.get[[]Invitation](ctx, invitationsPath)
}

// RevokeInvitation ends an invitation and reports whether there was one. Nodes that have joined
// stay. It needs Client.Token.
func (c *Client) RevokeInvitation(ctx context.Context, id string) (bool, error) {
	r, err := c.call[Revoked](ctx, http.MethodDelete, invitationsPath+"?id="+url.QueryEscape(id), nil)
	return r.Revoked, err
}

// Members is the group that a node belongs to.
type Members struct {
	Open    bool            `json:"open" doc:"the node admits everybody, and the other fields are empty"`
	Owner   chain.Address   `json:"owner" doc:"the node that can change the list"`
	Version uint64          `json:"version"`
	Members []chain.Address `json:"members" doc:"peer ids; validators are admitted too"`

	Waiting  bool         `json:"waiting,omitempty" doc:"the node has no list yet, and admits only its bootstrap peers"`
	Nominees []Nominee    `json:"nominees,omitempty" doc:"the nodes that validators name as the owner, sorted by id"`
	Nodes    []MemberNode `json:"nodes,omitempty" doc:"the members and the validators with their names, sorted by id"`
}

// MemberNode is what a node knows about a member or a validator of its group.
type MemberNode struct {
	ID           chain.Address `json:"id" doc:"peer id"`
	Name         string        `json:"name,omitempty" doc:"name that the node gives itself, if it was a peer of this node; not verified"`
	Organisation string        `json:"organisation,omitempty" doc:"its organisation, if the genesis ceremony or a scheduled removal has named it"`
	Leaving      bool          `json:"leaving,omitempty" doc:"its removal is scheduled on this node"`

	FormerValidator bool `json:"former_validator,omitempty" doc:"it has been a validator, and is none now"`
}

// RemovalRequest is the body of POST /v1/admin/removals.
type RemovalRequest struct {
	ID           string `json:"id" maxLength:"128" doc:"peer id"`
	Organisation string `json:"organisation,omitempty" maxLength:"128" doc:"an organisation that the validators have to remove first"`
}

// Nominee is a node that validators name as the owner of their group.
type Nominee struct {
	ID     chain.Address `json:"id" doc:"peer id"`
	Power  uint64        `json:"power" doc:"voting power of the validators that name it"`
	Needed uint64        `json:"needed" doc:"voting power with which it becomes the owner"`
}

// MemberRequest is the body of POST /v1/admin/members and /v1/admin/nominations.
type MemberRequest struct {
	ID string `json:"id" maxLength:"128" doc:"peer id"`
}

// Members returns the group of the node. It needs Client.Token.
func (c *Client) Members(ctx context.Context) (*Members, error) {
	return c.get[*Members](ctx, membersPath)
}

// AddMember adds a member, and returns the group. It needs Client.Token.
func (c *Client) AddMember(ctx context.Context, id string) (*Members, error) {
	return c.call[*Members](ctx, http.MethodPost, membersPath, MemberRequest{id})
}

// RemoveMember removes a member, and returns the group. It needs Client.Token.
func (c *Client) RemoveMember(ctx context.Context, id string) (*Members, error) {
	return c.call[*Members](ctx, http.MethodDelete, membersPath+"?id="+url.QueryEscape(id), nil)
}

// NominateOwner makes the node, which is a validator, name an owner of its group. It returns the
// group. It needs Client.Token.
func (c *Client) NominateOwner(ctx context.Context, id string) (*Members, error) {
	return c.call[*Members](ctx, http.MethodPost, adminPath+"nominations", MemberRequest{id})
}

// ScheduleRemoval makes the node remove a member as soon as the node owns the group, the member is
// no validator, and the request's organisation is removed. The node forgets the request after 30
// days. It returns the group, and needs Client.Token.
func (c *Client) ScheduleRemoval(ctx context.Context, request RemovalRequest) (*Members, error) {
	return c.call[*Members](ctx, http.MethodPost, adminPath+"removals", request)
}

// CancelRemoval undoes ScheduleRemoval for a member. It returns the group, and needs Client.Token.
func (c *Client) CancelRemoval(ctx context.Context, id string) (*Members, error) {
	return c.call[*Members](ctx, http.MethodDelete, adminPath+"removals?id="+url.QueryEscape(id), nil)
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
	Dir   string `json:"dir" doc:"absolute path of a new or empty directory on the node's machine"`
	Quick bool   `json:"quick,omitempty" doc:"check only all checksums and the last final block; a node on the copy verifies the rest"`

	Snapshot bool `json:"snapshot,omitempty" doc:"like quick, but make hard links of the tables, for a backup program to read, and add the signing keys, the peers and, on a chain without validators, the node key; dir must be on the chain's file system"`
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
	Quick   bool       `json:"quick,omitempty" doc:"only its checksums and its last final block were checked"`
}

// Backup makes the node copy its chain to a new directory on its own machine, given as an absolute
// path, and verify the copy. It calls progress, if not nil. It needs the token and runs until it
// is done or ctx ends.
func (c *Client) Backup(ctx context.Context, dir string, progress func(done, total uint64)) (*Backup, error) {
	return c.backup(ctx, BackupRequest{Dir: dir}, progress)
}

// QuickBackup is like Backup, but the node checks only all checksums and the last final block.
func (c *Client) QuickBackup(ctx context.Context, dir string, progress func(done, total uint64)) (*Backup, error) {
	return c.backup(ctx, BackupRequest{Dir: dir, Quick: true}, progress)
}

// Snapshot is like QuickBackup, but the node makes hard links of its tables instead of copying them, so dir must be
// on the file system of its chain. A snapshot has the signing keys and, on a chain without validators, the node key.
func (c *Client) Snapshot(ctx context.Context, dir string, progress func(done, total uint64)) (*Backup, error) {
	return c.backup(ctx, BackupRequest{Dir: dir, Snapshot: true}, progress)
}

func (c *Client) backup(ctx context.Context, request BackupRequest, progress func(done, total uint64)) (*Backup, error) {
	result, err := c.runTask(ctx, "backup", request, progress)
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
	_, err := c.runTask(ctx, "verify", struct{}{}, progress)
	return err
}

// runTask starts a task and returns its result.
func (c *Client) runTask(ctx context.Context, name string, body any, progress func(done, total uint64)) (*TaskProgress, error) {
	if c.list != nil {
		return nil, errOneNode
	}
	response, err := c.open(ctx, http.MethodPost, adminPath+name, body, linesType, &reply{})
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	result, err := readTask(response.Body, progress)
	if err != nil {
		return nil, fmt.Errorf("read the response of %s: %w", c.base, cmp.Or(ctx.Err(), err))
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
