package main

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"net/url"
	"time"

	"github.com/lp2pnode/lp2pnode/api"
	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/internal/certlife"
	"github.com/lp2pnode/lp2pnode/internal/httpguard"
	"github.com/lp2pnode/lp2pnode/internal/tlsfile"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/doctor"
)

// accessOptions are the settings that protect the API.
type accessOptions struct {
	auth              api.Auth
	origins           []string
	certFile, keyFile string
}

func (a *accessOptions) setAuth(s string) {
	if a.auth = api.Auth(s); s == "auto" {
		a.auth = api.AuthAuto
	}
}

func checkOrigin(s string) error {
	if _, err := httpguard.ParseOrigin(s); err != nil {
		return fmt.Errorf("%w, got %.120q", err, withoutPassword(s))
	}
	return nil
}

// pathField is a setting that names a file.
func pathField(to *string) field {
	return text(func(s string) error {
		*to = s
		return nil
	})
}

// certificate reads the certificate of the API. It returns nil if there is none.
func (a *accessOptions) certificate(log *slog.Logger) (*tlsfile.Certificate, error) {
	switch {
	case a.certFile == "" && a.keyFile == "":
		return nil, nil
	case a.certFile == "":
		return nil, asUsage(errors.New("--tls-key needs the certificate: pass --tls-cert"))
	}
	cert, err := tlsfile.Load(a.certFile, cmp.Or(a.keyFile, a.certFile), log)
	if err != nil {
		return nil, usagef("%w; check --tls-cert and --tls-key", err)
	}
	return cert, nil
}

// checkCertificate returns why the node could not serve TLS, or why clients refuse it now or soon.
func (a *accessOptions) checkCertificate() (expires time.Time, _ error) {
	cert, err := a.certificate(slog.New(slog.DiscardHandler))
	if cert == nil {
		return expires, err
	}
	p := cert.Problem()
	if p.Code == certlife.CodeNotYetValid {
		return cert.Expires(), fmt.Errorf("%s: %w", a.certFile, p)
	}
	if p.Code != "" {
		return cert.Expires(), fmt.Errorf("the certificate in %s needs to be renewed: %w", a.certFile, p)
	}
	return cert.Expires(), nil
}

// reading says who may read from a node with these settings, as client.Status.Reading does.
func (o *options) reading() string {
	switch auth := o.access.auth; {
	case auth == api.AuthToken || auth == api.AuthAuto && doctor.AdmitsOnlyMembers(o.node):
		return client.ReadingToken
	case o.publicAPI() || len(o.apiHosts) > 0:
		return client.ReadingPublic
	}
	return client.ReadingLocal
}

// doctorConfig returns what doctor checks.
func (o *options) doctorConfig() doctor.Config {
	return doctor.Config{
		Node: o.node, API: reachable(o.api), Ports: o.tryPorts, AdoptsChain: o.adoptsChain(),
		Token: o.env.tokenFor(reachable(o.api)), Reading: o.reading(), Certificate: o.access.checkCertificate,
		NeedsOwnNode: o.namesOnlyDirectory() && !isOfWriter(o.node.DataDir),
	}
}

// printAccess prints the end of the banner: who may use the API, and where the page is.
func (o *options) printAccess(out *printer, n *node.Node) {
	if o.api == "" && o.node.APIURL == "" {
		return
	}
	if o.access.certFile != "" {
		out.printf("\nOther machines reach the API only with https://.\n")
	}
	if o.env.inContainer() && !o.publicAPI() {
		out.printf("\nThe web UI and the API listen only inside this container, unless it uses the host's network. "+
			"To reach them from the host, pass docker run these options before the image's name:\n\n    -p 127.0.0.1:9471:9471 -e %s=0.0.0.0:9471\n", variable("api"))
	}
	if o.reading() == client.ReadingToken && o.ephemeral {
		const noFile = "\nReading from the API needs a token, and there is no data directory for it. "
		if o.printsToken(out) {
			out.printf(noFile+"To see the chain in a browser, type:\n\n    %s=%s lp2pnode open --api %s\n", tokenVariable, n.APIToken(), o.node.APIURL)
		} else {
			out.printf(noFile + "The node prints the token only with --log-format human and an API on loopback.\n")
		}
		return
	}
	if o.reading() == client.ReadingToken {
		out.printf("\nReading from the API at %s needs a token. Commands on this machine take it from the data directory. For others, type: lp2pnode token add NAME%s\n", o.node.APIURL, o.ownNodeFlag())
		out.printf("\nTo see the chain in a browser, type: lp2pnode open%s\n", o.ownNodeFlag())
		return
	}
	if o.publicAPI() {
		needs := "the token in api.token of the data directory"
		if o.ephemeral {
			needs = "a node with a data directory"
		}
		out.printf("\nOther machines can read the web UI and the API, and submit signed transactions. Everything else needs %s.\n", needs)
	}
	if port := o.containerPort(); port != "" {
		out.printf("\nTo see the chain, open the address to which port %s of this container is published, if any. docker-compose port SERVICE %[1]s prints it.\n", port)
		return
	}
	if o.node.APIURL == "" {
		return
	}
	if o.ephemeral && o.api == ephemeralAPI {
		out.printf("\nOther commands reach this node if you add --api %s\n", o.node.APIURL)
	}
	if o.printsToken(out) {
		out.printf("\nTo control this node, as with miner pause, put its token before the command:\n\n    %s=%s\n", tokenVariable, n.APIToken())
	}
	when := ""
	if o.env.inContainer() {
		when = "then "
	}
	out.printf("\nTo see the chain, %sopen this page in a browser: %s\n", when, o.node.APIURL)
}

// printsToken reports whether the banner has the token of an ephemeral node, which has no file for it. Logs for programs are
// often collected where others read them, and the token of an API on loopback is of no use on another machine.
func (o *options) printsToken(out *printer) bool {
	isHuman := o.logFormat == "human" || o.logFormat == "auto" && out.isTerminal()
	return o.ephemeral && isHuman && !o.publicAPI()
}

// inContainer relies on a variable that our images, Podman and systemd set.
func (e environment) inContainer() bool { return e.get("container") != "" }

// containerPort returns the port of an API that is meant to be reached from outside a container, or "".
// The node cannot know its address there.
func (o *options) containerPort() string {
	api, err := url.Parse(o.node.APIURL)
	if err != nil || !o.env.inContainer() || !o.publicAPI() {
		return ""
	}
	return api.Port()
}

// ownNodeFlag returns the flag with which another command finds the node that runs with o.
func (o *options) ownNodeFlag() string {
	switch {
	case o.given("data-dir"):
		return " --data-dir " + shellQuote(o.node.DataDir)
	case o.given("api"):
		return " --api " + shellQuote(o.node.APIURL)
	}
	return ""
}
