package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/mod/sumdb/note"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/cmd/internal/publisher"
	"github.com/lp2pnode/lp2pnode/internal/httpguard"
	"github.com/lp2pnode/lp2pnode/internal/records/checkpoint"
)

const witnessTimeout = 10 * time.Second

// publishCommand is the command checkpoint publish.
type publishCommand struct {
	*cli
	origin   string        // --origin
	policy   string        // --policy
	keyFile  string        // --log-key
	metrics  string        // --metrics
	interval time.Duration // --interval
	once     bool          // --once
}

const aboutPublish = `Follow a node, and publish its finalized blocks in DIR as a transparency log with signed
checkpoints. Any static web server can serve DIR, which contains only block hashes and reveals no
records or names.

The command asks the witnesses listed in --policy to cosign each checkpoint. Because a witness
cosigns only one history, the validators cannot replace that history even if they all collude. The
command retries a witness that is unreachable, and prints ALARM if one reports a different history.

The origin is the permanent name of the transparency log, and should be the URL of DIR without
https://. The first run creates the log's key, and every run prints what a witness needs to enrol
the log.

With --once, the exit status is 1 after an alarm or a failure, and 2 if retrying cannot help.`

func newPublish(c *cli) *cobra.Command {
	p := &publishCommand{cli: c}
	cmd := &cobra.Command{
		Use:     "publish DIR",
		Short:   "Publish the finalized chain as a transparency log that witnesses cosign.",
		Long:    aboutPublish,
		Example: "  lp2pnode checkpoint publish /var/www/union --origin north.example.org/union --once\n  lp2pnode checkpoint publish /var/www/union --origin north.example.org/union --policy union.policy",
	}
	cmd.Flags().StringVar(&p.origin, "origin", "", "Give the transparency log this `NAME`, such as north.example.org/union.")
	cmd.Flags().StringVar(&p.policy, "policy", "", "Ask the witnesses in this policy `FILE` to cosign.")
	cmd.Flags().StringVar(&p.keyFile, "log-key", "", "Keep the private key of the transparency log in this `FILE`. By default, it is under log-keys in the data directory.")
	cmd.Flags().StringVar(&p.metrics, "metrics", "", "Serve /metrics for Prometheus, /livez and /readyz at this `HOST:PORT`.")
	cmd.Flags().DurationVar(&p.interval, "interval", time.Minute, "Wait this `TIME` between checkpoints while the chain is growing.")
	cmd.Flags().BoolVar(&p.once, "once", false, "Publish one checkpoint and exit.")
	return c.withNode(cmd, func(ctx context.Context, node *client.Client, args []string) error {
		err := p.run(ctx, cmd, node, args[0])
		if errors.As(err, new(publisher.StopError)) {
			return asUsage(err)
		}
		return err
	})
}

func (p *publishCommand) config(cmd *cobra.Command, node *client.Client, dir string) (cfg publisher.Config, err error) {
	cfg = publisher.Config{Node: node, Dir: dir, Origin: p.origin, KeyFile: p.keyFile, WitnessTimeout: witnessTimeout, Now: time.Now}
	if err := refuseEmpty(cmd, "policy", "log-key", "metrics"); err != nil {
		return cfg, err
	}
	switch {
	case dir == "":
		return cfg, usagef("DIR is empty: name the directory that your web server serves")
	case p.origin == "":
		return cfg, usagef("--origin is missing: pass the URL of the directory without https://, such as north.example.org/union")
	case p.interval < time.Second:
		return cfg, usagef("--interval: want at least 1s, got %s", p.interval)
	case p.once && p.metrics != "":
		return cfg, usagef("want either --once or --metrics: with --once, the exit status shows an alarm")
	case p.keyFile == "" && p.options.node.DataDir == "":
		return cfg, usagef("there is no home directory for the key of the log: pass --log-key")
	case p.keyFile == "":
		cfg.KeyFile = publisher.DefaultKeyFile(p.options.node.DataDir, p.origin)
	}
	if !p.once { // so that a silent witness does not delay the next checkpoint
		cfg.WitnessTimeout = min(witnessTimeout, p.interval)
	}
	if p.policy != "" {
		_, cfg.Policy, err = readPolicy(p.policy, checkpoint.ParsePolicy)
	}
	return cfg, err
}

func (p *publishCommand) run(ctx context.Context, cmd *cobra.Command, node *client.Client, dir string) error {
	cfg, err := p.config(cmd, node, dir)
	if err != nil {
		return err
	}
	metrics := publisher.NewMetrics()
	if p.metrics != "" && p.metrics != "off" {
		stop, err := p.serveMetrics(ctx, metrics)
		if err != nil {
			return err
		}
		defer stop()
	}
	_, err = publisher.CheckChain(ctx, node)
	hasUnnamedRecovery := client.CodeOf(err) == client.CodeRecovery && !client.MayPass(err)
	if err != nil && (p.once || hasUnnamedRecovery || errors.As(err, new(publisher.StopError))) {
		return err // before there is a key or a directory
	}
	log, err := publisher.Open(ctx, cfg)
	if err != nil {
		return err
	}
	defer log.Close()
	if err := p.introduce(cfg, log.Key()); err != nil {
		return err
	}
	if !p.once {
		return p.follow(ctx, log, metrics)
	}
	report, err := log.Round(ctx)
	if report == nil || ctx.Err() != nil {
		return errors.Join(err, ctx.Err())
	}
	err = errors.Join(err, p.showRound(report))
	if err == nil && slices.ContainsFunc(report.Witnesses, func(w publisher.WitnessReport) bool { return w.Conflict }) {
		return problems{} // showRound has printed the alarm
	}
	return err
}

