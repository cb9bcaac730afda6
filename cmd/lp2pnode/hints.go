package main

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client"
)

// hints say which flag or command helps against an error of package client.
var hints = map[client.Code]string{
	client.CodeNoNode:         "start one with `lp2pnode`, or name another with --api",
	client.CodeUnreachable:    "name the address of its API with --api, usually " + defaultAPI,
	client.CodeUnauthorized:   "pass them as --api https://USER:PASSWORD@HOST",
	client.CodeTokenNeeded:    "set it in " + tokenVariable + ", or on the node's machine run the command as its user, with its --data-dir",
	client.CodeTokenInvalid:   "set it in " + tokenVariable,
	client.CodeOutbox:         "the outbox is below --data-dir",
	client.CodeUnderpaid:      "run record --resume all with the same --key, --api and --data-dir",
	client.CodePaymentRefused: "if lp2pnode account shows that it was not paid, run the command again",
}

// withHint returns an error in one line, with what the user can do about it.
func withHint(err error) string {
	if high, ok := errors.AsType[*client.FeeError](err); ok {
		return fmt.Sprintf("%s: to pay it, pass --fee %d", oneLine(err), high.Fee)
	}
	if errors.As(err, new(x509.UnknownAuthorityError)) {
		return oneLine(err) + "; if the node has a private certificate authority, name its file in SSL_CERT_FILE (Linux), or add it to those of the system"
	}
	if hint := hints[client.CodeOf(err)]; hint != "" {
		return oneLine(err) + "; " + hint
	}
	return oneLine(err)
}

// keepTrying returns the context of a command that waits: its reads go on while a proxy says that
// the node is away.
func (c *cli) keepTrying(ctx context.Context) context.Context {
	return c.keepTryingFor(ctx, 365*24*time.Hour)
}

func (c *cli) keepTryingFor(ctx context.Context, limit time.Duration) context.Context {
	var once sync.Once
	return client.KeepTrying(ctx, limit, func(err error) {
		once.Do(func() { c.progress("").note(awayText(err.Error())) })
	})
}

func awayText(why string) string { return "waiting for the node to come back: " + why }

// withoutPassword returns an address with a placeholder for the user and password in it.
func withoutPassword(address string) string {
	at := strings.LastIndexByte(address, '@')
	if at < 0 {
		return address
	}
	scheme := ""
	if before, _, found := strings.Cut(address[:at], "://"); found {
		scheme = before + "://"
	}
	return scheme + "USER:PASSWORD" + address[at:]
}
