package main

import (
	"context"
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/group/invite"
	"github.com/lp2pnode/lp2pnode/internal/input"
	"github.com/lp2pnode/lp2pnode/internal/safefile"
	"github.com/lp2pnode/lp2pnode/internal/safefile/datadir"
)

const (
	// joinedFile has a line for each invitation that a node has used. People keep lp2pnode join as their
	// start command, and an old invitation must neither delay a start nor bring back an old list.
	joinedFile     = "joined.txt"
	maxJoinedBytes = 1 << 20
	// rejoinTimeout bounds the only attempt. Earlier releases have not noted their invitation, so their
	// members make that attempt at each start.
	rejoinTimeout = 10 * time.Second
)

// rejoin lets a new invitation replace the member list and the trusted block of a stopped member. If that
// fails, the node starts with what it has.
func (c *cli) rejoin(ctx context.Context, token invite.Token) {
	o := c.options
	if !hasMemberList(o.node.DataDir) || strings.Contains(usedInvitations(o.node.DataDir), invitationHash(token)) || o.checkUnlocked() != nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, rejoinTimeout)
	defer cancel()
	if _, err := o.acceptInvitation(ctx, token); err != nil {
		fmt.Fprintln(c.err, "warning: this node has joined before, and keeps its member list:", printable(oneLine(err)))
		return
	}
	c.out.printf("This node has joined before. The invitation has replaced its member list.\n")
}

// invitationHash identifies an invitation without its secret.
func invitationHash(token invite.Token) string {
	return chain.Hash(sha256.Sum256(token.Secret[:])).String()
}

// usedInvitations returns the text of joinedFile, or "" if it cannot be read.
func usedInvitations(dir string) string {
	path := filepath.Join(dir, joinedFile)
	if info, err := os.Stat(path); err != nil || !safefile.IsFile(info.Mode()) {
		return ""
	}
	f, err := os.Open(path)
	if err != nil {
		return ""
	}
	defer f.Close()
	text, _ := input.ReadAll(f, maxJoinedBytes) // Without it, the node only asks once more.
	return string(text)
}

func noteInvitation(dir string, token invite.Token) error {
	return datadir.Replace(vfs.Default, filepath.Join(dir, joinedFile), []byte(usedInvitations(dir)+invitationHash(token)+"\n"))
}

// chainOf returns the genesis hash of a data directory, or zero if it has no chain.
func chainOf(dir string) chain.Hash {
	_, genesis := chainIn(dir)
	return genesis
}
