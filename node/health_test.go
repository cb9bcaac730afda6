package node_test

import (
	"bytes"
	"crypto/ed25519"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
)

// idleNode is a node that does not run. The test controls its clock and its disk.
type idleNode struct {
	*node.Node
	disk        *vfs.MemFS
	clockOffset atomic.Int64 // nanoseconds
}

func openIdleNode(t *testing.T, change func(*node.Config)) *idleNode {
	t.Helper()
	w := &idleNode{disk: vfs.NewMem()}
	cfg := nodetest.Config()
	cfg.FS = w.disk
	began := time.Now()
	cfg.Now = func() time.Time { return began.Add(time.Duration(w.clockOffset.Load())) }
	cfg.Params.InitialDifficulty, cfg.Params.BlockIntervalMS, cfg.Params.RetargetWindow = 2, 1000, 45
	change(&cfg)
	w.Node = nodetest.Open(t, cfg)
	return w
}

func (w *idleNode) advance(d time.Duration) { w.clockOffset.Add(int64(d)) }

// mine adds a block with the current time to the tip.
func (w *idleNode) mine(t *testing.T) {
	t.Helper()
	b, _, err := w.Ledger().Template(chain.AddressOf(make([]byte, ed25519.PublicKeySize)), "")
	if err != nil {
		t.Fatal(err)
	}
	for b.Hash = b.ComputeHash(); w.Rules().Engine.VerifySeal(&b.Header) != nil; b.Hash = b.ComputeHash() {
		b.Nonce++
	}
	if err := w.SubmitBlock(t.Context(), chain.NewBlock(b.Header, b.Transactions)); err != nil {
		t.Fatal(err)
	}
}

// submitRecord adds a record to the pool.
func (w *idleNode) submitRecord(t *testing.T) {
	t.Helper()
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	tx := chain.Transaction{Data: "a record", From: chain.AddressOf(key.Public().(ed25519.PublicKey))}
	tx.Signature = chain.Signature(ed25519.Sign(key, tx.SignedBytes(w.Rules().Genesis().Hash)))
	if err := w.SubmitTransaction(t.Context(), chain.NewTransaction(tx)); err != nil {
		t.Fatal(err)
	}
}

// requireFailing checks that exactly the named checks fail, each with part of its cause.
func (w *idleNode) requireFailing(t *testing.T, when string, failing map[string]string) {
	t.Helper()
	checks := w.Checks()
	if node.Healthy(checks) != (len(failing) == 0) {
		t.Errorf("%s: got healthy %t", when, node.Healthy(checks))
	}
	for _, c := range checks {
		cause, fails := failing[c.Name]
		if c.OK == fails || !strings.Contains(c.Detail, cause) || c.Detail == "" {
			t.Errorf("%s: want failing %v, got %+v", when, failing, c)
		}
	}
	if len(checks) != 7 {
		t.Errorf("%s: want 7 checks, got %+v", when, checks)
	}
}

func TestStuckTipIsNotReady(t *testing.T) {
	w := openIdleNode(t, func(*node.Config) {})
	w.requireFailing(t, "with an old genesis", nil)
	w.advance(2 * time.Minute)
	w.requireFailing(t, "without a first block", map[string]string{"tip": "no new block for 2m"})
	w.mine(t)
	w.requireFailing(t, "after a block", nil)
	w.advance(30 * time.Second)
	w.requireFailing(t, "30 intervals later, within a minute", nil)
	w.advance(40 * time.Second)
	w.requireFailing(t, "after 70 s", map[string]string{"tip": "nobody mines"})
}

func TestIdleChainIsReadyUntilTransactionWaits(t *testing.T) {
	w := openIdleNode(t, func(c *node.Config) { c.Params.RetargetWindow = 0 })
	w.mine(t)
	w.advance(time.Hour)
	w.requireFailing(t, "idle for an hour", nil)
	w.submitRecord(t)
	w.requireFailing(t, "with a new transaction", nil)
	w.advance(2 * time.Minute)
	w.requireFailing(t, "with a transaction that is not mined", map[string]string{"tip": "no new block for 2m"})
	w.mine(t)
	w.requireFailing(t, "after the transaction was mined", nil)
}

func TestMissingKnownPeersAreNotReady(t *testing.T) {
	w := openIdleNode(t, func(c *node.Config) { c.Bootstrap = []string{"/ip4/127.0.0.1/tcp/1"} })
	w.requireFailing(t, "with a bootstrap entry", map[string]string{"peers": "none connected"})
}

