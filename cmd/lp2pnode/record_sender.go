package main

import (
	"context"
	"errors"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/api/client/job"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/records/sendhook"
)

// jobSender is the job.Sender of a command. It unlocks the key when a job first needs it, shows the
// progress, and waits as the flags say.
type jobSender struct{ *sender }

func (s jobSender) ensurePrepared(ctx context.Context) error {
	if s.library != nil {
		return nil
	}
	return s.prepare(ctx, &chain.Transaction{})
}

func (s jobSender) Address() chain.Address { return s.key.Address() }

func (s jobSender) Rules(ctx context.Context) (*chain.Rules, error) {
	err := s.ensurePrepared(ctx)
	return s.rules, err
}

func (s jobSender) Send(ctx context.Context, wanted client.SendOptions, txs ...chain.Transaction) ([]client.Sent, error) {
	s.once = wanted.Once
	if err := s.ensurePrepared(ctx); err != nil {
		return nil, err
	}
	s.warnOfBudget(ctx, txs)
	ctx = sendhook.WithNonce(ctx, s.surveyed.account.Nonce)
	return s.watch(ctx, len(txs), func(ctx context.Context, opts client.SendOptions) ([]client.Sent, error) {
		opts.Receipt = wanted.Receipt || s.needsReceipt
		if draw := opts.Progress; wanted.Progress != nil {
			opts.Progress = func(p client.SendProgress) {
				wanted.Progress(p)
				draw(p)
			}
		}
		return s.library.Send(ctx, opts, txs...)
	})
}

// jobCode returns the code of a job.Error, or "".
func jobCode(err error) job.Code {
	if e, ok := errors.AsType[*job.Error](err); ok && e != nil {
		return e.Code
	}
	return ""
}
