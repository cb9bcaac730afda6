package main

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/api/client/job"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/chain/store"
	"github.com/lp2pnode/lp2pnode/cmd/internal/audit"
	"github.com/lp2pnode/lp2pnode/internal/records/signedfor"
)

// chooseNode adds the user's nodes to o. A node that the user has named is required, and its error becomes a finding.
// So is one for which the user has a token. Otherwise, the error matters only if nothing else proves the receipt.
func (v *verifier) chooseNode(ctx context.Context, o *job.VerifyOptions) (err error) {
	o.Client, err = v.client(ctx)
	o.PreferChain = true
	if o.Client != nil && o.Genesis != nil {
		o.Client.PreferChain(o.Genesis.Genesis().Hash)
	}
	hasOwnAnchor := o.Genesis != nil || o.Trust != nil || o.Policy != nil
	if !hasOwnAnchor {
		o.CheckChain = v.demandChain(o.Client)
	}
	o.IfNeeded = !v.hasAPISetting() && !v.hasToken()
	o.MayKeepOtherChain = o.Client != nil && !v.options.isFlag("api") // A variable or a file serves all commands.
	if !o.IfNeeded && err != nil {
		o.Unanswered.Node = errors.New(oneLine(err))
	}
	hasAnchor := hasOwnAnchor || len(o.Predecessors) > 0 // Without one, the choice among several nodes would be one of trust.
	if hasAnchor && !v.hasAPISetting() && v.options != nil {
		o.LocalNodes = v.localNodes(ctx, o.Client)
	}
	switch {
	case o.Client != nil || !o.Current:
	case err != nil:
		o.Unanswered.Standing = errors.New(oneLine(err))
	default:
		o.Unanswered.Standing = errors.New("the API is off: name a node with --api")
	}
	return err
}

// hasAPISetting reports whether --api, LP2P_API or the file of --config names a node or turns it off. A file that cannot be
// read may do so.
func (v *verifier) hasAPISetting() bool {
	values, err := v.settings.resolve()
	return err != nil || values["api"].source != fromDefault
}

// hasToken reports whether LP2P_TOKEN is set. The user then counts on a node, even if it needs no address.
func (v *verifier) hasToken() bool { return v.env.setting("token") != "" }

// demandChain returns a check that refuses a node of another chain than that of LP2P_GENESIS or the file of --config, and
// makes node, which may be nil, prefer that chain. Unlike --genesis, the setting is no trust anchor, because it serves all commands.
func (v *verifier) demandChain(node *client.Client) func(genesis chain.Hash) error {
	o, err := v.settings.options("genesis")
	if err != nil {
		return func(chain.Hash) error { return errors.New(oneLine(err)) }
	}
	if o.genesisFile == "" {
		return func(chain.Hash) error { return nil }
	}
	want := genesisHash(o.node.Params)
	if node != nil {
		node.PreferChain(want)
	}
	return func(genesis chain.Hash) error {
		if genesis == want {
			return nil
		}
		return fmt.Errorf("%w than %s, which %s names", signedfor.ErrOtherChain, o.genesisFile, o.values["genesis"].where)
	}
}

// localNodes returns the node that the command has located, which may be nil, followed by the running nodes of the user's other
// directories, unless the user has named a directory. It leaves out nodes that have timed out already. The clients print no warnings,
// and accept any recovery.
func (v *verifier) localNodes(ctx context.Context, located *client.Client) (nodes []*client.Client) {
	facts := &v.options.location.facts
	if located != nil && !slices.Contains(facts.timedOut, located.URL()) {
		nodes = append(nodes, v.options.quietClientAt(located.URL()))
	}
	for _, one := range facts.Chains() {
		if followed := v.options.location.Node; followed != nil && followed.Dir == one.Dir {
			continue
		}
		if holder, err := store.ReadHolder(vfs.Default, one.Dir); err != nil || slices.Contains(facts.timedOut, holder.API) {
			continue
		}
		search, cancel := context.WithTimeout(ctx, searchTimeout)
		n, err := facts.askNodeOf(search, v.options, one.Dir)
		cancel()
		if n != nil && err == nil {
			nodes = append(nodes, facts.clients[n.API])
		}
	}
	return nodes
}

// chooseNodeOfAudit goes on without a node only if the genesis file is there, and the user has named none.
func (v *verifier) chooseNodeOfAudit(ctx context.Context, o *job.VerifyOptions) error {
	err := v.chooseNode(ctx, o)
	if o.Genesis == nil {
		o.LocalNodes = nil
		return err
	}
	o.ChooseLocalNode(ctx)
	if o.Unanswered.Node != nil {
		return usagef("%w; for an offline audit, pass --api off", err)
	}
	return nil
}

// adviseOnSilence returns a sentence that begins with a space if an audit lacks the answer of a required node, and otherwise "".
func adviseOnSilence(v *audit.Verdict, o job.VerifyOptions) string {
	if o.IfNeeded || !slices.ContainsFunc(v.Findings, func(f audit.Finding) bool { return f.Code == record.CodeNodeSilent }) {
		return ""
	}
	return " Repeat the audit when the node answers and is up to date, or pass --api off for an offline audit, which cannot detect a stolen key."
}