func TestFullDiskIsNotReady(t *testing.T) {
	w := openIdleNode(t, func(*node.Config) {})
	w.disk.TestingSetDiskUsage(vfs.DiskUsage{AvailBytes: 1 << 20, TotalBytes: 1 << 40})
	w.requireFailing(t, "with 1 MiB left", map[string]string{"disk": "1 MiB free"})
	w.disk.TestingSetDiskUsage(vfs.DiskUsage{AvailBytes: 1 << 39, TotalBytes: 1 << 40})
	w.requireFailing(t, "with free space again", nil)
}

func TestNodeBehindItsPeersIsNotReady(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := simulate(t, nodetest.Config())
		connectClaimant(t, n, "99999999999999999999")
		for _, c := range n.Checks() {
			if c.Name == "sync" && (c.OK || !strings.Contains(c.Detail, "height 0 of 9")) {
				t.Errorf("want the sync check to fail, got %+v", c)
			}
		}
	})
}

// TestNodeWithoutValidatorsIsNotReady also checks that a failed check says what to do.
func TestNodeWithoutValidatorsIsNotReady(t *testing.T) {
	w := openIdleNode(t, func(c *node.Config) {
		c.Params.Validators = chain.Validators{chain.AddressOf(make([]byte, ed25519.PublicKeySize)): 1}
	})
	for range 2 {
		w.mine(t)
		w.advance(2 * time.Minute)
	}
	w.mine(t)
	for _, c := range w.Checks() {
		if fails := c.Name == "finality"; c.OK == fails || fails != strings.Contains(c.Fix, "another node") {
			t.Errorf("want only finality to fail, because no validator is connected, got %+v", c)
		}
	}
}

func TestClosedStoreIsNotReady(t *testing.T) {
	w := openIdleNode(t, func(*node.Config) {})
	if !node.Healthy(w.Alive()) {
		t.Errorf("want a node that is alive, got %+v", w.Alive())
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	w.requireFailing(t, "after Close", map[string]string{"store": "store is closed"})
}

// Otherwise one writer could make all nodes report that the chain is stuck.
func TestRecordThatWaitsForTheRateLeavesTheNodeReady(t *testing.T) {
	admin := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	w := openIdleNode(t, func(c *node.Config) {
		p := &c.Params
		p.RetargetWindow, p.MaxBlockBytes, p.MaxDataBytes, c.RecordRate = 0, 10_000, 9000, 10
		p.Validators = chain.Validators{chain.AddressOf(bytes.Repeat([]byte{1}, ed25519.PublicKeySize)): 1}
		p.Organisations = map[string]chain.Address{"north": chain.AddressOf(admin[ed25519.SeedSize:])}
	})
	if err := w.SubmitTransaction(t.Context(), w.Rules().Sign(chain.Transaction{Data: strings.Repeat("x", 6000)}, admin.Seed())); err != nil {
		t.Fatal(err)
	}
	tip := func() node.Check {
		checks := w.Checks()
		return checks[slices.IndexFunc(checks, func(c node.Check) bool { return c.Name == "tip" })]
	}
	if w.advance(10 * time.Minute); !tip().OK || !strings.Contains(tip().Detail, "record rate") {
		t.Errorf("while the rate may hold the record back: %+v", tip())
	}
	if w.advance(2 * time.Minute); tip().OK {
		t.Errorf("a minute after the rate lets it pass: %+v", tip())
	}
}

func TestLastingGrowthIsAWarningThatAccusesNobody(t *testing.T) {
	w := openIdleNode(t, func(c *node.Config) { c.MinFree, c.Params.RetargetWindow = 1<<20, 0 })
	w.disk.TestingSetDiskUsage(vfs.DiskUsage{AvailBytes: 2 << 20, TotalBytes: 1 << 40})
	for minute := range 10 {
		if got := w.Warnings(); got != nil {
			t.Fatalf("want no warning after %d minutes, got %+v", minute, got)
		}
		w.advance(time.Minute)
		w.mine(t)
	}
	share := string(w.Ledger().Tip().Tip.Miner) + " (100%)"
	if got := w.Warnings(); len(got) != 1 || got[0].Code != "disk_filling" || !strings.Contains(got[0].Detail, share) || strings.Contains(got[0].Fix, "expel") {
		t.Errorf("want a warning with the share %s, got %+v", share, got)
	}
	w.requireFailing(t, "while the disk fills", nil)
}
