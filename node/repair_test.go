package node_test

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/api"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/store"
	"github.com/lp2pnode/lp2pnode/internal/safefile/datadir"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
)

// damaged is a stopped node whose blocks are in one table, with a backup and a running peer.
type damaged struct {
	t      *testing.T
	cfg    node.Config
	peer   *nodetest.Node
	height uint64
}

func newDamaged(t *testing.T) *damaged {
	d := &damaged{t: t, cfg: nodetest.Config(), height: 3}
	d.cfg.Params.InitialDifficulty, d.cfg.Reach = 1, false
	d.peer = nodetest.Start(t, d.cfg)
	d.cfg.FS, d.cfg.DataDir = vfs.NewMem(), "/data"
	n := nodetest.Open(t, d.cfg)
	for i := range d.height {
		seed := fmt.Appendf(nil, "%32d", i)
		tx := n.Rules().Sign(chain.Transaction{Data: strings.Repeat("text ", 6000)}, seed)
		d.must(n.SubmitTransaction(t.Context(), tx))
		b, _, err := n.Ledger().Template(tx.From, "")
		d.must(err)
		b.Hash = b.ComputeHash()
		b = chain.NewBlock(b.Header, b.Transactions)
		d.must(errors.Join(n.SubmitBlock(t.Context(), b), d.peer.SubmitBlock(t.Context(), b)))
	}
	_, err := n.Backup(t.Context(), "/backup", nil)
	d.must(errors.Join(err, n.Close()))
	return d
}

func (d *damaged) must(err error) {
	d.t.Helper()
	if err != nil {
		d.t.Fatal(err)
	}
}

// newest returns the last file of the chain whose name has a part.
func (d *damaged) newest(part string) string {
	names, err := d.cfg.FS.List("/data/chain")
	d.must(err)
	return "/data/chain/" + slices.Max(slices.DeleteFunc(names, func(name string) bool { return !strings.Contains(name, part) }))
}

// wantAnswer fails unless the API answers a path with this status and these texts.
func (d *damaged) wantAnswer(n *nodetest.Node, path string, status int, texts ...string) {
	d.t.Helper()
	w := httptest.NewRecorder()
	api.New(n.Node, api.Config{}).ServeHTTP(w, httptest.NewRequest(http.MethodGet, "http://localhost"+path, nil))
	if body := w.Body.String(); w.Code != status || slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(body, text) }) {
		d.t.Fatalf("%s: want %d with %q, got %d %.2000s", path, status, texts, w.Code, body)
	}
}

func storeCheck(n *nodetest.Node) node.Check {
	checks := n.Checks()
	return checks[slices.IndexFunc(checks, func(c node.Check) bool { return c.Name == "store" })]
}

// wantWhole starts the node, and waits until it has all blocks and nothing else.
func (d *damaged) wantWhole(repairs int) {
	d.t.Helper()
	n := nodetest.Start(d.t, d.cfg)
	nodetest.Await(d.t, "the repair", func() bool {
		names, _ := d.cfg.FS.List("/data") // it exists
		return storeCheck(n).OK && !slices.ContainsFunc(names, func(name string) bool { return strings.HasPrefix(name, "chain.") })
	})
	d.must(n.Verify(d.t.Context(), nil))
	d.wantAnswer(n, fmt.Sprint("/v1/blocks/", d.height), http.StatusOK)
	d.wantAnswer(n, "/metrics", http.StatusOK, "lp2pnode_store_damaged 0", fmt.Sprint("lp2pnode_store_damage_repaired_total ", repairs))
	n.Stop()
}

// followAdvice moves the chain away and restores the backup.
func (d *damaged) followAdvice() {
	d.t.Helper()
	d.must(d.cfg.FS.Rename("/data/chain", "/away"))
	_, err := node.Restore(d.t.Context(), d.cfg.FS, "/backup", "/data", nil)
	d.must(err)
}