// introduce prints what witnesses and verifiers need.
func (p *publishCommand) introduce(cfg publisher.Config, key string) error {
	ours, _ := note.NewVerifier(key)
	isOurs := func(log note.Verifier) bool { return log.Name() == ours.Name() && log.KeyHash() == ours.KeyHash() }
	if cfg.Policy != nil && !slices.ContainsFunc(cfg.Policy.Logs, isOurs) {
		fmt.Fprintf(p.err, "lp2pnode: %s does not name this log; before you give it to verifiers, add the line: log %s\n", p.policy, key)
	}
	if p.json {
		return nil
	}
	p.out.printf("A witness needs the origin and the key to enrol this log:\n\n    origin  %s\n    key     %s\n\n", cfg.Origin, key)
	p.out.printf("Verifiers need this line in their policy:\n\n    log %s\n\nThe secret key is in %s. Back it up.\n\n", key, cfg.KeyFile)
	return p.out.flush()
}

// serveMetrics answers at the address of --metrics until stop is called.
func (p *publishCommand) serveMetrics(ctx context.Context, metrics *publisher.Metrics) (stop func() error, _ error) {
	listener, err := new(net.ListenConfig).Listen(ctx, "tcp", p.metrics)
	if err != nil {
		return nil, fmt.Errorf("--metrics: %w", err)
	}
	quiet := slog.New(slog.DiscardHandler)
	server := httpguard.NewServer(ctx, metrics.Handler(), quiet)
	limited := httpguard.LimitConnections(server, listener, quiet)
	go func() { _ = server.Serve(limited) }() // until Close
	fmt.Fprintf(p.err, "metrics at http://%s/metrics\n", listener.Addr())
	return server.Close, nil
}

// follow publishes until ctx ends. It prints a round if that differs from the one before.
func (p *publishCommand) follow(ctx context.Context, log *publisher.Publisher, metrics *publisher.Metrics) error {
	var shown *publisher.Report
	hasFailed := false
	for tick := time.Tick(p.interval); ; {
		report, err := log.Round(ctx)
		switch {
		case ctx.Err() != nil:
			return nil
		case errors.As(err, new(publisher.StopError)):
			return err
		case err != nil:
			fmt.Fprintf(p.err, "lp2pnode: %s; trying again in %s\n", printable(withHint(p.settings.withNamedDirectory(err))), p.interval)
		case hasFailed:
			fmt.Fprintln(p.err, "lp2pnode: publishing works again")
		}
		hasFailed = err != nil
		metrics.Observe(report, err, time.Now())
		if report != nil && (err == nil || report.Size > 0) && !reflect.DeepEqual(report, shown) {
			shown = report
			if err := p.showRound(report); err != nil { // a full disk for the output must not stop the log
				fmt.Fprintf(p.err, "lp2pnode: published %s, but cannot print the report: %s\n", count(report.Size, "block"), printable(oneLine(err)))
			}
		}
		select {
		case <-ctx.Done():
			return nil
		case <-tick:
		}
	}
}

func (p *publishCommand) showRound(r *publisher.Report) error {
	var cosigned []string
	for _, w := range r.Witnesses {
		switch {
		case w.Conflict:
			fmt.Fprintf(p.err, "lp2pnode: ALARM: witness %s: %s; somebody else has the key of the log, or the chain was replaced (see lp2pnode help witnesses)\n", printable(w.Name), printable(w.Problem))
		case w.Cosigned:
			cosigned = append(cosigned, w.Name)
		default:
			fmt.Fprintf(p.err, "lp2pnode: witness %s has not cosigned, and will be asked again: %s\n", printable(w.Name), printable(w.Problem))
		}
	}
	if !r.Ahead.IsZero() {
		fmt.Fprintf(p.err, "lp2pnode: block %d has the time %s, which is ahead of this clock, so it waits\n", r.Size, r.Ahead.Format(time.RFC3339))
	}
	text := fmt.Sprintf("published %s", count(int(r.Size), "block"))
	if cosigned != nil {
		text += ", cosigned by " + printable(strings.Join(cosigned, ", "))
	}
	switch {
	case r.Size == 0:
		text = "there is no checkpoint yet: it needs a final block above the genesis"
	case !r.Quorum:
		text += "; the policy needs more cosignatures"
	}
	return p.showf(r, "%s\n", text)
}
