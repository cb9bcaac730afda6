package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/api/client/job"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/cmd/internal/serve"
	"github.com/lp2pnode/lp2pnode/internal/httpguard"
	"github.com/lp2pnode/lp2pnode/internal/safefile/datadir"
	"github.com/lp2pnode/lp2pnode/internal/tlsfile"
	"github.com/lp2pnode/lp2pnode/internal/token"
	"github.com/lp2pnode/lp2pnode/internal/waits"
)

// serveCommand is the command serve.
type serveCommand struct {
	*cli
	sender    *sender
	address   string        // --address
	tokenFile string        // --token-file
	certFile  string        // --tls-cert
	keyFile   string        // --tls-key
	hosts     []string      // --hosts
	rate      int           // --rate
	itemRate  int           // --item-rate
	maxMiB    int64         // --max-mib
	timeout   time.Duration // --timeout

	authority authorityFlags

	token string               // set by prepare
	cert  *tlsfile.Certificate // set by prepare; nil without TLS
}

// serveGCPercent is below Go's default, because the collector also lets garbage grow in proportion to
// the stacks, and thousands of waiting requests have large ones.
const serveGCPercent = 60

const aboutServe = `Run an HTTP gateway that signs and submits records on behalf of other applications. A program in any
language can send it a text or a file, and gets a receipt in return. The gateway signs with one of
your keys, and connects to a node as a client.

Each request to POST /v1/records needs the gateway's token and an Idempotency-Key header. For seven
days, requests with the same Idempotency-Key result in a single record, however often they are
retried and even after a crash.

For a stream of events, send the same requests to POST /v1/items. The gateway then aggregates them
into salted batches, and answers each request with the proof of its own item.

Protect the token as carefully as the signing key, because anyone who has it can create, supersede
and withdraw records in that key's name.

With --tsa-token-file, the gateway also acts as an RFC 3161 timestamp authority for tools that sign
code and PDFs. It signs each timestamp once the validators have finalized its record.`

func newServe(c *cli) *cobra.Command {
	s := &serveCommand{cli: c, sender: &sender{keys: keyring{cli: c}}}
	cmd := &cobra.Command{
		Use:     "serve",
		Short:   "Run an HTTP gateway that signs and submits records for other applications.",
		Long:    aboutServe,
		Example: "  lp2pnode serve --token-file serve.token\n  lp2pnode serve --key clerk --address 0.0.0.0:9474 --token-file serve.token --tls-cert fullchain.pem --tls-key privkey.pem",
	}
	flags := cmd.Flags()
	c.settings.addFlags(flags, "api")
	c.withSettings(withPurpose(cmd, toSign), func(ctx context.Context, _ []string) error { return s.run(ctx, cmd) }, "data-dir", "genesis", "log-level", "log-format")
	cmd.Flags().Lookup("api").Usage = usageOfAPI
	flags.Lookup("genesis").Usage = "Require the node to be on the chain that this genesis file defines."
	flags.StringVar(&s.sender.keyName, "key", "", "Sign with the key that has this `NAME` or address. Otherwise, your only key or the key named default is used.")
	flags.StringVar(&s.sender.fee, "fee", "", "Pay a fee of `AMOUNT` coins for each record. The default is the lowest fee that the node accepts.")
	flags.StringVar(&s.address, "address", "127.0.0.1:9474", "Listen on this `HOST:PORT`.")
	flags.StringVar(&s.tokenFile, "token-file", "", "Require clients to send the token in this `FILE`, which is created if it does not exist.")
	flags.StringVar(&s.certFile, "tls-cert", "", "Require TLS from other machines, using the PEM certificate chain in this `FILE`. The file is reloaded when it changes.")
	flags.StringVar(&s.keyFile, "tls-key", "", "Read the TLS private key from this `FILE`, if it is not in the certificate file.")
	flags.StringSliceVar(&s.hosts, "hosts", nil, "Accept requests for this host `NAME`, such as a proxy's. IP addresses and localhost are always accepted.")
	flags.IntVar(&s.rate, "rate", 100, "Accept at most `N` requests per second, not counting those at /v1/items. Use 0 for no limit.")
	flags.IntVar(&s.itemRate, "item-rate", 20_000, "Accept at most `N` requests per second at /v1/items. Use 0 for no limit. If you pass only --rate, its value is used here too.")
	flags.Int64Var(&s.maxMiB, "max-mib", 1024, "Accept files of up to `N` MiB for hashing.")
	flags.DurationVar(&s.timeout, "timeout", 30*time.Second, "Respond with status 503 if the receipt is not ready within this `TIME`.")
	s.authority.add(cmd)
	return s.sender.keys.withPassphrase(cmd)
}

