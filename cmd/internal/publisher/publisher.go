// Package publisher follows a node, writes its final blocks as a tiled log with signed checkpoints,
// and gathers the cosignatures of witnesses (protocol §9.6). All its state is in the directory.
package publisher

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"time"

	"golang.org/x/mod/sumdb/note"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/records/checkpoint"
	"github.com/lp2pnode/lp2pnode/internal/records/checkpoint/tiles"
)

// Config is what a publisher needs.
type Config struct {
	Node    *client.Client
	Dir     string             // is made if it is missing
	Origin  string             // the name of the log, for ever
	KeyFile string             // is made if it is missing and Dir has no log; it must be outside of Dir
	Policy  *checkpoint.Policy // whose witnesses to ask; may be nil

	WitnessTimeout time.Duration    // for all requests to one witness in a round, unless their bytes are moving
	Now            func() time.Time // the clock
}

// Publisher publishes one log. It is for one goroutine.
type Publisher struct {
	cfg       Config
	dir       *tiles.Directory
	key       *logKey
	policy    *checkpoint.Policy // has this log, and the witnesses of cfg.Policy
	endpoints []*endpoint
}

// StopError means that trying again does not help.
type StopError struct{ error }

func (e StopError) Unwrap() error { return e.error }

func stopf(format string, args ...any) error { return StopError{fmt.Errorf(format, args...)} }

// Report is the state of the log after a round.
type Report struct {
	Origin    string          `json:"origin"`
	Key       string          `json:"key"`                     // of the log, as witnesses and policies take it
	Size      uint64          `json:"size"`                    // the checkpoint has the blocks below this height; 0 if there is none
	Root      chain.Hash      `json:"root,omitzero"`           // of those blocks, which is the history_root of the next one
	Ahead     time.Time       `json:"ahead_of_clock,omitzero"` // the time of that block, if it is final and waits for the clock
	Quorum    bool            `json:"quorum"`                  // the cosignatures meet the policy
	Witnesses []WitnessReport `json:"witnesses"`
}

// WitnessReport is the state of one witness.
type WitnessReport struct {
	Name     string `json:"name"`
	Cosigned bool   `json:"cosigned"`          // the checkpoint of the report
	Conflict bool   `json:"conflict"`          // it has reported another history, and has cosigned nothing since
	Problem  string `json:"problem,omitempty"` // why it has not cosigned
}

// Open locks the directory, and reads or makes the key. It does not ask the node.
func Open(ctx context.Context, cfg Config) (_ *Publisher, err error) {
	p := &Publisher{cfg: cfg}
	if cfg.Policy == nil {
		cfg.Policy, _ = checkpoint.ParsePolicy([]byte("quorum none"))
	}
	if p.endpoints, err = endpointsOf(cfg.Policy); err != nil {
		return nil, StopError{err}
	}
	if err := checkOrigin(cfg.Origin); err != nil {
		return nil, StopError{err}
	}
	if p.dir, err = tiles.OpenDirectory(cfg.Dir); err != nil {
		return nil, err
	}
	if p.key, err = p.openKey(ctx, cfg.Policy.Logs); err != nil {
		return nil, errors.Join(err, p.Close())
	}
	p.policy = new(*cfg.Policy)
	p.policy.Logs = []note.Verifier{p.key.verifier}
	return p, nil
}

// Close frees the directory.
func (p *Publisher) Close() error { return p.dir.Close() }

// Key returns the public key of the log.
func (p *Publisher) Key() string { return p.key.public }

// Round publishes the blocks that have become final, and then asks the witnesses that have not
// cosigned. It asks them also if the node is away, so a report may come with an error. A witness
// that fails is no error.
func (p *Publisher) Round(ctx context.Context) (*Report, error) {
	current, err := p.dir.Checkpoint(ctx, p.policy)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, p.damaged(err)
	}
	report := &Report{Origin: p.cfg.Origin, Key: p.Key(), Witnesses: []WitnessReport{}}
	grown, err := p.grow(ctx, current, report)
	if errors.As(err, new(StopError)) {
		return nil, err
	}
	if grown != nil {
		current = grown
	}
	if current == nil {
		return report, err
	}
	current, failed := p.gather(ctx, current)
	report.Size, report.Root = current.Size, current.Root
	_, report.Quorum = p.policy.Quorum(current)
	for _, e := range p.endpoints {
		report.Witnesses = append(report.Witnesses, e.report(current)...)
	}
	return report, errors.Join(err, failed)
}

func (p *Publisher) damaged(err error) error {
	return fmt.Errorf("%w (if the files are damaged, remove checkpoint and tile from %s, and this command writes them again)", err, p.cfg.Dir)
}
