package main

import (
	"context"
	"fmt"
	"net/url"

	"github.com/spf13/cobra"

	"github.com/lp2pnode/lp2pnode/api/client"
)

func newToken(c *cli) *cobra.Command {
	return group(&cobra.Command{
		Use:   "token",
		Short: "Manage the reading tokens that give access to a node's API.",
		Long: `Manage reading tokens, which give people and programs access to a node that requires a token. Each
reading token has a name. It allows its holder to read and to submit signed transactions, but never
to administer the node.`,
		Example: "  lp2pnode token add anna\n  lp2pnode token list\n  lp2pnode token revoke anna",
	}, newTokenAdd(c), newTokenList(c), newTokenRevoke(c))
}

// newReader is the answer of token add.
type newReader struct {
	client.TokenInfo
	Link string `json:"link"` // signs a browser in
}

func newTokenAdd(c *cli) *cobra.Command {
	var page string
	cmd := &cobra.Command{
		Use:     "add NAME",
		Short:   "Create a reading token, and print it with a sign-in link for the web UI.",
		Example: "  lp2pnode token add prometheus\n  lp2pnode token add anna --url https://ledger.example.org",
	}
	cmd.Flags().StringVar(&page, "url", "", "Base the link on this `URL`, at which the reader reaches the node. The default is the address that this command connects to.")
	return c.withAdmin(managesNode(cmd), func(ctx context.Context, node *client.Client, args []string) error {
		at := node
		if page != "" {
			if u, err := url.Parse(page); err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" || u.RawQuery != "" || u.Fragment != "" {
				return usagef("--url: want a URL such as https://ledger.example.org, got %.100q", withoutPassword(page))
			}
			at = client.New(page)
		}
		status, err := node.Status(ctx)
		if err != nil {
			return err
		}
		made, err := node.AddToken(ctx, client.TokenRequest{Name: args[0]})
		if err != nil {
			return err
		}
		if status.Reading != client.ReadingToken {
			fmt.Fprintln(c.err, "warning: this node lets everybody read without a token; start it with --api-auth token")
		}
		return c.show(printNewReader)(newReader{*made, at.Redacted() + "/#token=" + made.Token}, nil)
	})
}

func printNewReader(out *printer, r newReader) {
	out.printf("Give this to %s. The node cannot show it again.\n\n", r.Name)
	out.printf("For commands and programs:\n\n    %s=%s\n\nFor a browser:\n\n    %s\n", tokenVariable, r.Token, r.Link)
	if u, err := url.Parse(r.Link); err == nil && isLocalHost(u.Hostname()) {
		out.printf("\nThis link works on this machine. For another one, replace the part before /# by the node's address there.\n")
	}
}

func newTokenList(c *cli) *cobra.Command {
	return c.withAdmin(onlyReads(&cobra.Command{
		Use:     "list",
		Short:   "List the names of the reading tokens.",
		Example: "  lp2pnode token list",
	}), func(ctx context.Context, node *client.Client, _ []string) error {
		return c.show(printTokens)(node.Tokens(ctx))
	})
}

func printTokens(out *printer, list []client.TokenInfo) {
	if len(list) == 0 {
		out.printf("there are no reading tokens; make one with lp2pnode token add NAME\n")
		return
	}
	out.headings("NAME", "MADE")
	for _, t := range list {
		out.row(t.Name, ago(t.Since))
	}
}

func newTokenRevoke(c *cli) *cobra.Command {
	return c.withAdmin(managesNode(&cobra.Command{
		Use:     "revoke NAME",
		Short:   "Revoke a reading token immediately, even for open browser tabs and streams.",
		Example: "  lp2pnode token revoke anna",
	}), func(ctx context.Context, node *client.Client, args []string) error {
		revoked, err := node.RevokeToken(ctx, args[0])
		if err != nil {
			return err
		}
		if !revoked {
			return fmt.Errorf("there is no token with the name %.80q; lp2pnode token list shows all", args[0])
		}
		return c.showf(client.Revoked{ID: args[0], Revoked: true}, "the token of %s is revoked\n", args[0])
	})
}

// openToken is the name of the reading token with which lp2pnode open signs a browser in.
const openToken = "lp2pnode-open"

// signInLink returns a link that signs one browser in. Other users of the machine see a browser's
// arguments, so it works only once. It replaces the token of the link before.
func signInLink(ctx context.Context, node *client.Client) (string, error) {
	if _, err := node.RevokeToken(ctx, openToken); err != nil {
		return "", err
	}
	made, err := node.AddToken(ctx, client.TokenRequest{Name: openToken, Once: true})
	if err != nil {
		return "", err
	}
	return node.Redacted() + "/#once=" + made.Token, nil
}
