package adoption

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/chain"
)

// askEvery is how often a node with a consent asks the other validators for theirs.
const askEvery = time.Second

// ErrRefused means that a request does not fit the chain or this node. Its text says why.
var ErrRefused = errors.New("cannot adopt the rules")

// ErrTooLate means that a consent cannot be withdrawn any more.
var ErrTooLate = errors.New("the governance transaction has been sent, so it is too late to withdraw the signature")

// Chain is what a Collector needs of its node's ledger.
type Chain interface {
	RulesVersion() uint64                  // after the tip
	Validators() (chain.Validators, error) // at the tip
	Heights() (tip, final uint64)
	HasPending() (bool, error)                           // whether the pool has a transaction of this node
	HasOrder() (bool, error)                             // whether the pool has a valid adoption, from any validator
	SubmitOrder(ctx context.Context, order string) error // signs it with the key of this node
}

// Config describes the node of a Collector.
type Config struct {
	FS     vfs.FS
	Dir    string
	Rules  *chain.Rules
	Key    Key
	Chain  Chain
	Host   host.Host
	Peers  func() []peer.ID           // that are connected
	Name   func(chain.Address) string // of a founder, or ""
	Logger *slog.Logger
}

// Collector keeps the consent of a node's operator, and sends the order once the other validators consent
// too. It is safe for concurrent use.
type Collector struct {
	cfg   Config
	own   atomic.Pointer[consent] // nil without a consent; changed only under mu
	given chan struct{}           // has a value after a new consent

	mu sync.Mutex // held while the consent changes, and while the order is sent; readers do not need it

	adoptedBy uint64 // height of a tip with the rules of own, or 0; used only by Run
}

// New returns the collector of a node, with the consent in its data directory. It sets a damaged file aside.
func New(cfg Config) *Collector {
	c := &Collector{cfg: cfg, given: make(chan struct{}, 1)}
	own, err := load(cfg.FS, cfg.Dir)
	if err != nil {
		path := cfg.FS.PathJoin(cfg.Dir, FileName)
		cfg.Logger.Warn("the signature for new rules is damaged; starting without it", "path", path, "kept as", path+".damaged",
			"error", errors.Join(err, cfg.FS.Rename(path, path+".damaged")), "fix", "run lp2pnode validator adopt again")
	}
	c.own.Store(own)
	return c
}

// Survey asks all peers whether they know a version of the rules, and the validators whether they consent.
// If the chain cannot adopt that version, the error matches ErrRefused.
func (c *Collector) Survey(ctx context.Context, version uint64) (*Survey, error) {
	if err := c.cfg.Rules.Params.CheckAdoption(version); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrRefused, err)
	}
	s, err := c.survey(ctx, version, true)
	if err == nil && s.InForce < version && !s.fits() {
		return nil, fmt.Errorf("%w: the signatures of a quorum of %d validators do not fit this chain's limit of %d bytes for a transaction's data; remove validators first",
			ErrRefused, len(s.validators), s.maxDataBytes)
	}
	return s, err
}

