package sendhook

import (
	"context"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/gapadvice"
)

type commandsKey struct{}

// WithCommands returns a context whose calls advise these commands in their errors and warnings, so that the advice has
// the user's own flags.
func WithCommands(ctx context.Context, commands gapadvice.Commands) context.Context {
	return context.WithValue(ctx, commandsKey{}, commands)
}

// Commands returns the commands of WithCommands, or else those that name only a key and wait for a resume.
func Commands(ctx context.Context, key chain.Address) gapadvice.Commands {
	if commands, isSet := ctx.Value(commandsKey{}).(gapadvice.Commands); isSet {
		return commands
	}
	commands := gapadvice.ForKey(key)
	commands.ResumeFlags = " --wait" + commands.ResumeFlags
	return commands
}

type confirmKey struct{}

// WithConfirmation returns a context whose calls of Resume and Replace pass the transactions that they have found to
// confirm, before they sign or submit anything. An error of confirm ends the call.
func WithConfirmation(ctx context.Context, confirm func([]*chain.Transaction) error) context.Context {
	return context.WithValue(ctx, confirmKey{}, confirm)
}

// Confirm calls the function of WithConfirmation. It returns nil if the context has none.
func Confirm(ctx context.Context, txs []*chain.Transaction) error {
	if confirm, isSet := ctx.Value(confirmKey{}).(func([]*chain.Transaction) error); isSet {
		return confirm(txs)
	}
	return nil
}
