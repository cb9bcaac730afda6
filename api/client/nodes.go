package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client/internal/failover"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/apilist"
)

const (
	// probeTimeout is how long a node of a list may take for its status.
	probeTimeout = 3 * time.Second
	// rollCallTime is how long a node may ask the validators whether it is behind.
	rollCallTime = 3 * time.Second
)

// nodeList is the part of a Client that has several addresses. Each node has a plain Client, so its
// token, its password and what its proxy has said stay with it.
type nodeList struct {
	clients  []*Client
	selector *failover.Selector
	prepare  func() error // gives the clients their settings, once
}

// newList returns the client of several nodes.
func newList(addresses []string) *Client {
	l := &nodeList{}
	c := &Client{HTTP: &http.Client{CheckRedirect: noRedirect}, list: l, recoveries: new(sync.Map)}
	for _, address := range addresses {
		node := newSingle(address)
		l.clients = append(l.clients, node)
		c.err = cmp.Or(c.err, node.err)
	}
	l.prepare = sync.OnceValue(c.prepareList)
	l.selector = failover.New(failover.Config{
		Nodes:    len(l.clients),
		Probe:    func(ctx context.Context, node int) (failover.Report, error) { return l.clients[node].probe(ctx) },
		Identify: func(ctx context.Context, node int) (chain.Hash, error) { return l.clients[node].identify(ctx) },
		Unusable: c.warnOfUnusable,
		IsFault:  isFault,
		Changed:  func(s failover.State) { c.warn(Diagnosis{Code: CodeNodeChanged, Detail: l.describe(s).Detail}) },
	})
	return c
}

// prepareList passes on the settings that the user may change until the first call.
func (c *Client) prepareList() error {
	nodes := c.list.clients
	tokens := make([]string, len(nodes))
	if c.Token != "" {
		tokens = apilist.Tokens(c.Token)
	}
	if c.err != nil {
		return c.err
	}
	if len(tokens) != len(nodes) {
		return lasting(CodeTokenInvalid, "want a token for each of the %d nodes, in their order and separated by commas, got %d (an entry may be empty)", len(nodes), len(tokens))
	}
	for i, node := range nodes {
		node.HTTP = c.HTTP
		node.Token = tokens[i]
		node.onWarning.Store(new(c.warnUnlessCutOff))
		if node.Token == "" {
			node.localDir = c.localDir
		}
	}
	return nil
}

// warnOfUnusable reports a mistake in the list before the node is needed. A node that is away may come back.
func (c *Client) warnOfUnusable(node int, why error) {
	if !MayPass(why) {
		c.warn(Diagnosis{Code: CodeNodeUnusable, Detail: fmt.Sprintf("cannot use the node at %s: %v", c.list.clients[node].base, why)})
	}
}

// warnUnlessCutOff passes on a warning of one node. That a node is cut off counts only if it is in use.
func (c *Client) warnUnlessCutOff(d Diagnosis) {
	if d.Code != CodeCutOff {
		c.warn(d)
	}
}

// inUse returns the client of the node that gets the next call.
func (c *Client) inUse() *Client {
	if c.list == nil {
		return c
	}
	return c.list.clients[c.list.selector.State().Node]
}

// nodeCall uses the plain client of one node. It returns the height of a settled block of which its caller learns, or 0.
type nodeCall func(ctx context.Context, node *Client) (settled uint64, err error)

// read runs a call that changes nothing at the node in use, and again at the next one if that node is left.
func (c *Client) read(ctx context.Context, call nodeCall) error {
	return c.route(ctx, (*failover.Selector).Read, call)
}

// write runs a call at the node in use, once.
func (c *Client) write(ctx context.Context, call nodeCall) error {
	return c.route(ctx, (*failover.Selector).Submit, call)
}

