package main

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/api/client/job"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/waits"
)

// behindWait is how long a command waits for a node that is behind and lacks what it looks up.
const behindWait = 5 * time.Second

// waitWhileBehind returns the context of a command that looks up a transaction, a block or a record.
func waitWhileBehind(ctx context.Context) context.Context {
	return client.WaitWhileBehind(ctx, behindWait)
}

// awaitPin waits while the node lacks its pinned block, as a new one does at first, and returns what is left of a timeout,
// where 0 is none. It leaves all other errors to the command's next request.
func (c *cli) awaitPin(ctx context.Context, node *client.Client, timeout time.Duration) (left time.Duration, err error) {
	once := client.WaitWhileBehind(client.KeepTrying(ctx, 0, nil), 0)
	began := time.Now()
	for hasWaited := false; ; hasWaited = true {
		_, err := node.Pool(once, 0, 0)
		left = timeout
		if hasWaited && timeout > 0 {
			left = max(timeout-time.Since(began), time.Nanosecond)
		}
		isRestarting := hasWaited && client.MayPass(err) // That is how a wrong pin is corrected.
		switch {
		case client.CodeOf(err) != client.CodePinMissing && !isRestarting:
			return left, nil
		case !hasWaited:
			c.progress("").note(delayText(err))
		case left == time.Nanosecond:
			return 0, fmt.Errorf("the node at %s has not reached its pinned block within %s", node.Redacted(), timeout)
		}
		if !waits.Sleep(ctx, pinPollInterval) {
			return 0, ctx.Err()
		}
	}
}

const pinPollInterval = 200 * time.Millisecond

// errMayLack is wrapped by the errors of notYet.
var errMayLack = errors.New("may not have")

// saysBehind reports whether an error says by itself that the node is behind.
func saysBehind(err error) bool {
	return errors.Is(err, errMayLack) || client.CodeOf(err) == client.CodeBehind || jobCode(err) == job.CodeBehind
}

// notYet is the error for something that a node lacks while it is behind.
func notYet(node *client.Client, what, why string) error {
	return fmt.Errorf("the node at %s %w %s yet, because %s: try again later, or ask another node with --api", node.Redacted(), errMayLack, what, why)
}

// orNotYet returns err, or notYet if err is the denial of a node that is behind.
func orNotYet(err error, node *client.Client, what string) error {
	if why := problemOf(err).Behind; why != "" {
		return notYet(node, what, why)
	}
	return err
}

// findBlock is Client.Block for a command.
func findBlock(ctx context.Context, node *client.Client, ref string) (*chain.Block, error) {
	b, err := node.Block(ctx, ref)
	return b, orNotYet(err, node, "block "+ref)
}

// awaitHeight looks for a block above the tip that the node has reported. It returns missing if the
// node is up to date and has no such block.
func awaitHeight(ctx context.Context, node *client.Client, height uint64, missing error) error {
	_, err := findBlock(waitWhileBehind(ctx), node, strconv.FormatUint(height, 10))
	if p := problemOf(err); p.Status != 0 && !client.MayPass(p) {
		return missing
	}
	return err
}

// whyBehind returns why a node may lack the latest blocks, or "" if it is up to date or does not say.
func whyBehind(ctx context.Context, node *client.Client) string {
	page, err := node.FindRecords(ctx, client.RecordQuery{Limit: 1})
	if err != nil {
		return ""
	}
	return page.Behind
}
