package lab

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"maps"
	"net/http"
	"slices"
	"time"

	"github.com/lp2pnode/lp2pnode/api"
	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/node"
)

// heights is how many heights below and above its tip State has.
const heights = 16

// State is the state of all nodes, GET /v1/lab.
type State struct {
	Nodes   []NodeState        `json:"nodes"`
	Blocks  []client.BlockInfo `json:"blocks"` // of all nodes, ascending by height
	Tip     chain.Hash         `json:"tip"`    // the best of all nodes, by the fork choice
	Final   *chain.Cursor      `json:"final,omitempty"`
	Pool    int                `json:"pool"`
	Actions []Action           `json:"actions"`
	Running string             `json:"running,omitempty"` // name of the running action
	Events  []Event            `json:"events"`            // the latest last
}

// NodeState is the state of a node.
type NodeState struct {
	ID          chain.Address `json:"id"`
	Name        string        `json:"name"`
	Height      uint64        `json:"height"`
	Tip         chain.Hash    `json:"tip"`
	Side        bool          `json:"side,omitempty"` // Tip is on a side branch
	Stopped     bool          `json:"stopped,omitempty"`
	Slow        bool          `json:"slow,omitempty"`
	Partitioned bool          `json:"partitioned,omitempty"` // in the second part of a split network
	Rejected    bool          `json:"rejected,omitempty"`    // it has dropped the forged block of the latest action
}

// State returns the state of the lab.
func (l *Lab) State() (State, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	s := State{Actions: actions, Running: l.running, Events: append([]Event{}, l.events...)}
	best := l.hosts[0]
	for _, h := range l.online() {
		if h.head().Better(best.head()) {
			best = h
		}
		if f, ok := h.node.Finality(); ok && (s.Final == nil || f.Final.Height > s.Final.Height) {
			s.Final = &f.Final.Cursor
		}
		s.Pool = max(s.Pool, h.ledger().Pool().Len())
	}
	bestTip := best.tip()
	for _, h := range l.hosts {
		out := NodeState{ID: h.address, Name: h.name, Stopped: h.stop == nil, Slow: h.slow, Partitioned: h.partitioned, Rejected: h.rejected}
		if !out.Stopped {
			tip := h.tip()
			out.Height, out.Tip, out.Side = tip.Height, tip.Hash, !best.has(tip) && !h.has(bestTip)
		}
		s.Nodes = append(s.Nodes, out)
	}
	blocks, err := blocksAround(bestTip.Height, l.online())
	s.Tip, s.Blocks = bestTip.Hash, blocks
	return s, err
}

// blocksAround returns the blocks that any of the nodes has near a height, each as the first node saw it.
func blocksAround(middle uint64, nodes []*host) ([]client.BlockInfo, error) {
	known := map[chain.Hash]client.BlockInfo{}
	for _, h := range nodes {
		for height := middle - min(middle, heights); height <= min(middle+heights, h.tip().Height); height++ {
			found, err := h.ledger().Store().At(height)
			if err != nil {
				return nil, err
			}
			for _, b := range found {
				if info, ok := known[b.Header.Hash]; !ok || b.Seen.Before(info.Seen) {
					known[b.Header.Hash] = api.BlockInfo(b, false)
				}
			}
		}
	}
	return slices.SortedFunc(maps.Values(known), func(a, b client.BlockInfo) int {
		return cmp.Or(cmp.Compare(a.Height, b.Height), a.Seen.Compare(b.Seen))
	}), nil
}

// First returns the node that serves the page. It runs until Close.
func (l *Lab) First() *node.Node { return l.hosts[0].node }

// Register adds the lab to the API of one of its nodes: GET /v1/lab returns its State, and
// POST /v1/lab/ACTION?node=NAME does an Action and returns its Event. An action goes on if the client leaves,
// and ends with ctx.
func (l *Lab) Register(ctx context.Context, mux *http.ServeMux) {
	respond := func(w http.ResponseWriter, v any, err error) {
		w.Header().Set("Content-Type", "application/json")
		if err != nil {
			status := http.StatusConflict
			if !errors.Is(err, ErrBusy) {
				status = http.StatusUnprocessableEntity
			}
			w.Header().Set("Content-Type", "application/problem+json")
			w.WriteHeader(status)
			v = client.Problem{Title: http.StatusText(status), Status: status, Detail: err.Error()}
		}
		_ = json.NewEncoder(w).Encode(v) // fails only if the client has left
	}
	mux.HandleFunc("GET /v1/lab", func(w http.ResponseWriter, _ *http.Request) {
		s, err := l.State()
		respond(w, s, err)
	})
	mux.HandleFunc("POST /v1/lab/{action}", func(w http.ResponseWriter, r *http.Request) {
		_ = http.NewResponseController(w).SetWriteDeadline(time.Time{}) // an action can take a minute
		e, err := l.Do(ctx, r.PathValue("action"), r.URL.Query().Get("node"))
		respond(w, e, err)
	})
}