func TestDamagedTableIsReportedAndRepaired(t *testing.T) {
	t.Parallel()
	for _, alone := range []bool{true, false} {
		d := newDamaged(t)
		n := nodetest.Start(t, d.cfg)
		f, err := d.cfg.FS.OpenReadWrite(d.newest(".sst"), vfs.WriteCategoryUnspecified)
		d.must(err)
		info, err := f.Stat()
		d.must(err)
		_, err = f.WriteAt(make([]byte, info.Size()), 0)
		d.must(errors.Join(err, f.Close()))
		d.wantAnswer(n, "/v1/blocks/1", http.StatusServiceUnavailable, "store_damaged")
		d.wantAnswer(n, "/readyz", http.StatusServiceUnavailable, "store_damaged")
		d.wantAnswer(n, "/metrics", http.StatusOK, "lp2pnode_store_damaged 1", `lp2pnode_check_ok{check="store"} 0`)
		d.wantAnswer(n, "/livez", http.StatusOK)
		if alone {
			nodetest.Await(t, "the advice", func() bool { return strings.Contains(storeCheck(n).Fix, "restore a backup") })
			n.Stop()
			d.followAdvice()
			d.wantWhole(0)
			continue
		}
		cfg := d.cfg
		cfg.Bootstrap = d.peer.Addrs()
		d.must(n.Reload(cfg))
		nodetest.Await(t, "the repair", func() bool { return storeCheck(n).OK })
		d.wantAnswer(n, "/v1/blocks/1", http.StatusOK)
		d.wantAnswer(n, "/metrics", http.StatusOK, "lp2pnode_store_damaged 0")
		d.must(n.Verify(t.Context(), nil))
	}
}

func TestStoreThatDoesNotOpenIsFetchedAgain(t *testing.T) {
	t.Parallel()
	for _, peerReturns := range []bool{true, false} {
		d := newDamaged(t)
		table := d.newest(".sst")
		d.must(d.cfg.FS.Remove(d.newest("marker.manifest")))
		if _, err := node.Open(d.cfg); !errors.Is(err, store.ErrDamaged) || !strings.Contains(err.Error(), "restore a backup") {
			t.Fatalf("without a known peer: got %v", err)
		}

		cfg := d.cfg
		cfg.Bootstrap, cfg.Mine, cfg.MineAlone = []string{"/ip4/127.0.0.1/tcp/1"}, true, true
		n := nodetest.Start(t, cfg)
		nodetest.Await(t, "the miner's pause", func() bool { return n.Miner().State().Reason == n.Refetching() || n.State().Height > 0 })
		tx := n.Rules().Sign(chain.Transaction{Data: "text"}, make([]byte, 32))
		if err := n.SubmitTransaction(t.Context(), tx); !errors.Is(err, chain.ErrWritesPaused) || n.State().Height > 0 {
			t.Errorf("got %v for a record, at height %d", err, n.State().Height)
		}
		for _, path := range []string{"/readyz", "/v1/blocks/1", "/v1/accounts/" + string(tx.From)} {
			d.wantAnswer(n, path, http.StatusServiceUnavailable, "store_refetching")
		}
		n.Stop()
		_, err := d.cfg.FS.Stat(strings.Replace(table, "chain", "chain.before-repair", 1))
		d.must(err)

		if peerReturns {
			d.cfg.Bootstrap = d.peer.Addrs()
			d.wantWhole(1)
			continue
		}
		d.must(d.cfg.FS.Rename("/data/chain.before-repair", "/aside"))
		d.followAdvice()
		d.wantWhole(0)
	}
}

func TestChainThatWasSetAsideInVainCanBePutBack(t *testing.T) {
	t.Parallel()
	d := newDamaged(t)
	files := d.cfg.FS
	d.must(datadir.Replace(files, "/data/chain/TIP", fmt.Appendf(nil, "%016d %s\n", 4, chain.Hash{0: 1, 31: 1}))) // a lost block
	d.cfg.Bootstrap = []string{"/ip4/127.0.0.1/tcp/1"}
	n := nodetest.Start(t, d.cfg)
	d.wantAnswer(n, "/readyz", http.StatusServiceUnavailable, "remove the file TIP")
	n.Stop()
	d.must(errors.Join(files.Rename("/data/chain", "/away"), files.Rename("/data/chain.before-repair", "/data/chain"), files.Remove("/data/chain/TIP")))
	d.wantWhole(0)
}

func TestSoleNodeStartsAndRepairsDamagedWaitingTransactions(t *testing.T) {
	t.Parallel()
	d := newDamaged(t)
	n := nodetest.Open(t, d.cfg)
	d.must(errors.Join(n.SubmitTransaction(t.Context(), n.Rules().Sign(chain.Transaction{Data: "waits"}, make([]byte, 32))), n.Close()))
	f, err := d.cfg.FS.OpenReadWrite(d.newest(".sst"), vfs.WriteCategoryUnspecified)
	d.must(err)
	_, err = f.WriteAt([]byte("damage"), 5)
	d.must(errors.Join(err, f.Close()))
	d.wantWhole(1)
}
