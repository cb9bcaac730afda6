package doctor

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/url"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/internal/certlife"
	"github.com/lp2pnode/lp2pnode/internal/defaults"
	"github.com/lp2pnode/lp2pnode/internal/problems"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/internal/condition"
)

// checkAccess warns of a closed group whose API lets everybody read.
func (c *checker) checkAccess(context.Context) []Result {
	reading := c.cfg.Reading
	if c.status != nil {
		reading = c.status.Reading
	} else if c.running || c.cfg.API == "" {
		return nil
	}
	switch {
	case reading == client.ReadingToken:
		return []Result{ok("reading from the API needs a token")}
	case reading != "" && c.cfg.Reading == client.ReadingToken && !c.closedGroup():
		return []Result{note("the settings require a token for reading, but the running node does not: %s", restartFix)}
	case reading == "" || !c.closedGroup():
		return nil
	case reading == client.ReadingPublic:
		return []Result{problem(problems.PublicAPIFix, problems.PublicAPIDetail).as(condition.PublicAPI)}
	}
	return []Result{ok("warning: the network admits only members, but all users of this machine, and all clients of a proxy on it, " +
		"can read the whole ledger; --api-auth token prevents that")}
}

// closedGroup reports whether the node admits only members.
func (c *checker) closedGroup() bool {
	return c.status != nil && c.status.MembersOnly || AdmitsOnlyMembers(c.cfg.Node) // A running node's directory may be elsewhere.
}

// AdmitsOnlyMembers reports whether a node that starts with these settings admits only members.
func AdmitsOnlyMembers(cfg node.Config) bool {
	fs := cmp.Or(cfg.FS, vfs.Default)
	for _, file := range []string{"members.json", "group.json"} {
		if _, err := fs.Stat(fs.PathJoin(cfg.DataDir, file)); err == nil && cfg.DataDir != "" {
			return true
		}
	}
	return cfg.MembersOnly || defaults.Closed(cfg.Params)
}

// checkCertificate checks the certificate of the API, if the settings name one.
func (c *checker) checkCertificate(ctx context.Context) []Result {
	if c.cfg.Certificate == nil {
		return nil
	}
	expires, err := c.cfg.Certificate()
	ending, isEnding := errors.AsType[certlife.Problem](err)
	switch {
	case isEnding:
		result := problem(ending.Fix(), "%s", err)
		result.Code = ending.Code
		return []Result{result}
	case err != nil:
		return []Result{problem("", "%s", err)}
	case !expires.IsZero() && c.status != nil && c.isLocal && speaksOnlyHTTP(ctx, c.api.URL()):
		return []Result{problem(restartFix, "the settings name a certificate, but the running node does not use TLS")}
	case !expires.IsZero():
		return []Result{ok("the certificate is valid until %s", expires.Format(time.DateOnly))}
	}
	return nil
}

const restartFix = "restart the node, and check that it reads the same settings: a file in --config or LP2P_CONFIG replaces that of the data directory"

// speaksOnlyHTTP reports whether an API answers the first message of TLS with something else.
func speaksOnlyHTTP(ctx context.Context, api string) bool {
	address, err := url.Parse(api)
	if err != nil {
		return false
	}
	dialer := tls.Dialer{NetDialer: &net.Dialer{Timeout: 10 * time.Second}}
	conn, err := dialer.DialContext(ctx, "tcp", address.Host)
	if err == nil {
		_ = conn.Close() // Nothing was sent.
	}
	return errors.As(err, new(tls.RecordHeaderError))
}
