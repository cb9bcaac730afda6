package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/api/client/job"
	"github.com/lp2pnode/lp2pnode/cmd/lp2pnode/internal/devchain"
	"github.com/lp2pnode/lp2pnode/internal/envproxy"
	"github.com/lp2pnode/lp2pnode/internal/group/recovery"
	"github.com/lp2pnode/lp2pnode/internal/nodeerr"
	"github.com/lp2pnode/lp2pnode/node"
)

// A hint says which flag or command helps against an error of a library, and which exit status the
// error has.
type hint struct {
	matches func(error) bool   // by code or type, never by text
	advice  func(error) string // nil if the error says enough
	exit    int
}

// hints is the table of all hints. If several match an error, the first has priority.
var hints = []hint{
	{hasType[*client.FeeError], adviseFee, exitFailure},
	{hasType[x509.UnknownAuthorityError], advise("if the node has a private certificate authority, name its file in SSL_CERT_FILE, or add it to those of the system"), exitFailure},
	{hasType[x509.SystemRootsError], advise("check that the system's CA bundle, or the one in SSL_CERT_FILE, is a readable file"), exitFailure},
	{hasType[x509.HostnameError], advise("use a host name that the certificate contains"), exitFailure},
	{hasType[*tls.CertificateVerificationError], advise("check this machine's clock, and ask the server's operator for a valid certificate"), exitFailure},

	{hasJobCode(job.CodeOptions, job.CodeUnreadable, job.CodeEmpty, job.CodeReceiptFile, job.CodeIgnored), nil, exitUsage},
	{hasJobCode(job.CodeEmptyVersion), advise("if it is meant to be empty, pass --allow-empty"), exitUsage},
	{hasJobCode(job.CodeCannotEmbed), advise("leave out --embed"), exitUsage},
	{hasJobCode(job.CodeTooLarge), advise("leave out --embed"), exitFailure},
	{hasJobCode(job.CodeHidden), advise("to publish it, pass --hidden"), exitFailure},
	{hasJobCode(job.CodeNotIssuer), advise("pass --key"), exitFailure},
	{hasJobCode(job.CodeLogContinues), advise("lp2pnode verify prints that id"), exitFailure},

	{isSilentProxy, nil, exitFailure}, // the error has the advice
	{hasType[serviceError], adviseService, exitFailure},
	{hasType[namedDirectoryError], adviseDirectory, exitFailure},
	{hasType[noNodeError], adviseChains, exitFailure},
	{hasClientCode(client.CodeNoNode), advise("start one with `lp2pnode`, or name another with --api"), exitFailure},
	{hasClientCode(client.CodeUnreachable), advise("name the address of its API with --api, usually " + defaultAPI), exitFailure},
	{hasClientCode(client.CodeTimeout), advise("run lp2pnode doctor on its machine"), exitFailure},
	{hasClientCode(client.CodeUnauthorized), advise("pass them as --api https://USER:PASSWORD@HOST"), exitFailure},
	{hasClientCode(client.CodeTokenNeeded), advise("set it in " + tokenVariable + ", or on the node's machine run the command as its user, with its --data-dir"), exitFailure},
	{hasClientCode(client.CodeTokenInvalid), advise("set it in " + tokenVariable), exitFailure},
	{hasClientCode(client.CodeBadProof), advise("tell that node's operator, and name another node with --api"), exitFailure},
	{hasClientCode(client.CodeRecovery), advise("a command takes the hashes from --recovery or LP2P_RECOVERY when it starts"), exitFailure},
	{hasClientCode(client.CodeOutbox), advise("the outbox is below --data-dir"), exitFailure},
	{hasClientCode(client.CodeUnderpaid), advise("run record --resume all with the same --key, --api and --data-dir"), exitFailure},
	{hasClientCode(client.CodePaymentRefused), advise("if lp2pnode account shows that it was not paid, run the command again"), exitFailure},

	{hasType[*nodeerr.OwnerError], adviseOwner, exitFailure},
	{wraps(nodeerr.ErrNoChain), advise("mount its disk, or name another with --data-dir"), exitFailure},
	{wraps(nodeerr.ErrNoMemberList), advise("if it is a member, pass another member's address with --bootstrap; if not, ask the owner of the network for an invitation; only the first node of a new ledger starts with --members-only alone"), exitFailure},
	{wraps(nodeerr.ErrLostMemberList), advise("to fetch it instead, pass a member's address with --bootstrap"), exitFailure},
	{wraps(nodeerr.ErrTrustFile), advise("you can also pass that hash with --trust"), exitFailure},
	{wraps(nodeerr.ErrPinFile), advise("you can also start the node with --trust and that hash, or with --trust none"), exitFailure},
	{wraps(nodeerr.ErrNoPin), advise("leave out --trust none, or pass the hash of a final block"), exitFailure},
	{wraps(node.ErrNotCaughtUp), advise("if it runs with --trust, first check that hash, because a node never catches up with a mistyped one"), exitFailure},
	{wraps(nodeerr.ErrMinerAddress), advise("remove --miner-address"), exitFailure},
	{wraps(nodeerr.ErrNoValidators), advise("see lp2pnode chain rollback --help"), exitFailure},
	{wraps(recovery.ErrNotEnded), advise("if the quorum is lost, start the node and leave out --reopen"), exitFailure},
	{wraps(nodeerr.ErrFinalBlock), advise("if the block is from the future, see lp2pnode validator recover --help"), exitFailure},
}

