package departure

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
)

// OpenInvitations returns the IDs of the invitations with which somebody can still join. self is the
// address of the node that is asked, and only the owner's invitations admit anybody.
func (g Group) OpenInvitations(ctx context.Context, node *client.Client, self chain.Address) (ids []string, err error) {
	if self != g.Members.Owner {
		return nil, nil
	}
	all, err := node.Invitations(ctx)
	for _, i := range all {
		if len(i.Joined) < i.Uses && time.Now().Before(i.Until) {
			ids = append(ids, i.ID)
		}
	}
	return ids, err
}

// DescribeInvitations says why open invitations matter after a removal, and how to end them.
func DescribeInvitations(ids []string) string {
	return fmt.Sprintf("a removed member can join again with an open invitation (%s); end those that it may have seen with lp2pnode invite revoke", strings.Join(ids, ", "))
}
