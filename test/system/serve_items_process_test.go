package system_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
	"github.com/lp2pnode/lp2pnode/test/releases"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// provedItem is an answer of serve, and the content of the file that it is for.
type provedItem struct{ proof, content []byte }

// verdict returns the verdict on the proof for a content, with the genesis alone.
func (p provedItem) verdict(rules *chain.Rules, content []byte) string {
	v, err := record.VerifyBatch(bytes.NewReader(p.proof), record.BatchOptions{Genesis: rules, Content: bytes.NewReader(content)})
	if err != nil {
		return err.Error()
	}
	return string(v.Result)
}

func itemCheck(rules *chain.Rules) answerCheck {
	return func(c *endpointConn) error {
		if got := (provedItem{proof: c.answer.Bytes()}).verdict(rules, c.content()); got != "VALID" {
			return fmt.Errorf("want a valid proof, got %s: %.500s", got, &c.answer)
		}
		return nil
	}
}

// itemSample is a uniform random sample of all answers.
type itemSample struct {
	mu      sync.Mutex // guards all below
	random  *rand.Rand
	items   []provedItem // its capacity is the size of the sample
	answers int
}

func (s *itemSample) add(c *endpointConn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.answers++
	if len(s.items) < cap(s.items) {
		s.items = append(s.items, provedItem{bytes.Clone(c.answer.Bytes()), c.content()})
	} else if i := s.random.IntN(s.answers); i < len(s.items) {
		s.items[i] = provedItem{bytes.Clone(c.answer.Bytes()), c.content()}
	}
}

func (s *itemSample) count() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.answers
}

// streamItems sends items until ctx ends. It connects again after a failure, but takes no refusal.
func streamItems(ctx context.Context, c *endpointConn, sample *itemSample) error {
	for ; ctx.Err() == nil; time.Sleep(200 * time.Millisecond) { // a client's pause
		if c.dial(ctx) != nil {
			continue
		}
		conn := c.Conn
		forget := context.AfterFunc(ctx, func() { _ = conn.Close() })
		err := c.record()
		for ; err == nil; err = c.record() {
			sample.add(c)
		}
		forget()
		_ = conn.Close()
		if refused, ok := errors.AsType[*statusError](err); ok && refused.status != http.StatusServiceUnavailable {
			return err
		}
	}
	return nil
}

func TestItemsAreProvedDespiteKills(t *testing.T) {
	tier.Need(t, tier.Processes)
	const sampled = 1000
	clients, byPrograms := tier.Size(200, streamClients, streamClients), tier.Size(5, 100, sampled)
	c := consortiumOf(t, "lp2pnode", 0)
	network := c.start(t, "", "--reach=false")
	nodes := network.nodes
	keepAddresses(nodes)
	s := serveWriter(t, c, nodes[0])
	sample := &itemSample{random: rand.New(rand.NewPCG(55, 1)), items: make([]provedItem, 0, sampled)}
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	running, ctx := errgroup.WithContext(ctx)
	to := s.endpoint(itemsPath)
	for i := range clients {
		running.Go(func() error { return streamItems(ctx, &endpointConn{to: to, name: fmt.Sprint(i)}, sample) })
	}
	awaitAnswers := func() {
		enough := sample.count() + 3*clients
		nodetest.Await(t, "more answers", func() bool { return ctx.Err() != nil || sample.count() >= enough })
	}
	for round, killed := range [][]*process{nil, {nodes[2]}, {nodes[0]}, {nodes[0], nodes[3]}} {
		awaitAnswers()
		killAndRestart(s, round != 2, killed)
	}
	awaitAnswers()
	stop()
	if err := running.Wait(); err != nil {
		t.Fatal(err)
	}
	account, err := nodes[0].API.Account(t.Context(), c.writers[0].address)
	if err != nil {
		t.Fatal(err)
	}
	t.Logf("%d answers from %d transactions in %d blocks", sample.answers, account.Nonce, nodes[0].status().Height)
	s.kill()
	network.remove()
	for i, item := range sample.items {
		other := sample.items[(i+1)%sampled].content
		if own, another := item.verdict(c.rules, item.content), item.verdict(c.rules, other); own != "VALID" || another != "NOT VALID" {
			t.Fatalf("got %s for its file and %s for another: %s", own, another, item.proof)
		}
	}
	t.Run("this program", func(t *testing.T) { verifyItems(t, "lp2pnode", c.genesis, sample.items[:byPrograms]) })
	releases.Each(t, releases.Newest(), func(t *testing.T, release string) {
		verifyItems(t, releasedProgram(t, release), c.genesis, sample.items[:byPrograms])
	})
}

// verifyItems lets a program verify each proof with its own file, and with that of the next one.
func verifyItems(t *testing.T, program, genesis string, items []provedItem) {
	dir := t.TempDir()
	path := func(kind string, i int) string { return filepath.Join(dir, fmt.Sprint(kind, i%len(items))) }
	for i, item := range items {
		if err := errors.Join(os.WriteFile(path("proof", i), item.proof, 0o600), os.WriteFile(path("file", i), item.content, 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	var running errgroup.Group
	running.SetLimit(runtime.GOMAXPROCS(0))
	for i := range items {
		for status, want := range []string{"VALID", "NOT VALID"} {
			running.Go(func() error {
				out, err := exec.CommandContext(t.Context(), program, "verify", path("proof", i), "--genesis", genesis, "--file", path("file", i+status)).CombinedOutput()
				if exitCode(err) != status || !strings.HasPrefix(string(out), want) {
					return fmt.Errorf("want %s, got %v: %s\n%s", want, err, out, items[i].proof)
				}
				return nil
			})
		}
	}
	if err := running.Wait(); err != nil {
		t.Error(err)
	}
}

func TestManualRecordsAnItem(t *testing.T) {
	tier.Need(t, tier.Processes)
	t.Parallel()
	genesis, dir := servedValidator(t)
	s := startServe(t, dir)
	commands := regexp.MustCompile(`(?m)^curl .*:9474/v1/items$|lp2pnode verify item.json .*`).FindAllString(readPage(t, "gateway.md"), -1)
	script := strings.NewReplacer("127.0.0.1:9474", s.host, "genesis.json", genesis).Replace(strings.Join(commands, " && "))
	if _, err := exec.LookPath("curl"); err != nil {
		t.Skipf("NOT TESTED: %v", err)
	}
	cmd := exec.CommandContext(t.Context(), "bash", "-c", script)
	cmd.Dir = dir
	if out, err := cmd.CombinedOutput(); err != nil || !strings.HasPrefix(string(out), "VALID") {
		t.Errorf("%s: %v\n%s", script, err, out)
	}
}