func (c *Client) route(ctx context.Context, run func(*failover.Selector, context.Context, failover.Call) error, call nodeCall) error {
	if c.list == nil {
		_, err := call(ctx, c)
		return err
	}
	if err := c.list.prepare(); err != nil {
		return err
	}
	used := c.inUse()
	err := run(c.list.selector, ctx, func(ctx context.Context, node int) (uint64, error) {
		used = c.list.clients[node]
		return call(ctx, used)
	})
	c.setCutOff(c.inUse().CutOff())
	if errors.Is(err, failover.ErrLeft) {
		return &UnreachableError{URL: used.base, Err: err}
	}
	return err
}

// fetchFromList is fetchOnce at the node in use.
func (c *Client) fetchFromList(ctx context.Context, method, path string, body any) (raw []byte, pause time.Duration, err error) {
	if strings.HasPrefix(path, adminPath) {
		return nil, 0, errOneNode
	}
	send := c.write
	if method == http.MethodGet || path == verifyPath || path == explainPath {
		send = c.read
	}
	err = send(ctx, func(ctx context.Context, node *Client) (settled uint64, err error) {
		raw, pause, err = node.fetchOnce(ctx, method, path, body)
		if err == nil && path == statusPath {
			settled = settledHeightIn(raw)
		}
		return settled, err
	})
	if err != nil {
		return nil, pause, err
	}
	return raw, pause, nil
}

var errOneNode = errors.New("this call acts on one particular node, but the client has several: make a client for that node")

// isFault reports whether the error of a call is a reason to leave its node. A limit on requests
// is none, because it passes and each node may have one. The probe finds a revoked token.
func isFault(err error) bool {
	if away := awayOf(err); away != nil {
		return away.status != http.StatusTooManyRequests
	}
	return errors.As(err, new(*UnreachableError)) || CodeOf(err) == CodeBadProof || hasStatus(err, http.StatusInternalServerError)
}

// quickStatus is Status within probeTimeout.
func (c *Client) quickStatus(ctx context.Context) (*Status, error) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	return c.Status(ctx)
}

func (c *Client) identify(ctx context.Context) (chain.Hash, error) {
	status, err := c.quickStatus(ctx)
	if err != nil {
		return chain.Hash{}, err
	}
	return status.Genesis, nil
}

// probe asks a node whether it is up to date. A node that is silently cut off learns that only by asking
// the validators, which takes longer than a node may need for its status.
func (c *Client) probe(ctx context.Context) (report failover.Report, err error) {
	status, err := c.quickStatus(ctx)
	if err != nil {
		return report, err
	}
	slow, cancel := context.WithTimeout(ctx, rollCallTime+probeTimeout)
	defer cancel()
	why, err := c.behind(slow)
	if err != nil {
		return report, err
	}
	report = failover.Report{Genesis: status.Genesis, Settled: status.settledHeight()}
	if why != "" {
		report.Behind = passing(CodeBehind, "it may lack the latest records, because %s", why)
	}
	return report, nil
}

// Failover says which node a Client uses.
type Failover struct {
	Nodes   int       // how many it has
	InUse   int       // the position of that node in the list, from 0
	Changes uint64    // how often it has changed nodes
	Last    Diagnosis // the last change, with the code of its reason; zero if there was none
}

// Failover returns which of its nodes the client uses, and why it has left the one before.
func (c *Client) Failover() Failover {
	if c.list == nil {
		return Failover{Nodes: 1}
	}
	s := c.list.selector.State()
	return Failover{Nodes: len(c.list.clients), InUse: s.Node, Changes: s.Changes, Last: c.list.describe(s)}
}

// describe returns the last change.
func (l *nodeList) describe(s failover.State) Diagnosis {
	if s.Why == nil {
		return Diagnosis{}
	}
	code := cmp.Or(CodeOf(s.Why), CodeNotANode)
	if errors.Is(s.Why, failover.ErrSlow) {
		code = CodeTimeout
	}
	detail := fmt.Sprintf("changed from the node at %s to the one at %s: %v", l.clients[s.Left].base, l.clients[s.Node].base, s.Why)
	return Diagnosis{Code: code, Detail: detail}
}
