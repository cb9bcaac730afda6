package main

import (
	"context"
	"fmt"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/group/applicant"
	"github.com/lp2pnode/lp2pnode/internal/group/invite"
	"github.com/lp2pnode/lp2pnode/node"
)

// apply joins a ledger that exists, makes the keys of a new organisation, and prints the line for
// approve. It sends nothing, since a key writes only after the vote. You can repeat it.
func (p *participant) apply(ctx context.Context, token invite.Token) error {
	o := p.options
	p.settings.applicantName = p.organisation
	if err := join(ctx, p.cli, token, p.mayApply); err != nil {
		return err
	}
	if err := applicant.SaveName(vfs.Default, o.node.DataDir, p.organisation); err != nil {
		return directoryError(err)
	}
	o.reportActivity("preparing the keys of the organisation")
	params, _ := chainIn(o.node.DataDir)
	line, err := p.prepareApplication(ctx, params)
	if err != nil {
		return err
	}
	p.emit(fields{"step": "application", "line": line.String()})
	p.out.printf("Send this line to the operator of each validator, who runs it:\n\n    lp2pnode approve %s --validator\n\n", line)
	p.out.printf("Without --validator, %s only writes. Keep this node running meanwhile. After the vote, record with:\n\n    lp2pnode record FILE --receipt FILE.json%s\n\n", p.organisation, p.nodeFlags())
	p.out.printf("The key %s decides who writes for %s. Keep a copy of it, on a machine that few people use.\n\n", adminKey, p.organisation)
	return p.out.flush()
}

// mayApply checks that a chain can admit an organisation of this name.
func (p *participant) mayApply(params chain.Params) error {
	switch _, taken := params.Organisations[p.organisation]; {
	case params.Organisations == nil:
		return usagef("chain %s has no organisations, so every key may write: leave out --organisation", params.ChainID)
	case taken:
		return usagef("%s is a founder of %s: for a new organisation, choose another name; for a further node of %[1]s, leave out --organisation", p.organisation, params.ChainID)
	}
	return nil
}

// prepareApplication makes both keys, and leaves the order for the first writer to the node.
func (p *participant) prepareApplication(ctx context.Context, params chain.Params) (line applicant.Line, err error) {
	rules, err := chain.NewRules(params)
	if err != nil {
		return line, err
	}
	address, err := p.keys.administrator(ctx)
	if err != nil {
		return line, fmt.Errorf("%w; then repeat the command, which needs no new invitation", err)
	}
	admin, err := p.keys.unlockAdministrator(ctx, address)
	if err != nil {
		return line, err
	}
	if err := p.keys.saveFirstWriter(ctx, rules, p.organisation, address); err != nil {
		return line, err
	}
	if line.WriterRequest, err = client.SignWriterRequest(rules, p.organisation, admin.signer); err != nil {
		return line, err
	}
	line.Node, err = node.Address(p.options.node)
	return line, directoryError(err)
}
