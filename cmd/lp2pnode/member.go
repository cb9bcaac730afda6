package main

import (
	"context"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/lp2pnode/lp2pnode/api/client"
)

func newMember(t *terminal, s *settings) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "member",
		Short: "List, add and remove the members of a group that admits nobody else.",
		Long: `List, add and remove the members of a group that admits nobody else.

The first node of the group starts with --members-only and owns it. Only on this node can you
invite others, and change the list. All members use a change within seconds.`,
		Example: "  lp2pnode member list",
	}
	cmd.AddCommand(
		newMemberCommand(t, s, &cobra.Command{
			Use:     "list",
			Short:   "List the members.",
			Example: "  lp2pnode member list",
		}, func(ctx context.Context, node *client.Client, _ []string) (*client.Members, error) {
			return node.Members(ctx)
		}),
		newMemberCommand(t, s, &cobra.Command{
			Use:   "add PEER",
			Short: "Add a node by its peer id. lp2pnode invite does this for you.",
			Long: `Add a node by its peer id. lp2pnode invite does this for you. Without an invitation, start the
new node with --members-only and the address of a member (--bootstrap). It gets the member list
from there. Until then, it admits everybody.`,
			Example: "  lp2pnode member add 12D3KooW…",
		}, func(ctx context.Context, node *client.Client, args []string) (*client.Members, error) {
			return node.AddMember(ctx, args[0])
		}),
		newMemberCommand(t, s, &cobra.Command{
			Use:     "remove PEER",
			Short:   "Remove a node by its peer id. All members disconnect it, and its invitation ends.",
			Example: "  lp2pnode member remove 12D3KooW…",
		}, func(ctx context.Context, node *client.Client, args []string) (*client.Members, error) {
			return node.RemoveMember(ctx, args[0])
		}),
	)
	return cmd
}

// newMemberCommand returns a command that prints the group after call.
func newMemberCommand(t *terminal, s *settings, cmd *cobra.Command, call func(context.Context, *client.Client, []string) (*client.Members, error)) *cobra.Command {
	c := &command{t: t, settings: s}
	return c.withNode(cmd, func(ctx context.Context, _ *client.Client, args []string) error {
		node, _, err := c.operator(ctx)
		if err != nil {
			return err
		}
		return show(c, printMembers)(call(ctx, node, args))
	})
}

func printMembers(out io.Writer, group *client.Members) error {
	if group.Open {
		_, err := fmt.Fprintln(out, "this node admits everybody")
		return err
	}
	for _, id := range group.Members {
		note := ""
		if id == group.Owner {
			note = "  owner"
		}
		if _, err := fmt.Fprintf(out, "%s%s\n", id, note); err != nil {
			return err
		}
	}
	return nil
}