// Consent signs for a version of the rules, and replaces an earlier consent. With quorum, the signature also
// counts if some validators do not sign. It does nothing if the rules are in force.
func (c *Collector) Consent(ctx context.Context, version uint64, quorum bool) error {
	s, err := c.Survey(ctx, version)
	if err != nil || s.InForce >= version {
		return err
	}
	if s.validators[c.cfg.Key.Address()] == 0 {
		return fmt.Errorf("%w: only validators sign, and this node is none; it follows their decision by itself", ErrRefused)
	}
	signature, err := c.cfg.Key.Sign(ctx, c.cfg.Rules.AdoptionBytes(version, s.validators))
	if err != nil {
		return fmt.Errorf("%w: %w", ErrRefused, err)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if err := c.replace(&consent{Quorum: quorum, Rules: version, Signature: signature}); err != nil {
		return err
	}
	select {
	case c.given <- struct{}{}:
	default:
	}
	return nil
}

// Withdraw ends the consent to a version, if there is one. It fails with ErrTooLate if this node has the order,
// in its pool or in a block.
func (c *Collector) Withdraw(version uint64) error {
	if err := c.cfg.Rules.Params.CheckAdoption(version); err != nil {
		return fmt.Errorf("%w: %w", ErrRefused, err)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	sent, err := c.cfg.Chain.HasOrder()
	if err != nil {
		return err
	}
	if sent || c.cfg.Chain.RulesVersion() >= version {
		return ErrTooLate
	}
	return c.replace(nil)
}

// replace saves a consent and then uses it. The caller holds mu.
func (c *Collector) replace(next *consent) error {
	if err := save(c.cfg.FS, c.cfg.Dir, next); err != nil {
		return fmt.Errorf("save %s: %w", FileName, err)
	}
	c.own.Store(next)
	return nil
}

// Run pursues the consent until ctx ends. It offers the order until a final block has one, because a reorg
// can revert it.
func (c *Collector) Run(ctx context.Context) {
	for logged := ""; ; {
		var again <-chan time.Time
		if own := c.own.Load(); own != nil {
			err := c.step(ctx, own)
			if err != nil && ctx.Err() == nil && err.Error() != logged {
				logged = err.Error()
				c.cfg.Logger.Info("the transaction for new rules has to wait", "reason", err)
			}
			again = time.After(askEvery)
		}
		select {
		case <-ctx.Done():
			return
		case <-c.given:
		case <-again:
		}
	}
}

// step ends a consent that is over, or sends the order if its signatures are there.
func (c *Collector) step(ctx context.Context, own *consent) error {
	log := c.cfg.Logger
	if c.cfg.Chain.RulesVersion() >= own.Rules {
		tip, final := c.cfg.Chain.Heights()
		c.adoptedBy = cmp.Or(c.adoptedBy, tip)
		if final < c.adoptedBy {
			return nil
		}
		return c.end(own, func() { log.Info("the validators have adopted new rules", "rules", own.Rules) })
	}
	c.adoptedBy = 0
	s, err := c.survey(ctx, own.Rules, false)
	if err != nil || s.InForce >= own.Rules {
		return err
	}
	if !own.holds(c.cfg.Rules, own.Rules, s.validators, c.cfg.Key.Address()) {
		return c.end(own, func() {
			log.Warn("the signature for new rules has expired, because the validators have changed", "fix", fmt.Sprintf("run lp2pnode validator adopt %d again", own.Rules))
		})
	}
	if own.Founding && s.hasAbstainer() {
		return c.end(own, func() {
			log.Warn(fmt.Sprintf("the ledger keeps rules %d", s.InForce), "reason", c.explainAbstention(s),
				"fix", fmt.Sprintf("to get quicker receipts later, each operator runs lp2pnode validator adopt %d", s.Version))
		})
	}
	if order := s.Order(); order != "" {
		return c.send(ctx, own, order)
	}
	return nil
}

// explainAbstention says why a founding does not adopt the rules. Founders drop their signatures when they see an
// abstainer, so one without a signature is certainly the cause only if all others have signed.
func (c *Collector) explainAbstention(s *Survey) string {
	tooOld := s.validatorsIn(TooOld)
	unsigned := s.validatorsIn(Able)
	switch {
	case len(tooOld) > 0:
		return fmt.Sprintf("%s runs a release without rules %d", c.name(tooOld[0]), s.Version)
	case len(s.validatorsIn(Signed)) == len(s.validators)-1:
		return fmt.Sprintf("%s has not signed for rules %d", c.name(unsigned[0]), s.Version)
	}
	var names []string
	for _, a := range unsigned {
		names = append(names, c.name(a))
	}
	return fmt.Sprintf("a founder has declined rules %d or runs a release without them, so there is no signature from %s",
		s.Version, strings.Join(names, ", "))
}

func (c *Collector) name(a chain.Address) string { return cmp.Or(c.cfg.Name(a), string(a)) }

// end removes a consent and calls report, unless the operator has changed the consent meanwhile.
func (c *Collector) end(own *consent, report func()) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.own.Load() != own {
		return nil
	}
	err := c.replace(nil)
	if err == nil {
		report()
	}
	return err
}

// send submits the order, unless the operator has changed the consent meanwhile, or this node's last
// transaction still waits for a block.
func (c *Collector) send(ctx context.Context, own *consent, order string) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	pending, err := c.cfg.Chain.HasPending()
	if err != nil || pending || c.own.Load() != own {
		return err
	}
	err = c.cfg.Chain.SubmitOrder(ctx, order)
	if c.cfg.Chain.RulesVersion() >= own.Rules { // another validator was quicker
		return nil
	}
	return err
}
