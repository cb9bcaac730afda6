// Package serve is the command serve: an HTTP server that records with one writer's key for
// programs that have its token. It is a client of a node.
//
// A request to POST /v1/records has a request key, and one request key is one record. The recorder
// gives the open request keys to the Sender, and the journal keeps what that has signed.
//
// A request to POST /v1/items becomes an item of a batch. The aggregator records the root of each
// batch, and keeps nothing.
package serve

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"path/filepath"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus/promhttp"
	"golang.org/x/time/rate"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/canonical"
	"github.com/lp2pnode/lp2pnode/cmd/internal/serve/keytable"
	"github.com/lp2pnode/lp2pnode/internal/httpguard"
	"github.com/lp2pnode/lp2pnode/internal/records/sendhook"
)

const (
	// readSilence is how long a body may pause. A client may send a file while another program still writes it.
	readSilence  = 30 * time.Second
	closeTimeout = 2 * time.Second
)

// Config configures a Server.
type Config struct {
	Node   *client.Client
	Sender *client.Sender // of Node, with a Dir
	Dir    string         // of the journal
	Disk   keytable.Disk  // on which Dir is
	Token  string         // for POST /v1/records and /v1/items
	Hosts  []string       // further names under which clients may call
	Logger *slog.Logger   // nil discards

	// Report, if not nil, gets what Open is doing.
	Report func(activity string)

	Rate         int           // requests a second of all routes with a token but that of items; 0 is no limit
	ItemRate     int           // likewise, of POST /v1/items
	MaxFileBytes int64         // of a file that a request has as its body
	Timeout      time.Duration // after which a request without a receipt gets status 503
}

// Server records for its clients. It is safe for concurrent use once Serve runs.
type Server struct {
	cfg        Config
	rules      *chain.Rules
	recorder   *recorder
	aggregator *aggregator
	metrics    *metrics
	ready      readiness

	extensions      []Extension
	warnEmpty       rate.Sometimes
	warnUnavailable rate.Sometimes

	mux    *http.ServeMux
	routes []Route
	hosts  httpguard.Hosts
	origin *http.CrossOriginProtection
	limit  *rateLimit // of the routes that have none of their own
}

// Open locks and reads the journal of the Sender's key and chain. The caller must call Close.
func Open(ctx context.Context, cfg Config) (*Server, error) {
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	rules, err := cfg.Sender.Rules(ctx)
	if err != nil {
		return nil, err
	}
	path := filepath.Join(cfg.Dir, fmt.Sprintf("%.32s-%s.journal", rules.Genesis().Hash, cfg.Sender.Address()))
	journalCfg := newJournalConfig(cfg.Logger, cfg.Disk)
	journalCfg.report = cfg.Report
	journal, err := openJournal(ctx, path, journalCfg)
	if err != nil {
		return nil, err
	}
	s := &Server{
		cfg: cfg, rules: rules, recorder: newRecorder(cfg, rules, journal), mux: http.NewServeMux(),
		hosts: httpguard.NewHosts(cfg.Hosts), origin: http.NewCrossOriginProtection(), limit: newRateLimit(cfg.Rate, "--rate"),
	}
	_ = s.recorder.askChainTime(ctx) // Without an answer, no key expires until followChainTime gets one.
	s.aggregator = newAggregator(rules.Params, s.recordBatch)
	s.warnEmpty.Interval = 10 * time.Second
	s.warnUnavailable.Interval = 10 * time.Second
	s.metrics = newMetrics(s)
	s.Handle(Route{Pattern: "POST /v1/records", Token: cfg.Token, Operation: recordOperation, Handler: http.HandlerFunc(s.postRecord)})
	s.Handle(Route{Pattern: "POST /v1/items", Token: cfg.Token, Operation: itemOperation, Handler: http.HandlerFunc(s.postItem), limit: newRateLimit(cfg.ItemRate, "--item-rate")})
	s.Handle(Route{Pattern: "GET /livez", Operation: liveOperation, Handler: http.HandlerFunc(livez)})
	s.Handle(Route{Pattern: "GET /readyz", Operation: readyOperation, Handler: http.HandlerFunc(s.readyz)})
	s.Handle(Route{Pattern: "GET /metrics", Operation: metricsOperation, Handler: promhttp.HandlerFor(s.metrics.registry, promhttp.HandlerOpts{MaxRequestsInFlight: 16})})
	s.Handle(Route{Pattern: "GET /openapi.json", Operation: openAPIOperation, Handler: http.HandlerFunc(s.openAPI)})
	s.mux.HandleFunc("/", s.noRoute)
	return s, nil
}

// Rules returns the rules of the chain.
func (s *Server) Rules() *chain.Rules { return s.rules }

// Log returns the server's logger.
func (s *Server) Log() *slog.Logger { return s.cfg.Logger }

// Record records data without a request key, and returns its receipt. On a chain with validators,
// that has their certificate. After an error, the chain may still get the record.
func (s *Server) Record(ctx context.Context, data string) (*chain.Receipt, error) {
	_, encoded, err := s.send(ctx, data)
	if err != nil {
		return nil, err
	}
	receipt := new(chain.Receipt)
	return receipt, canonical.Unmarshal(encoded.appendTo(nil), receipt)
}

// send records data without a request key, and returns what has become of it, and its receipt.
func (s *Server) send(ctx context.Context, data string) (client.Sent, proof, error) {
	hook := &sendhook.Hook{Deferred: &s.recorder.deferred}
	sent, err := s.cfg.Sender.Send(sendhook.With(ctx, hook), client.SendOptions{}, chain.Transaction{Data: data})
	if err != nil {
		return sent[0], nil, err
	}
	s.metrics.recorded.Inc()
	s.aggregator.pairs.Store(hook.Rules >= chain.PairRules)
	receipt, err := s.recorder.receipts.get(ctx, recorded{sent[0].Transaction.ID(), sent[0].Location, hook.Final})
	return sent[0], receipt, err
}

// Serve continues the open requests of the journal, and answers on a listener until ctx ends. It
// closes the listener. Call it only once.
func (s *Server) Serve(ctx context.Context, l net.Listener) error {
	ctx, cancel := context.WithCancel(ctx)
	defer s.recorder.start(ctx, s.metrics.recorded.Inc)()
	var background sync.WaitGroup
	defer background.Wait()
	defer cancel()
	for _, e := range s.extensions {
		background.Go(func() { e.Run(ctx) })
	}
	for kind := range itemKinds {
		background.Go(func() { s.aggregator.run(ctx, kind) })
	}
	server := httpguard.NewPatientServer(ctx, s, readSilence, s.Log())
	server.ErrorLog = slog.NewLogLogger(s.Log().Handler(), slog.LevelWarn)
	failed := make(chan error, 1)
	limited := httpguard.LimitConnections(server, coalescingListener{l}, s.Log())
	shareConnections(server)
	go func() { failed <- server.Serve(limited) }()
	var err error
	select {
	case err = <-failed:
		err = fmt.Errorf("serve on %s: %w", l.Addr(), err)
	case <-ctx.Done():
	}
	cancel()
	closing, closed := context.WithTimeout(context.WithoutCancel(ctx), closeTimeout)
	defer closed()
	if server.Shutdown(closing) != nil {
		_ = server.Close() // the remaining requests had their time
	}
	return err
}

// Close saves the mark of the outbox, and releases the journal.
func (s *Server) Close() error {
	s.recorder.deferred.Finish()
	return s.recorder.journal.close()
}
