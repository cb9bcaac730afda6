package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"os/exec"
	"runtime"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"github.com/lp2pnode/lp2pnode/api"
	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/api/lab"
	"github.com/lp2pnode/lp2pnode/internal/httpguard"
)

func newLab(c *cli) *cobra.Command {
	cfg := lab.Config{Nodes: 6, Interval: 3 * time.Second}
	cmd := &cobra.Command{
		Use:   "lab",
		Short: "Run several nodes in one process to experiment with partitions and attacks.",
		Long: `Run a network of real nodes in one process, and show it in a browser. Buttons let you partition and
reconnect the network, add a miner, slow down a link, stop a node, attempt a double spend, send a
forged block, and attack the chain with a majority of the hash power. Each experiment tells you what
to look for, and then explains what happened.

The network is simulated, and the chain is kept in memory. With --validators, the nodes finalize
blocks, so the majority's attack fails.`,
		Example: "  lp2pnode lab\n  lp2pnode lab --nodes 8 --validators",
	}
	cmd.Flags().IntVar(&cfg.Nodes, "nodes", cfg.Nodes, fmt.Sprintf("Run this `NUMBER` of nodes, from 2 to %d.", lab.MaxNodes))
	cmd.Flags().BoolVar(&cfg.Validators, "validators", false, "Run the nodes as validators, which finalize blocks.")
	cmd.Flags().DurationVar(&cfg.Interval, "interval", cfg.Interval, "Aim for this average `TIME` between blocks.")
	c.withSettings(cmd, func(ctx context.Context, _ []string) error { return runLab(ctx, c, cfg, nil) }, "api")
	return group(cmd, c.withResults(c.withSettings(&cobra.Command{
		Use:   "run SCENARIO",
		Short: "Run a scenario file, and print what happened.",
		Long: `Run a scenario on a new network, print what happened, and exit. The scenario is a TOML file:

    nodes = 6
    validators = false
    interval = "1s"
    seed = 7

    [[step]]
    wait = "5s"
    do = "split"

    [[step]]
    wait = "10s"
    do = "join"

The same seed gives the miners the same random numbers, but timing can still change the blocks.
The actions are split, join, add, slow, spend, forge, cheat and stop.
For slow and stop, choose the node with node = "NAME".
With --json, each event is printed as a JSON object on its own line.`,
		Example: "  lp2pnode lab run scenario.toml",
	}, func(ctx context.Context, args []string) error {
		raw, err := readInput(args[0], c.in, 1<<20)
		if err != nil {
			return asUsage(err)
		}
		cfg, steps, err := lab.ParseScenario(raw, cfg)
		if err != nil {
			return usagef("%s: %w", args[0], err)
		}
		return runLab(ctx, c, cfg, steps)
	}, "api")))
}

// runLab runs a lab until ctx ends, or until the steps are done if there are any.
func runLab(ctx context.Context, c *cli, cfg lab.Config, steps []lab.Step) (err error) {
	listener, err := listenAPI(c.options.api)
	if err != nil {
		return err
	}
	if listener == nil && steps == nil {
		return usagef("a lab needs its web UI: pass an address with --api")
	}
	var startup *httpguard.Startup
	if listener != nil {
		startup = httpguard.ServeStartup(ctx, listener, httpguard.StartupConfig{
			Activity: "starting the nodes of the lab", Quiet: httpguard.UsualStart, Logger: slog.New(slog.DiscardHandler),
		})
		defer startup.Close()
	}
	l, err := lab.New(cfg)
	if err != nil {
		return asUsage(err)
	}
	defer func() { err = errors.Join(err, l.Close()) }()
	if err := l.Open(); err != nil {
		return err
	}
	g, ctx := errgroup.WithContext(ctx)
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if listener != nil {
		first := l.First()
		server := api.New(first, api.Config{Token: first.APIToken(), Extend: func(mux *http.ServeMux) { l.Register(ctx, mux) }})
		g.Go(func() error {
			defer startup.Close() // before the lab closes, because its requests use the nodes too
			return server.Serve(ctx, startup.HandOver(ctx, server))
		})
		page := "http://" + reachable(listener.Addr().String()) + "/#/lab"
		if c.out.isTerminal() && steps == nil {
			_ = browse(c.env, page) // if it fails, the next line says what to do
		}
		c.out.printf("%d nodes run. To see and change their network, open this page in a browser: %s\n", cfg.Nodes, page)
	}
	if steps != nil {
		g.Go(func() error {
			defer cancel()
			return l.Play(ctx, steps, func(e lab.Event) {
				c.emit(e)
				c.out.printf("%s: %s\n", e.Action, e.Text)
			})
		})
	}
	return g.Wait()
}

func newOpen(c *cli) *cobra.Command {
	return c.withOneNode(managesNode(&cobra.Command{
		Use:     "open",
		Short:   "Open the web UI of a running node in your browser.",
		Example: "  lp2pnode open",
	}), func(ctx context.Context, node *client.Client, _ []string) error {
		status, err := authorize(ctx, node)
		if err != nil {
			return err
		}
		link, secret := node.Redacted(), false // the browser asks for a password, and other users see arguments
		if status.Reading == client.ReadingToken {
			link, err = signInLink(ctx, node)
			if secret = problemOf(err).Status == http.StatusForbidden; secret { // the user has a reading token
				link = node.Redacted() + "/#token=" + node.Token
			} else if err != nil {
				return err
			}
		}
		page := map[string]string{"url": link}
		if secret || browse(c.env, link) != nil {
			return c.showf(page, "Open this page in a browser: %s\n", link)
		}
		return c.showf(page, "opened %s\n", node.Redacted())
	})
}

// browse opens a URL in the user's browser.
func browse(env environment, url string) error {
	program := []string{"xdg-open", url}
	switch {
	case runtime.GOOS == "darwin":
		program[0] = "open"
	case runtime.GOOS == "windows":
		program = []string{"rundll32", "url.dll,FileProtocolHandler", url}
	case env.get("DISPLAY") == "" && env.get("WAYLAND_DISPLAY") == "":
		return errors.New("there is no graphical session")
	}
	return exec.Command(program[0], program[1:]...).Start() // it may run until the browser closes
}
