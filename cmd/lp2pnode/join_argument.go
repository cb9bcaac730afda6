package main

import (
	"bufio"
	"context"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/lp2pnode/lp2pnode/cmd/internal/screen"
	"github.com/lp2pnode/lp2pnode/internal/group/founding"
	"github.com/lp2pnode/lp2pnode/internal/group/invite"
	"github.com/lp2pnode/lp2pnode/internal/input"
)

const (
	// invitationVariable takes an invitation to the process that hideInvitation starts. Other users cannot read it, and
	// standard input stays free for the questions of join.
	invitationVariable = "LP2PNODE_INVITATION"
	maxInvitationBytes = 64 << 10
)

// withoutInvitation returns the arguments of the command join with "-" in place of the invitation, and that invitation.
// It is "" if there is none, or if the arguments are those of another command.
func withoutInvitation(args []string) (rest []string, invitation string) {
	if !slices.Contains(args, "join") { // Other commands need not build the tree of commands twice.
		return args, ""
	}
	cmd, joinArgs, err := newRoot(newCLI(nil, nil, io.Discard, io.Discard)).Find(args)
	if err != nil || cmd.CommandPath() != "lp2pnode join" || cmd.ParseFlags(joinArgs) != nil {
		return args, ""
	}
	words := cmd.Flags().Args() // A mail may have wrapped the invitation.
	invitation = strings.Join(words, "")
	if _, err := invite.Parse(invitation); err != nil && !founding.IsToken(invitation) {
		return args, ""
	}
	rest = slices.Clone(args)
	i := slices.Index(rest, words[0])
	rest[i] = "-"
	for _, word := range words[1:] {
		i += slices.Index(rest[i:], word)
		rest = slices.Delete(rest, i, i+1)
	}
	return rest, invitation
}

// withArgumentFromInput lets join read its argument if that is absent or "-".
func (c *cli) withArgumentFromInput(cmd *cobra.Command) *cobra.Command {
	run := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if len(args) > 0 && args[0] != "-" {
			return run(cmd, args)
		}
		invitation, err := c.readInvitation(cmd.Context())
		if err != nil {
			return err
		}
		return run(cmd, []string{invitation})
	}
	return cmd
}

// readInvitation returns the invitation that hideInvitation has passed on, or else the invitation or address on standard
// input. A mail may have wrapped an invitation, so it reads lines until that is complete. It waits for no further line,
// because the questions of join use the same input.
func (c *cli) readInvitation(ctx context.Context) (string, error) {
	if invitation := c.env.get(invitationVariable); invitation != "" {
		return invitation, nil
	}
	in := io.LimitReader(c.in, maxInvitationBytes)
	_, isTyped := screen.Descriptor(c.in)
	if !isTyped { // At a terminal, the search for a byte order mark would wait for more than an empty line.
		in = input.NewReader(in)
	}
	lines := bufio.NewReader(in)
	question, text := "Invitation or address: ", ""
	for {
		if !c.canAsk() {
			question = ""
		}
		line, err := c.prompt(ctx, question, func() ([]byte, error) { return lines.ReadBytes('\n') })
		if err != nil {
			return "", err
		}
		text += input.Trim(line)
		hasEnded := !strings.HasSuffix(line, "\n") || isTyped && input.Trim(line) == ""
		needsMore := text == "" || invite.IsIncomplete(text) || founding.IsIncomplete(text)
		if hasEnded && text == "" {
			return "", usagef("ADDRESS|INVITATION is missing: pass it as an argument or on standard input; see lp2pnode join --help")
		}
		if hasEnded || !needsMore {
			return text, nil
		}
		question = ""
		if text == input.Trim(line) { // after the first line
			question = "Reading the rest of the invitation, up to an empty line.\n"
		}
	}
}
