package witnesstest

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/mod/sumdb/tlog"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/merkle"
)

// Witness is a witness of one log, on loopback. It checks growth, but not the signature of the log.
type Witness struct {
	Key
	URL string

	mu       sync.Mutex
	tree     tlog.Tree        // guarded by mu, like the next ones
	requests int              // so far; it is also the time of a cosignature, in seconds after Began
	instead  http.HandlerFunc // answers if it is not nil
}

// Began is the time at which the clock of each Witness starts.
var Began = time.Date(2026, 1, 15, 12, 5, 0, 0, time.UTC)

// StartWitness runs a witness until the test ends.
func StartWitness(t testing.TB, name string) *Witness {
	w := &Witness{Key: WitnessKey(name)}
	server := httptest.NewServer(w)
	t.Cleanup(server.Close)
	w.URL = server.URL
	return w
}

// Line returns the line of the witness in a policy.
func (w *Witness) Line() string { return fmt.Sprintln("witness", w.Name, w.Key, w.URL) }

// Answer lets a handler answer in place of the witness, until it gets nil.
func (w *Witness) Answer(instead http.HandlerFunc) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.instead = instead
}

// Requests returns the number of requests so far.
func (w *Witness) Requests() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.requests
}

func (w *Witness) ServeHTTP(out http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	w.mu.Lock()
	w.requests++
	if instead := w.instead; instead != nil {
		w.mu.Unlock()
		instead(out, r)
		return
	}
	defer w.mu.Unlock()
	parts := strings.Split(string(body), "\n\n")
	lines, text := strings.Split(parts[0], "\n"), strings.Split(parts[1], "\n")
	var proof tlog.TreeProof
	for _, line := range lines[1:] {
		hash, _ := tlog.ParseHash(line)
		proof = append(proof, hash)
	}
	size, _ := strconv.ParseInt(text[1], 10, 64)
	root, _ := tlog.ParseHash(text[2])
	switch {
	case r.URL.Path != "/add-checkpoint" || strings.Count(parts[2], "\n") != 1:
		http.Error(out, "want a checkpoint with one signature", http.StatusBadRequest)
	case lines[0] != fmt.Sprint("old ", w.tree.N):
		http.Error(out, fmt.Sprint(w.tree.N), http.StatusConflict)
	case w.tree.N > 0 && tlog.CheckTree(proof, size, root, w.tree.N, w.tree.Hash) != nil:
		http.Error(out, "bad consistency proof", http.StatusUnprocessableEntity)
	default:
		w.tree = tlog.Tree{N: size, Hash: root}
		fmt.Fprint(out, w.Cosign(parts[1]+"\n", uint64(Began.Unix())+uint64(w.requests)))
	}
}

// Node serves the status and the headers of a chain that a real node does not have on demand: a
// long one, one from the future, or one that loses final blocks. Block h has the time h seconds
// after 1970, and the last block is final.
type Node struct {
	Client *client.Client

	mu     sync.Mutex
	blocks []block // guarded by mu
	tree   merkle.Frontier
	end    *client.LastBlock
}

type block struct {
	hash, history chain.Hash
	branch        uint64
}

// StartNode runs a node with a chain up to a height, until the test ends.
func StartNode(t testing.TB, height uint64) *Node {
	n := &Node{}
	n.Grow(height)
	server := httptest.NewServer(n)
	t.Cleanup(server.Close)
	n.Client = client.New(server.URL)
	return n
}

// Grow adds blocks up to a height.
func (n *Node) Grow(height uint64) {
	n.mu.Lock()
	defer n.mu.Unlock()
	var branch uint64
	if len(n.blocks) > 0 {
		branch = n.blocks[len(n.blocks)-1].branch
	}
	n.grow(height, branch)
}

func (n *Node) grow(height, branch uint64) {
	for h := uint64(len(n.blocks)); h <= height; h++ {
		n.blocks = append(n.blocks, block{history: n.tree.Root(), branch: branch})
		n.blocks[h].hash = n.header(h).ComputeHash()
		n.tree, _ = n.tree.Append(n.blocks[h].hash[:])
	}
}

// End ends the ledger with its newest block. If it grows nevertheless, that stands for a recovery.
func (n *Node) End() {
	n.mu.Lock()
	defer n.mu.Unlock()
	last := n.header(uint64(len(n.blocks) - 1))
	n.end = &client.LastBlock{Height: last.Height, Hash: last.Hash}
}

// Replace replaces the blocks from one height on by those of a branch, up to another height. The
// first branch has the number 0.
func (n *Node) Replace(from, height, branch uint64) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.blocks, n.tree = n.blocks[:from], merkle.Frontier{}
	for _, b := range n.blocks {
		n.tree, _ = n.tree.Append(b.hash[:])
	}
	n.grow(height, branch)
}

func (n *Node) header(height uint64) *chain.Header {
	b := n.blocks[height]
	h := &chain.Header{Version: 1, Difficulty: 1, Height: height, Timestamp: 1000 * height, Nonce: b.branch, Hash: b.hash, HistoryRoot: b.history}
	if height > 0 {
		h.PrevHash = n.blocks[height-1].hash
	}
	return h
}

// Receipt returns a receipt that has only its two headers.
func (n *Node) Receipt(record, tip uint64) *chain.Receipt {
	n.mu.Lock()
	defer n.mu.Unlock()
	return &chain.Receipt{Header: *n.header(record), Tip: *n.header(tip)}
}

func (n *Node) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	n.mu.Lock()
	defer n.mu.Unlock()
	w.Header().Set("Content-Type", "application/json")
	last := uint64(len(n.blocks) - 1)
	if r.URL.Path == "/v1/status" {
		status := client.Status{ChainID: "test", Genesis: n.blocks[0].hash, Height: last, Final: new(n.header(last).Cursor())}
		if n.end != nil && n.end.Height == last {
			status.Ended = n.end
		}
		_ = json.NewEncoder(w).Encode(status)
		return
	}
	from, _ := strconv.ParseUint(r.FormValue("from"), 10, 64)
	limit, _ := strconv.ParseUint(r.FormValue("limit"), 10, 64)
	var page []string
	for h := from; h <= last && h < from+limit; h++ {
		page = append(page, string(n.header(h).Canonical()))
	}
	fmt.Fprintf(w, "[%s]", strings.Join(page, ","))
}
