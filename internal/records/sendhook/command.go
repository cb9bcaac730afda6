package sendhook

import (
	"context"
	"fmt"

	"github.com/lp2pnode/lp2pnode/chain"
)

type resumeCommandKey struct{}

// WithResumeCommand returns a context whose calls get from command the line that resumes a transaction. Their errors
// and warnings then name a command that has the user's own flags.
func WithResumeCommand(ctx context.Context, command func(id string) string) context.Context {
	return context.WithValue(ctx, resumeCommandKey{}, command)
}

// ResumeCommand returns the command that resumes a transaction of a key.
func ResumeCommand(ctx context.Context, key chain.Address, id chain.Hash) string {
	if command, isSet := ctx.Value(resumeCommandKey{}).(func(string) string); isSet {
		return command(id.String())
	}
	return fmt.Sprintf("lp2pnode record --resume %s --wait --key %s", id, key)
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
