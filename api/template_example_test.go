package api

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/miner"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// exampleMiner returns a function that runs examples/miner.py until it has mined one block, and returns all that it has printed.
func exampleMiner(t *testing.T) func(url, secret string, args ...string) (string, error) {
	tier.Need(t, tier.Processes)
	if _, err := exec.LookPath("python3"); err != nil {
		t.Skipf("NOT TESTED: %v", err)
	}
	if _, err := os.Stat("../examples/miner.py"); err != nil { // This also makes Go's test cache notice a change of the file.
		t.Fatal(err)
	}
	return func(url, secret string, args ...string) (string, error) {
		// The option -S hides all packages outside the standard library, and -B keeps Python from writing a cache.
		const withoutPauses = "import miner; miner.RENEW_SECONDS = 0.01; miner.main()"
		cmd := exec.CommandContext(t.Context(), "python3", append([]string{"-S", "-B", "-c", withoutPauses, url, "--blocks", "1"}, args...)...)
		cmd.Dir = "../examples"
		cmd.Env = append(os.Environ(), "LP2P_TOKEN="+secret)
		out, err := cmd.CombinedOutput()
		return string(out), err
	}
}

// unluckySealer is a miner.Sealer that finds no proof of work until lucky is closed.
type unluckySealer struct {
	miner.Sealer
	lucky chan struct{}
}

func (s unluckySealer) Seal(ctx context.Context, h chain.Header) (chain.Header, error) {
	select {
	case <-s.lucky:
		return s.Sealer.Seal(ctx, h)
	case <-ctx.Done():
		return h, ctx.Err()
	}
}

func TestExampleMinerGetsARecordIntoTwoChainsBesideTheOwnMiner(t *testing.T) {
	run := exampleMiner(t)
	sealer := unluckySealer{miner.NewCPU(1, 0), make(chan struct{})}
	cfg := nodetest.Config()
	other := nodetest.Start(t, cfg)
	cfg.Bootstrap = other.Addrs()
	cfg.Mine = true
	cfg.MineEmpty = false
	cfg.Sealer = sealer
	own := nodetest.Start(t, cfg)
	nodetest.AwaitPeers(t, 1, own, other)
	n := &testNode{own.Node, own.Ledger()}
	record := n.add(t, n.sign(1, chain.Transaction{Data: awkwardNote}))
	nodetest.Await(t, "the own miner to work", func() bool { return own.Miner().State().Mining })

	url, _ := serve(t, n)
	out, err := run(url, adminToken, "--miner", string(testAddress), "--data", awkwardNote)
	if err != nil || !strings.Contains(out, "mined block 1 with 1 transaction: ") {
		t.Fatalf("%v\n%s", err, out)
	}
	close(sealer.lucky)
	n.add(t, n.sign(2, chain.Transaction{Data: "for the own miner"}))
	nodetest.AwaitOneTip(t, 2, own, other)
	for _, member := range []*nodetest.Node{own, other} {
		blocks, err := New(member.Node, Config{}).Client().Blocks(t.Context(), 1, 2)
		if err != nil {
			t.Fatal(err)
		}
		if b := blocks[0]; b.Miner != testAddress || b.Data != awkwardNote || b.TxCount != 1 || b.Transactions[0].ID() != record.ID() {
			t.Errorf("want the example's block with the record, got %s", b.Raw())
		}
		if blocks[1].Miner != own.MinerAddress() {
			t.Errorf("want the next block from the own miner, got %s", blocks[1].Raw())
		}
	}
}

// The example first meets an outage, then a template that it cannot solve, and then a tip that moves before its block arrives.
func TestExampleMinerFollowsAChangingTip(t *testing.T) {
	run := exampleMiner(t)
	cfg := toyConfig()
	cfg.MinerAddress = testAddress // although the node does not mine
	n := openNode(t, cfg)
	s := New(n.Node, Config{Token: adminToken})
	var requests atomic.Int64
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch requests.Add(1) { // the first one asks for the status
		case 2:
			noTemplate("catching_up", "catching up from height 0").write(w)
			return
		case 3:
			h := child(n.ledger.Tip(), "")
			h.Difficulty = 1<<53 - 1
			_, _ = w.Write(chain.NewBlock(h, nil).Raw()) // the miner reports a failure
			return
		}
		if r.Method == http.MethodPost && n.ledger.Tip().Tip.Height == 0 {
			n.grow(t, n.ledger.Tip(), "faster", 2)
		}
		s.ServeHTTP(w, r)
	}))
	defer server.Close()
	out, err := run(server.URL, adminToken)
	tip := n.ledger.Tip().Tip
	want := "waiting: the node produces no blocks at present: catching up from height 0\n" +
		"block 1 came too late, because another miner was faster\n" +
		fmt.Sprintf("mined block 3 with 0 transactions: %.16s\n", tip.Hash.String())
	if err != nil || out != want || tip.Miner != testAddress {
		t.Errorf("want a block for the node's miner address and\n%sgot one for %s, %v and\n%s", want, tip.Miner, err, out)
	}
}

func TestExampleMinerExplainsARefusalInOneLine(t *testing.T) {
	run := exampleMiner(t)
	cfg := toyConfig()
	cfg.CheckHeader = func(chain.Header) error { return errors.New("a block needs a sensor's reading") }
	url, _ := serve(t, openNode(t, cfg))
	tokenFile := func(text string) []string {
		path := filepath.Join(t.TempDir(), "api.token")
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return []string{"--token-file", path}
	}
	for _, row := range []struct {
		url, secret string
		args        []string
		want        string
	}{
		{url, adminToken, nil, "a block needs a sensor's reading"},
		{url, "", nil, "--token-file"},
		{url, "", tokenFile("\uFEFF" + adminToken + "\r\n"), "a sensor's reading"},
		{url, "", tokenFile("\xfe\xff\x00" + strings.Join(strings.Split(adminToken, ""), "\x00")), "a sensor's reading"},
		{url, "", tokenFile("\n"), "does not contain a token"},
		{url, "wrong", nil, "status 401: wrong token"},
		{url, adminToken, []string{"--data", "\xff"}, "status 422: query.data: want a note in UTF-8"},
		{url + "/elsewhere", adminToken, nil, "check the URL"},
	} {
		out, err := run(row.url, row.secret, row.args...)
		if err == nil || !strings.Contains(out, row.want) || strings.Count(out, "\n") != 1 {
			t.Errorf("want a failure and one line with %q, got %v and\n%s", row.want, err, out)
		}
	}
}