func (s *serveCommand) run(ctx context.Context, cmd *cobra.Command) error {
	log := newLogger(ctx, s.err, s.options)
	log.human.release()
	if err := s.check(cmd); err != nil {
		return err
	}
	if os.Getenv("GOGC") == "" {
		defer debug.SetGCPercent(debug.SetGCPercent(serveGCPercent))
	}
	if flags := cmd.Flags(); flags.Changed("rate") && !flags.Changed("item-rate") {
		s.itemRate = s.rate
	}
	if err := s.prepare(ctx, log.Logger); err != nil {
		return err
	}
	if err := s.authority.prepare(cmd, s.token, log.Logger); err != nil {
		return err
	}
	listener, err := s.listen(ctx, log.Logger)
	if err != nil {
		return err
	}
	startup := httpguard.ServeStartup(ctx, listener, httpguard.StartupConfig{
		Activity: "asking the node, and unlocking the key", Quiet: httpguard.UsualStart, Logger: log.Logger,
		Limit: s.timeout, Refuse: serve.RefuseWhileStarting,
	})
	defer startup.Close()
	server, err := s.open(ctx, startup, log.Logger)
	if err != nil {
		return err
	}
	if err := s.mountAuthority(server); err != nil {
		return errors.Join(err, server.Close())
	}
	if s.cert != nil {
		server.MonitorCertificate(s.cert)
	}
	err = s.serve(ctx, server, startup.HandOver(ctx, server))
	startup.Close() // Its requests use the journal too.
	return errors.Join(err, server.Close())
}

// check returns what is wrong with the flags.
func (s *serveCommand) check(cmd *cobra.Command) error {
	_, _, errAddress := net.SplitHostPort(s.address)
	switch {
	case s.tokenFile == "":
		return usagef("--token-file is missing: name a file, such as serve.token, and the command makes a token")
	case errAddress != nil:
		return usagef("--address: want HOST:PORT like 127.0.0.1:9474, got %.120q", withoutPassword(s.address))
	case s.rate < 0:
		return usagef("--rate: want a number of requests, or 0 for no limit, got %d", s.rate)
	case s.itemRate < 0:
		return usagef("--item-rate: want a number of requests, or 0 for no limit, got %d", s.itemRate)
	case s.maxMiB < 1 || s.maxMiB > maxMiB:
		return usagef("--max-mib: want 1 to %d, got %d", maxMiB, s.maxMiB)
	case s.timeout < time.Second:
		return usagef("--timeout: want at least 1s, got %s", s.timeout)
	case s.certFile == "" && s.keyFile != "":
		return usagef("--tls-key needs the certificate: pass --tls-cert")
	}
	for _, name := range s.hosts {
		if err := checkHostName(name); err != nil {
			return usagef("--hosts: %w", err)
		}
	}
	return refuseEmpty(cmd, "tls-cert", "tls-key")
}

// prepare reads the certificate and the token, and checks that there is a key.
func (s *serveCommand) prepare(ctx context.Context, log *slog.Logger) (err error) {
	if _, err := s.sender.keys.choose(s.sender.keyName); err != nil { // Without a key, a named directory has no node either.
		return err
	}
	if s.sender.node, err = s.options.client(ctx); err != nil {
		return err
	}
	logWarnings(s.sender.node, log)
	if s.certFile != "" {
		if s.cert, err = tlsfile.Load(s.certFile, cmp.Or(s.keyFile, s.certFile), log); err != nil {
			return usagef("%w; check --tls-cert and --tls-key", err)
		}
		s.hosts = slices.Concat(s.hosts, s.cert.Names())
	}
	var created bool
	if s.token, created, err = token.LoadFile(s.tokenFile); err != nil {
		return usagef("--token-file: %w", err)
	} else if created {
		log.Info("made a token", "path", s.tokenFile)
	}
	return nil
}