func hasType[E error](err error) bool {
	_, found := errors.AsType[E](err)
	return found
}

// isSilentProxy reports whether a request has got no answer from the proxy that a variable names.
func isSilentProxy(err error) bool {
	return hasType[*envproxy.Error](err) && hasType[*client.UnreachableError](err)
}

func wraps(target error) func(error) bool {
	return func(err error) bool { return errors.Is(err, target) }
}

func hasJobCode(codes ...job.Code) func(error) bool {
	return func(err error) bool { return slices.Contains(codes, jobCode(err)) }
}

func hasClientCode(code client.Code) func(error) bool {
	return func(err error) bool { return client.CodeOf(err) == code }
}

func advise(text string) func(error) string {
	return func(error) string { return text }
}

func adviseFee(err error) string {
	high, _ := errors.AsType[*client.FeeError](err)
	return fmt.Sprintf("to pay it, pass --fee %d", high.Fee)
}

func adviseOwner(err error) string {
	e, _ := errors.AsType[*nodeerr.OwnerError](err)
	return "first run chown -R --reference=" + shellQuote(e.Dir) + " " + shellQuote(e.Backup)
}

func adviseChains(err error) string {
	stopped, _ := errors.AsType[noNodeError](err)
	return fmt.Sprintf("start one with `lp2pnode` (add %s, or first make that chain the default with %s), or name another with --api",
		dataDirChoices(stopped.others), useCommand)
}

// namedDirectoryError means that no node answers, and that the user has named the data directory of a chain.
type namedDirectoryError struct {
	error
	dir string
}

func (e namedDirectoryError) Unwrap() error { return e.error }

// withNamedDirectory adds the directory that the user has named to the error that no node answers, because a plain start
// would run another node. A directory that has only keys has no node to start. It returns any other error as it is.
func (s *settings) withNamedDirectory(err error) error {
	if client.CodeOf(err) != client.CodeNoNode || !s.location.facts.NamesDir {
		return err
	}
	o, errOfSettings := s.options(locatingSettings...)
	if errOfSettings != nil || !hasChain(o.node.DataDir) {
		return err
	}
	return namedDirectoryError{err, o.node.DataDir}
}

func adviseDirectory(err error) string {
	e, _ := errors.AsType[namedDirectoryError](err)
	flags := "--data-dir " + shellQuote(e.dir)
	if devchain.IsIn(e.dir) {
		flags = "--dev " + flags
	}
	return fmt.Sprintf("start one with `lp2pnode %s`, or name another with --api", flags)
}

// exitStatusOf returns the exit status of a command that has failed with an error.
func exitStatusOf(err error) int {
	if hasType[usageError](err) {
		return exitUsage
	}
	for _, h := range hints {
		if h.matches(err) {
			return h.exit
		}
	}
	return exitFailure
}

// withHint returns an error in one line, with the first advice that the table has for it. Commands
// return their errors as they are, and report calls this function. A command calls it only for an
// error that it prints before it goes on.
func withHint(err error) string {
	for _, h := range hints {
		if h.advice != nil && h.matches(err) {
			return oneLine(err) + "; " + h.advice(err)
		}
	}
	return oneLine(err)
}

// keepTrying returns the context of a command that waits: its reads go on while a proxy says that
// the node is away.
func (c *cli) keepTrying(ctx context.Context) context.Context {
	return c.keepTryingFor(ctx, keepTryingLimit)
}

const keepTryingLimit = 365 * 24 * time.Hour

func (c *cli) keepTryingFor(ctx context.Context, limit time.Duration) context.Context {
	var once sync.Once
	return client.KeepTrying(ctx, limit, func(err error) {
		c.hasNotedDelay.Store(true)
		once.Do(func() { c.progress("").note(delayText(err)) })
	})
}

// delayText says why a command waits for its node after an error that may pass.
func delayText(err error) string {
	if client.CodeOf(err) == client.CodePinMissing {
		return "waiting: " + problemOf(err).Detail
	}
	return awayText(err.Error())
}

func awayText(why string) string { return "waiting for the node to come back: " + why }

// withoutPassword returns an address with a placeholder for the user and password in it.
func withoutPassword(address string) string {
	user, host, hasUser := strings.CutLast(address, "@")
	if !hasUser {
		return address
	}
	scheme := ""
	if before, _, found := strings.Cut(user, "://"); found {
		scheme = before + "://"
	}
	return scheme + "USER:PASSWORD@" + host
}
