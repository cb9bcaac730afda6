package main

import (
	"context"
	"fmt"

	"github.com/lp2pnode/lp2pnode/api/client"
)

// warnOfMissingCertificates makes a command that copies or verifies a whole chain say so if that lacks certificates.
func (c *cli) warnOfMissingCertificates(run chainAction) chainAction {
	return func(ctx context.Context, api *client.Client, info chainInfo, args []string) error {
		lacks := lacksCertificates(ctx, api, info) // A running node may get them too late for the copy.
		err := run(ctx, api, info, args)
		if err == nil && lacks {
			fmt.Fprintf(c.err, "warning: %s lacks some certificates, so receipts from it and from its copies may get later dates: keep any node or copy that has them (lp2pnode help backup-reference)\n", info)
		}
		return err
	}
}

// lacksCertificates returns false if it cannot tell. The command itself reports a damaged store or a silent node.
func lacksCertificates(ctx context.Context, api *client.Client, info chainInfo) bool {
	if info.directory != nil {
		lacks, _ := info.directory.LacksCertificates(ctx)
		return lacks
	}
	status, err := api.Status(ctx)
	return err == nil && status.LacksCertificates
}
