package publisher

import (
	"context"
	"fmt"
	"time"

	"golang.org/x/mod/sumdb/note"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/records/checkpoint"
	"github.com/lp2pnode/lp2pnode/internal/records/checkpoint/tiles"
)

const headersPerPage = 2000 // the most that a node gives

// CheckChain returns the status of a node, or a StopError if its chain cannot be published. It returns
// another error while the node has only a part of the chain.
func CheckChain(ctx context.Context, node *client.Client) (*client.Status, error) {
	status, err := node.Status(ctx)
	if err == nil && status.Final == nil {
		return nil, stopf("chain %s has no validators, so no block is final, and after one reorg the witnesses would refuse the log for ever: name a node of a chain with validators", status.ChainID)
	}
	if err == nil && !status.FetchingCertificates { // A checkpoint needs only the blocks.
		err = status.CheckComplete()
	}
	return status, err
}

// grow publishes the blocks below the final one, and that one too if the ledger has ended with it. It returns nil
// if there is no new checkpoint.
func (p *Publisher) grow(ctx context.Context, current *checkpoint.Checkpoint, report *Report) (*checkpoint.Checkpoint, error) {
	status, err := CheckChain(ctx, p.cfg.Node)
	if err != nil {
		return nil, err
	}
	if current != nil && status.Final.Height < current.Size {
		return nil, p.checkBehind(ctx, current, status)
	}
	log, err := p.dir.Append(ctx, current)
	if err != nil {
		return nil, p.damaged(err)
	}
	defer log.Close()
	published := log.Size()
	last, err := p.addBlocks(ctx, log, current, status)
	if err != nil {
		return nil, err
	}
	isFinal := last.Height == status.Final.Height
	waits := !isFinal || status.Ended != nil && p.isAhead(last)
	if waits {
		report.Ahead = time.UnixMilli(int64(last.Timestamp)).UTC()
	}
	endsLedger := status.Ended != nil && !waits
	switch {
	case log.Size() == published && !endsLedger:
		return nil, nil
	case last.HistoryRoot != log.Root() || isFinal && last.Hash != status.Final.Hash:
		return nil, fmt.Errorf("the blocks of the node at %s do not lead to its final block %d, so nothing was published", p.cfg.Node.Redacted(), status.Final.Height)
	case endsLedger: // No later block will have it in its history.
		if err := log.Add(last.Hash); err != nil {
			return nil, err
		}
	}
	raw, err := note.Sign(&note.Note{Text: checkpoint.Text(p.cfg.Origin, log.Size(), log.Root())}, p.key.signer)
	if err != nil {
		return nil, err
	}
	grown, err := p.policy.Open(raw)
	if err == nil {
		err = log.Commit(grown)
	}
	if err != nil {
		return nil, err
	}
	return grown, nil
}

// addBlocks adds blocks up to the final one, or to one that is ahead of the clock, and returns that
// header. A recovery may give up blocks from the future, but no witness would forget them.
func (p *Publisher) addBlocks(ctx context.Context, log *tiles.Appender, current *checkpoint.Checkpoint, status *client.Status) (*chain.Header, error) {
	final := status.Final.Height
	for {
		headers, err := p.cfg.Node.Headers(ctx, log.Size(), int(min(headersPerPage, final+1-log.Size())))
		if err != nil {
			return nil, err
		}
		if len(headers) == 0 {
			return nil, fmt.Errorf("the node at %s does not have its final block %d", p.cfg.Node.Redacted(), final)
		}
		for _, h := range headers {
			if current != nil && h.Height == current.Size && h.HistoryRoot != current.Root {
				return nil, p.diverged(ctx, current, status)
			}
			if h.Height == final || p.isAhead(h) {
				return h, nil
			}
			if err := log.Add(h.Hash); err != nil {
				return nil, err
			}
		}
	}
}

func (p *Publisher) isAhead(h *chain.Header) bool {
	return int64(h.Timestamp) > p.cfg.Now().UnixMilli()
}

// checkBehind tells a node that only catches up from one that has left the published history.
func (p *Publisher) checkBehind(ctx context.Context, current *checkpoint.Checkpoint, status *client.Status) error {
	switch has, err := p.dir.Tree(current).Has(ctx, status.Final.Height, status.Final.Hash); {
	case err != nil:
		return p.damaged(err)
	case !has:
		return p.diverged(ctx, current, status)
	}
	return nil
}

func (p *Publisher) diverged(ctx context.Context, current *checkpoint.Checkpoint, status *client.Status) error {
	switch same, err := p.dir.Tree(current).Has(ctx, 0, status.Genesis); {
	case err != nil:
		return p.damaged(err)
	case !same:
		return stopf("%s has the log of another chain than %s at %s: name a node of that chain, or choose a new directory and a new origin", p.cfg.Dir, status.ChainID, p.cfg.Node.Redacted())
	}
	return stopf("the final chain of the node at %s has lost blocks that %s has published: if a recovery removed them, a new origin is needed, with a new directory; if there was none, somebody has replaced the history (keep %s as evidence)",
		p.cfg.Node.Redacted(), p.cfg.Origin, p.cfg.Dir)
}
