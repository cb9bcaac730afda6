package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/group/applicant"
	"github.com/lp2pnode/lp2pnode/internal/input"
)

const aboutLine = `

LINE is the line itself, a file that contains it, or - for standard input. It is accepted even if a
mail program has wrapped or quoted it. Anyone can create such a request for their own key, so check
who sent it.`

// printedRequest is the JSON of writer request.
type printedRequest struct {
	Line         string        `json:"line"`
	Organisation string        `json:"organisation"`
	Address      chain.Address `json:"address"`
}

func newWriterRequest(c *cli) *cobra.Command {
	k := &keyring{cli: c}
	cmd := &cobra.Command{
		Use:   "request NAME",
		Short: "Print a request for your key to write for an organisation.",
		Long: `Print a writer request, a single line with which your key asks to write for the organisation NAME.
The request is not secret. Send it to the organisation's administrator, who passes it to lp2pnode
writer add.

If the key should become the organisation's administration key, send the request to the validators
instead. They pass it to lp2pnode organisation admit or lp2pnode organisation replace-key.

A request is valid on only one chain. With --genesis, the command does not need a node.`,
		Example: "  lp2pnode writer request north --key sensor\n  lp2pnode writer request fifth --key admin --genesis union.json",
	}
	keyName := cmd.Flags().String("key", "", "Sign with the key that has this `NAME` or address. Otherwise, your only key or the key named default is used.")
	c.withSettings(withPurpose(c.withAPI(k.withPassphrase(onlyReads(cmd))), toSign), func(ctx context.Context, args []string) error {
		name, err := input.Organisation(args[0])
		if err != nil {
			return usagef("NAME: %w", err)
		}
		entry, err := k.chooseApplicant(*keyName)
		if err != nil {
			return err
		}
		rules, advice, err := c.prepareRequest(ctx, name, entry.Address)
		if err != nil {
			return err
		}
		key, err := k.open(ctx, entry)
		if err != nil {
			return err
		}
		request, err := client.SignWriterRequest(rules, name, key.signer)
		if err != nil {
			return err
		}
		line := request.String()
		if err = c.showf(printedRequest{line, name, entry.Address}, "%s\n", line); err == nil && !c.json {
			fmt.Fprintln(c.err, advice)
		}
		return err
	}, "data-dir", "genesis")
	cmd.Flags().Lookup("genesis").Usage = "Identify the chain by this genesis file instead of asking a node."
	return cmd
}

// prepareRequest returns the chain of a request, and to whom the user has to send it. A node also
// knows if the request is in vain.
func (c *cli) prepareRequest(ctx context.Context, name string, key chain.Address) (_ *chain.Rules, advice string, err error) {
	advice = fmt.Sprintf("Send this line to the administrator of %s, or to the validators if this is to be its administration key.", name)
	if params := c.options.node.Params; c.options.genesisFile != "" {
		if params.Organisations == nil {
			return nil, "", fmt.Errorf("chain %s has no organisations, so every key may write", params.ChainID)
		}
		rules, err := chain.NewRules(params)
		return rules, advice, err
	}
	node, err := c.options.client(ctx)
	if err != nil {
		return nil, "", fmt.Errorf("%w; without a node, pass --genesis FILE", err)
	}
	params, err := node.Genesis(ctx)
	if err != nil {
		return nil, "", fmt.Errorf("%w; without a node, pass --genesis FILE", err)
	}
	all, err := node.Organisations(ctx)
	if err != nil {
		return nil, "", err
	}
	if _, err := activeOrganisation(all, name); errors.Is(err, errRemoved) {
		return nil, "", err
	} else if err != nil {
		advice = fmt.Sprintf("There is no organisation %s yet%s. To have it admitted with this administration key, send the line to the validators.", name, similarOrganisation(all, name))
	}
	account, err := node.Account(ctx, key)
	if err != nil {
		return nil, "", err
	}
	if w := account.Writer; w.Name() == name && w.Revoked == 0 {
		advice = fmt.Sprintf("This key writes for %s already, so its administrator does not need the line.", name)
	} else if err := checkCandidate(account, name); err != nil {
		return nil, "", err
	} else if w.Name() != "" {
		advice = fmt.Sprintf("This key is %s, so nobody can add it again. Only the validators can use the line, to make it the administration key.", writerState(w))
	}
	rules, err := chain.NewRules(*params)
	return rules, advice, err
}

// maxMailBytes limits a file that has a request.
const maxMailBytes = 1 << 20

// readRequest reads the argument LINE, and checks its signature. others begins the list of what the
// argument may be.
func (s *sender) readRequest(arg, others string) (chain.WriterRequest, error) {
	line, err := s.readLine(arg, others)
	return line.WriterRequest, err
}

// readLine is readRequest for a line that may also name a node.
func (s *sender) readLine(arg, others string) (q applicant.Line, err error) {
	text, where := arg, "LINE"
	path, _ := s.keys.env.cleanPath(arg)
	if _, missing := os.Stat(path); arg == "-" || missing == nil {
		raw, err := readInput(path, s.keys.in, maxMailBytes)
		if err != nil {
			return q, asUsage(err)
		}
		if text, where = string(raw), arg; arg == "-" {
			where = "standard input"
		}
	} else if !strings.Contains(arg, ":") {
		return q, usagef("want %sthe line that lp2pnode writer request prints, or a file that has it; got %.60q", others, arg)
	}
	if q, err = applicant.Find(text); err != nil {
		return q, usagef("%s: %w", where, err)
	}
	if err := q.Verify(s.rules.Genesis().Hash); err != nil {
		return q, usagef("%s: %w: the line was changed, or made for another chain than %s; ask for a new one", where, err, s.rules.Params.ChainID)
	}
	return q, nil
}
