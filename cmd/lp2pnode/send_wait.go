package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/lp2pnode/lp2pnode/api/client"
)

// waitFlags are the flags that say for how long send waits, beside --wait.
type waitFlags struct {
	confirmations uint64
	timeout       time.Duration
}

func (f *waitFlags) add(cmd *cobra.Command) {
	cmd.Flags().Uint64Var(&f.confirmations, "confirmations", 0, "Wait until the payment has `N` confirmations instead of 6. This implies --wait.")
	addTimeoutFlag(cmd, &f.timeout)
}

func addTimeoutFlag(cmd *cobra.Command, timeout *time.Duration) {
	cmd.Flags().DurationVar(timeout, "timeout", 0, "Stop waiting after `DURATION`, such as 10m.")
}

// check makes --confirmations imply --wait.
func (f *waitFlags) check(cmd *cobra.Command) error {
	const most = 1 << 32 // as for tx --wait
	has := cmd.Flags().Changed
	waits, _ := cmd.Flags().GetBool("wait")
	switch {
	case !has("confirmations"):
		return nil
	case f.confirmations == 0 || f.confirmations >= most:
		return usagef("--confirmations: want a number from 1 to %d, got %d", uint64(most-1), f.confirmations)
	case has("wait") && !waits:
		return usagef("--confirmations and --wait=false do not go together: leave out one of them")
	}
	return cmd.Flags().Set("wait", "true")
}

// withTimeout runs a command for at most a timeout, unless that is 0. The cause of the context names the flag.
func withTimeout(ctx context.Context, timeout time.Duration, run func(context.Context) error) error {
	if timeout < 0 {
		return usagef("--timeout: want a duration that is not negative, got %s", timeout)
	}
	if timeout == 0 {
		return run(ctx)
	}
	expired := fmt.Errorf("stopped waiting after the --timeout of %s", timeout)
	ctx, cancel := context.WithTimeoutCause(ctx, timeout, expired)
	defer cancel()
	err := run(ctx)
	if ctx.Err() != nil && errors.Is(err, context.DeadlineExceeded) && !errors.Is(err, expired) {
		return fmt.Errorf("%w: %w", expired, err)
	}
	return err
}

// settlesFirst reports whether a client.Sender should wait until a transaction is settled. With fewer confirmations than
// that takes, awaitConfirmations does all the waiting.
func (s *sender) settlesFirst() bool {
	return s.confirmations == 0 || s.confirmations >= client.SettledConfirmations || len(s.rules.Params.Validators) > 0
}

// awaitConfirmations waits for those of --confirmations, after the call of a client.Sender has had no error.
func (s *sender) awaitConfirmations(ctx context.Context, tx *sent) error {
	if s.confirmations == 0 {
		return nil
	}
	status, err := newWaiter(s.keys.cli, s.node, tx.ID).wait(ctx, s.confirmations, waitText(s.confirmations))
	if err != nil {
		return s.continueWith(ctx, err, s.resumeCommand(tx.ID.String()))
	}
	tx.Confirmations = status.Included.Confirmations
	if tx.Confirmations >= client.SettledConfirmations {
		tx.State = client.SendRecorded
	}
	return nil
}
