package main

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/spf13/cobra"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain/store"
	"github.com/lp2pnode/lp2pnode/cmd/internal/locate"
	"github.com/lp2pnode/lp2pnode/internal/input"
	"github.com/lp2pnode/lp2pnode/node/doctor"
)

func newDoctor(c *cli) *cobra.Command {
	cmd := c.withJSON(&cobra.Command{
		Use:   "doctor",
		Short: "Diagnose why a node does not start, find peers or get blocks.",
		Long: `Diagnose problems that keep a node from working, and suggest how to fix them. Pass the same flags
that you start the node with, or only --api for a running node. The command changes nothing.

The exit status is 0 if all is well, 1 if there is a problem, and 2 for a usage error.`,
		Example: "  lp2pnode doctor --bootstrap /dns4/ledger.example.org/tcp/9470",
		RunE:    func(cmd *cobra.Command, _ []string) error { return c.runDoctor(cmd.Context()) },
	})
	c.settings.addFlags(cmd.Flags())
	cmd.Flags().Lookup("api").Usage = "Examine the node that serves its API at this address or URL, or would do so."
	return withPurpose(onlyReads(cmd), toDiagnose)
}

func (c *cli) runDoctor(ctx context.Context) error {
	cfg, err := c.prepareDoctor(ctx)
	if err != nil {
		return err
	}
	results, problems := []doctor.Result{}, 0
	report := func(r doctor.Result) {
		results = append(results, r)
		if !r.OK {
			problems++
		}
		if r.Check == "mining" && cfg.Node.Params.HasSchedule() {
			r.Check = "blocks"
		}
		if !c.json {
			printCheck(c.out, r)
		}
	}
	cfg.ByCause = !c.json
	if err := doctor.Run(ctx, cfg, report); err != nil {
		return err
	}
	for _, note := range slices.Concat(c.options.checkCopies(), c.settings.checkDirectorySettings(c.options), c.settings.checkVariables()) {
		report(note)
	}
	if c.json {
		err = printJSON(c.out, results)
	}
	if err == nil && problems > 0 {
		err = fmt.Errorf("doctor: %s", count(problems, "problem"))
	}
	return err
}

// prepareDoctor reads the settings into c.options, and returns what doctor checks.
func (c *cli) prepareDoctor(ctx context.Context) (doctor.Config, error) {
	s := c.settings
	named, err := s.namedNode(ctx)
	if err != nil {
		return doctor.Config{}, err
	}
	if named != nil {
		s.location = location{} // The directory that it has chosen, with its settings file, belongs to another node.
		if c.options, err = s.optionsExceptAPI(); err != nil {
			return doctor.Config{}, err
		}
		if c.options.isFlag("data-dir") {
			return doctor.Config{}, usagef("%s names %s, but no node of %s runs there: leave out either that setting or --data-dir",
				c.options.values["api"].at("api"), named.Redacted(), c.options.node.DataDir)
		}
		c.options.node.DataDir = ""
		return doctor.Config{Node: c.options.node, Named: named, Certificate: c.options.access.checkCertificate}, nil
	}

	url := s.apiURL()
	if url == "" {
		c.options, err = s.options()
	} else {
		c.options, err = s.chainOptions()
	}
	if err != nil {
		return doctor.Config{}, err
	}
	cfg := c.options.doctorConfig()
	cfg.HasDefaultAPI = !c.options.given("api")
	if url != "" {
		cfg.API = url
		cfg.Token = s.env.tokenFor(url)
	}
	return cfg, s.location.useDirectory(c.err)
}

// apiURL returns the value of --api if it is one URL, and otherwise "".
func (s *settings) apiURL() string {
	values, _ := s.resolve() // The options report the error.
	if address := input.Trim(values["api"].text); isOnlyForClients(address) && !isList(address) && s.location.facts.NamesAPI {
		return address
	}
	return ""
}

// namedNodeTimeout limits the question of who answers at --api. Package doctor reports a node that is slower.
const namedNodeTimeout = 5 * time.Second

// namedNode returns a client of the node that --api names, or nil if doctor is about the data directory's node.
//
// A URL always names a running node. HOST:PORT may also be where a stopped node would listen, so it names the node that
// answers there only if no other flag describes another node. If the named node uses the directory, doctor checks both.
func (s *settings) namedNode(ctx context.Context) (*client.Client, error) {
	l := &s.location
	if !l.facts.NamesAPI || l.Origin == locate.FromNode {
		return nil, nil
	}
	o, err := s.options(locatingSettings...)
	if err != nil {
		return nil, nil // The caller reports it, together with the other wrong settings.
	}
	address := input.Trim(o.values["api"].text)
	isURL := s.apiURL() != ""
	if isURL {
		if err := checkNodeList(address); err != nil {
			return nil, usagef("%s: %w", o.values["api"].at("api"), err)
		}
	} else {
		describesNode := l.facts.NamesDir || l.facts.Ephemeral
		isAddress := o.setAPI(address) == nil && o.api != ""
		if describesNode || !isAddress || l.facts.Answer == locate.Silence {
			return nil, nil
		}
	}

	ctx, cancel := context.WithTimeout(ctx, namedNodeTimeout)
	defer cancel()
	api := o.quietClientAt(reachable(address))
	status, err := api.Status(ctx)
	holder, _ := store.ReadHolder(vfs.Default, o.node.DataDir) // A directory that no node uses has none.
	if err != nil {
		wantsToken := problemOf(err).Status == http.StatusUnauthorized
		if holder.API != api.URL() && (isURL || wantsToken) {
			return api, nil
		}
		return nil, nil
	}
	hasOtherChain := !l.facts.Admits(localChain{Genesis: status.Genesis})
	switch {
	case hasOtherChain && isURL:
		return nil, usagef("the node at %s has chain %s, but %s is another one: leave out the genesis file", api.Redacted(), printable(status.ChainID), o.genesisFile)
	case hasOtherChain, holder.Started.Equal(status.Started):
		return nil, nil
	}
	return api, nil
}
