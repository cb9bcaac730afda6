package serve

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/api"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/safefile/datadir"
	"github.com/lp2pnode/lp2pnode/node/keys"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
)

func TestRequestThatAnOwnRuleRefusesCostsOnlyItself(t *testing.T) {
	t.Parallel()
	cfg := nodetest.Config()
	cfg.Mine = true
	cfg.MineAlone = true
	cfg.MineEmpty = true
	cfg.MaxHashrate = 20_000
	cfg.CheckTransaction = func(t chain.Transaction, _ uint64) error {
		switch {
		case strings.Contains(t.Data, "too warm"):
			return errors.New("a bad text")
		case strings.Contains(t.Data, "panic"):
			panic("a bug of the program")
		}
		return nil
	}
	n := nodetest.Start(t, cfg)
	w := &world{t: t, key: keys.Generate(), rules: n.Rules(), node: api.New(n.Node, api.Config{}).Client()}
	w.cfg = Config{Node: w.node, Dir: t.TempDir(), Disk: datadir.OSFiles(), Token: testToken, MaxFileBytes: 1 << 20, Timeout: 5 * time.Minute}
	w.start()

	var calls sync.WaitGroup
	for i := range 20 {
		text := []string{"fine", "too warm", "fine", "fine", "panic"}[i%5]
		calls.Go(func() {
			a := w.post(fmt.Sprint("key-", i), fmt.Sprintf(`{"text":%q}`, text))
			if text != "fine" {
				w.wantProblem(a, http.StatusForbidden, "refused")
			} else if a.status != http.StatusOK {
				t.Errorf("want a receipt, got status %d: %s", a.status, a.body)
			}
		})
	}
	calls.Wait()
	w.wantRecords(12)
}
