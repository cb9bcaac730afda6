package main

import (
	"cmp"
	"fmt"
	"log/slog"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/lp2pnode/lp2pnode/cmd/internal/serve"
	"github.com/lp2pnode/lp2pnode/cmd/internal/tsa"
	"github.com/lp2pnode/lp2pnode/internal/token"
)

// authorityFlags are the flags of serve for RFC 3161.
type authorityFlags struct {
	tokenFile string // --tsa-token-file
	certFile  string // --tsa-cert
	keyFile   string // --tsa-key

	token    string        // set by prepare; "" if the authority is off
	identity *tsa.Identity // set by prepare if the user has a certificate
}

func (a *authorityFlags) add(cmd *cobra.Command) {
	cmd.Flags().StringVar(&a.tokenFile, "tsa-token-file", "", "Serve an RFC 3161 timestamp authority at /tsa, protected by the token in this `FILE`, which is created if it does not exist.")
	cmd.Flags().StringVar(&a.certFile, "tsa-cert", "", "Read the timestamp authority's PEM certificate chain from this `FILE`. By default, the gateway creates a certificate.")
	cmd.Flags().StringVar(&a.keyFile, "tsa-key", "", "Read the timestamp authority's private key from this `FILE`, if it is not in the certificate file.")
}

// prepare checks the flags, and reads their files. recordToken is that of --token-file.
func (a *authorityFlags) prepare(cmd *cobra.Command, recordToken string, log *slog.Logger) (err error) {
	switch err := refuseEmpty(cmd, "tsa-token-file", "tsa-cert", "tsa-key"); {
	case err != nil || a.tokenFile+a.certFile+a.keyFile == "":
		return err
	case a.tokenFile == "":
		return usagef("--tsa-token-file is missing: name a file, such as tsa.token, and the command makes a token")
	case a.certFile == "" && a.keyFile != "":
		return usagef("--tsa-key needs the certificate: pass --tsa-cert")
	}
	if a.certFile != "" {
		if a.identity, err = tsa.Load(a.certFile, cmp.Or(a.keyFile, a.certFile)); err != nil {
			return usagef("%w; check --tsa-cert and --tsa-key", err)
		}
	}
	var created bool
	switch a.token, created, err = token.LoadFile(a.tokenFile); {
	case err != nil:
		return usagef("--tsa-token-file: %w", err)
	case a.token == recordToken:
		return usagef("--tsa-token-file has the token of --token-file, and a token in a URL must not record: name another file")
	case created:
		log.Info("made a token", "path", a.tokenFile)
	}
	return nil
}

// mountAuthority adds the routes for time-stamps, if the user has asked for them.
func (s *serveCommand) mountAuthority(server *serve.Server) error {
	a, params := &s.authority, server.Rules().Params
	if a.token == "" {
		return nil
	}
	if len(params.Validators) == 0 {
		return usagef("chain %s has no validators, so it cannot make a time-stamp final: leave out --tsa-token-file", params.ChainID)
	}
	if a.identity == nil {
		path := filepath.Join(s.sender.key.dataDir, "serve", "tsa.pem")
		created, err := tsa.Create(path, "Time-stamps of "+cmp.Or(s.sender.name, params.ChainID))
		if err != nil {
			return fmt.Errorf("make the certificate for time-stamps: %w", err)
		} else if created {
			server.Log().Info("made a certificate for time-stamps; keep a copy of its file", "path", path)
		}
		if a.identity, err = tsa.Load(path, path); err != nil {
			return fmt.Errorf("%w; restore the file, or remove it to get a new certificate", err)
		}
	}
	tsa.Mount(server, a.identity, a.token)
	return nil
}

// printAuthority says where signing tools get time-stamps. The token stays out of the output.
func (s *serveCommand) printAuthority(url string) {
	if s.authority.token != "" {
		s.out.printf("Signing tools get time-stamps at %s/tsa?token=TOKEN with the token in %s.\n", url, s.authority.tokenFile)
		s.out.printf("To get time-stamps that people can verify without a node, use /tsa/receipt in place of /tsa.\n")
	}
}