// open waits for the node, unlocks the key and opens the journal.
func (s *serveCommand) open(ctx context.Context, startup *httpguard.Startup, log *slog.Logger) (*serve.Server, error) {
	dir := s.options.node.DataDir
	if _, err := job.OutboxDir(dir); err != nil {
		return nil, usagef("%w; serve needs a data directory that it can write to", err)
	}
	for waited := false; ; waited = true {
		err := s.prepareSender(ctx)
		if err == nil {
			break
		}
		if !client.MayPass(err) || ctx.Err() != nil {
			return nil, err
		}
		if !waited {
			hint := "start it, or name another one with --api"
			switch client.CodeOf(err) {
			case client.CodeRecovery:
				hint = "the gateway goes on once a node has adopted the recoveries that --recovery names"
			case client.CodePinMissing:
				hint = "the gateway goes on once the node has its pinned block"
			}
			if others := s.options.location.Skipped; len(others) > 0 {
				hint += "; for the node and the keys of another chain, " + howToChoose(others)
			}
			log.Warn("waiting for the node", "error", err, "hint", hint)
			startup.Report("waiting for the node")
		}
		if !waits.Sleep(ctx, 500*time.Millisecond) {
			return nil, ctx.Err()
		}
	}
	switch why := s.sender.node.CheckWriter(ctx, s.sender.key.Address()); {
	case hasEnded(why):
		log.Warn("the ledger has ended, so only repeated requests get a receipt", "error", why, "hint", "pass a node of the next ledger with --api")
	case brokenRule(why).Rule == chain.RuleWriter:
		log.Warn("the key may not write, so requests are refused", "error", why)
	}
	startup.Report("reading the journal")
	return serve.Open(ctx, serve.Config{
		Node: s.sender.node, Sender: s.sender.library, Dir: filepath.Join(s.sender.key.dataDir, "serve"), Disk: datadir.OSFiles(), Token: s.token, Hosts: s.hosts, Logger: log,
		Rate: s.rate, ItemRate: s.itemRate, MaxFileBytes: s.maxMiB * mib, Timeout: s.timeout, Report: startup.Report,
	})
}

// prepareSender unlocks the key and makes the Sender. If the key is in ssh-agent, a refusal makes all requests pause.
func (s *serveCommand) prepareSender(ctx context.Context) (err error) {
	var t chain.Transaction
	s.sender.isService = true
	if err := s.sender.prepare(ctx, &t); err != nil || !s.sender.key.inAgent {
		return err
	}
	cfg := client.SenderConfig{Dir: s.sender.outboxDir(), Rules: s.sender.rules, KeepStranded: true}
	if s.sender.fee != "" {
		cfg.Fee = &t.Fee
	}
	s.sender.library, err = client.NewSenderWithSigner(s.sender.node, serve.Pace(s.sender.key.signer), cfg)
	return err
}

// listen opens the gateway's address, with TLS if there is a certificate.
func (s *serveCommand) listen(ctx context.Context, log *slog.Logger) (net.Listener, error) {
	listener, err := new(net.ListenConfig).Listen(ctx, "tcp", s.address)
	if err != nil {
		return nil, cannotListen(s.address, err, "--address HOST:PORT")
	}
	if s.cert != nil {
		return s.cert.Listen(listener), nil
	}
	if !listener.Addr().(*net.TCPAddr).IP.IsLoopback() {
		log.Warn("other machines send the token unencrypted", "hint", "pass --tls-cert, or use a proxy with TLS")
	}
	return listener, nil
}

// serve answers requests until ctx ends.
func (s *serveCommand) serve(ctx context.Context, server *serve.Server, listener net.Listener) error {
	scheme := "http"
	if s.cert != nil {
		scheme = "https"
	}
	if len(server.Rules().Params.Validators) == 0 {
		server.Log().Warn(fmt.Sprintf("the chain has no validators, so a receipt comes after %d blocks and has no certificate", client.SettledConfirmations))
	}
	s.out.printf("Programs can record at %s://%s/v1/records with the token in %s.\nThe key %s signs.\n",
		scheme, reachable(listener.Addr().String()), s.tokenFile, s.sender.key.Address())
	s.printAuthority(scheme + "://" + reachable(listener.Addr().String()))
	if err := s.out.flush(); err != nil {
		return err
	}
	return server.Serve(ctx, listener)
}
