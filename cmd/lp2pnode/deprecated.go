package main

//lint:file-ignore SA1019 This file is about the deprecated names.

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/lp2pnode/lp2pnode/api/client"
)

// addDeprecated adds the flags and commands of release d2e1cd1. The help does not show them, and
// they print no warning, because scripts read the output.
func addDeprecated(c *cli, root *cobra.Command) {
	find := func(path string) *cobra.Command {
		cmd, _, _ := root.Find(strings.Fields(path))
		return cmd
	}
	lift := newBanRemove(c)
	lift.Use, lift.Short, lift.Hidden = "lift PEER", "Deprecated: use ban remove.", true
	lift.Example = strings.Replace(lift.Example, "remove", "lift", 1)
	find("ban").AddCommand(lift)
	addFileFlag(find("record"))
	for _, path := range []string{
		"backup", "ban add", "ban lift", "ban list", "ban remove", "chain explain", "chain export", "chain verify", "record", "send",
	} {
		addTokenFlag(c, find(path))
	}
}

// deprecatedFlag adds a hidden flag.
func deprecatedFlag(cmd *cobra.Command, name, replacement string) *string {
	text := cmd.Flags().String(name, "", "Deprecated: use "+replacement+".")
	cmd.Flags().Lookup(name).Hidden = true
	return text
}

// addFileFlag makes --file FILE mean the argument FILE.
func addFileFlag(cmd *cobra.Command) {
	file, run := deprecatedFlag(cmd, "file", "the argument `FILE`"), cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		switch {
		case *file == "":
			return run(cmd, args)
		case len(args) > 0:
			return usagef("want either FILE or --file FILE; see %s --help", cmd.CommandPath())
		}
		return run(cmd, []string{*file})
	}
}

// addTokenFlag makes --token override the variable with the token.
func addTokenFlag(c *cli, cmd *cobra.Command) {
	token := deprecatedFlag(cmd, "token", tokenVariable+" for the `TOKEN`")
	cmd.PreRun = func(*cobra.Command, []string) {
		if *token != "" {
			c.settings.env = append(slices.Clone(c.settings.env), tokenVariable+"="+*token)
		}
	}
}

// replaceDeprecatedValues translates an empty api, which only release d2e1cd1 documents.
func replaceDeprecatedValues(values map[string]value) {
	if api := values["api"]; api.text == "" {
		values["api"] = value{"off", api.source, api.where}
	}
}

func withDeprecatedUnbanned(u client.Unbanned) client.Unbanned {
	u.Lifted = u.Unbanned
	return u
}

// deprecatedVerdict has the fields of verify --json in release d2e1cd1. As there, only a valid
// receipt has them.
type deprecatedVerdict struct {
	Proved  []deprecatedStep `json:"proved,omitempty"`
	Trusted []deprecatedStep `json:"trusted,omitempty"`
	File    string           `json:"file,omitempty"`
}

// deprecatedStep is one thing that verify has proved or trusted.
type deprecatedStep struct {
	Step  string `json:"step"`
	Found string `json:"found"`
}

// setDeprecated fills the deprecated fields of a valid verdict. file is the compared file, or "".
func (v *verdict) setDeprecated(file string) {
	r := v.receipt
	v.Proved = []deprecatedStep{
		{"form", fmt.Sprintf("its canonical form has %d bytes", len(r.Canonical()))},
		{"hashes", fmt.Sprintf("blocks %d and %d have the right hashes", v.Height, v.Tip.Height)},
		{"work", fmt.Sprintf("both blocks are sealed, and their work is %s", v.Work)},
		{"history", fmt.Sprintf("block %d is in the history of block %d", v.Height, v.Tip.Height)},
		{"transaction", fmt.Sprintf("it is number %d of %d in block %d", r.TxIndex+1, r.TxCount, v.Height)},
	}
	if v.File = file; file != "" {
		v.Proved = append(v.Proved, deprecatedStep{"file", file + " has the recorded size and SHA-256"})
	}
	v.Trusted = []deprecatedStep{
		{"tip", v.Basis},
		{"rules", "the nodes of the chain have checked the signature and the balance"},
	}
}
