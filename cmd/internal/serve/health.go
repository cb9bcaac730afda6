package serve

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/problems"
)

const (
	checkInterval = time.Second // so that requests without a token cannot load the node
	checkTimeout  = 3 * time.Second
)

// readiness has the last result of the checks.
type readiness struct {
	mu      sync.Mutex
	health  client.Health // guarded by mu
	checked time.Time     // guarded by mu
}

func livez(w http.ResponseWriter, _ *http.Request) {
	writeJSON(w, http.StatusOK, "application/json", client.Health{OK: true, Checks: []client.Check{}})
}

func (s *Server) readyz(w http.ResponseWriter, r *http.Request) {
	health, status := s.health(r.Context()), http.StatusOK
	if !health.OK {
		status = http.StatusServiceUnavailable
	}
	writeJSON(w, status, "application/json", health)
}

// health returns whether a request would get its receipt. Everybody may read it, so it has no addresses or errors.
func (s *Server) health(ctx context.Context) client.Health {
	s.ready.mu.Lock()
	defer s.ready.mu.Unlock()
	if time.Since(s.ready.checked) < checkInterval {
		return s.ready.health
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), checkTimeout)
	defer cancel()
	health := client.Health{OK: true}
	check := func(name string, ok bool, fix string) {
		if health.OK = health.OK && ok; ok {
			fix = ""
		}
		health.Checks = append(health.Checks, client.Check{Name: name, OK: ok, Fix: fix})
	}
	node, errNode := s.cfg.Node.Ready(ctx)
	errWriter := s.cfg.Node.CheckWriter(ctx, s.cfg.Sender.Address())
	mayNotWrite := errors.As(errWriter, new(*chain.RuleError))
	_, errJournal := s.recorder.journal.state()
	_, longest := s.recorder.waiting()
	_, longestBatch := s.aggregator.waiting()
	nodeFix := "ask the node with lp2pnode status, and with the token that serve has"
	if client.CodeOf(errWriter) == client.CodeRecovery {
		nodeFix = "the node has other recoveries than serve: restart serve with the agreed ones in --recovery, or with another node"
	}
	check("node", errNode == nil && takesRecords(node) && (errWriter == nil || mayNotWrite), nodeFix)
	health.Checks[0].Detail = describeFailover(s.cfg.Node.Failover())
	if client.CodeOf(errWriter) == client.CodeLedgerEnded {
		check("writer", false, "the ledger has ended: restart serve with a node of the next ledger")
		health.Checks[1].Code = string(client.CodeLedgerEnded)
	} else {
		check("writer", !mayNotWrite, "lp2pnode account says why the key may not write")
	}
	check("journal", errJournal == nil, "free space on the disk of the data directory; if there is enough, the log of serve names a damaged file")
	check("records", max(longest, longestBatch) < s.cfg.Timeout, "a record waits; if the log of serve does not say why, lp2pnode status does")
	for _, e := range s.extensions {
		check(e.Check, e.Ready(), e.Fix)
		last := &health.Checks[len(health.Checks)-1]
		last.Code, last.Detail = e.Problem()
	}
	s.ready.health, s.ready.checked = health, time.Now()
	return health
}

// takesRecords reports whether a node is ready, apart from certificates that only old receipts need.
func takesRecords(node *client.Health) bool {
	failed := slices.DeleteFunc(slices.Clone(node.Checks), func(c client.Check) bool { return c.OK })
	return node.OK || len(failed) == 1 && failed[0].Code == problems.FetchingCertificates
}

// describeFailover says which of several nodes is in use. It returns "" if there is only one.
func describeFailover(f client.Failover) string {
	if f.Nodes == 1 {
		return ""
	}
	text := fmt.Sprintf("uses node %d of %d", f.InUse+1, f.Nodes)
	if f.Changes > 0 {
		text += fmt.Sprintf(" since change %d, whose reason was %s", f.Changes, f.Last.Code)
	}
	return text
}
