package main

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/input"
)

// bothSpellings lets --organization mean --organisation.
func bothSpellings(_ *pflag.FlagSet, name string) pflag.NormalizedName {
	return pflag.NormalizedName(strings.Replace(name, "organization", "organisation", 1))
}

// addOrganisations adds entries of the form NAME=ADDRESS to params. Writers need no units, so blocks
// have no reward unless the user sets one.
func addOrganisations(params *chain.Params, entries []string, flags *pflag.FlagSet) error {
	switch {
	case !flags.Changed("organisation"):
		return nil
	case len(entries) == 0:
		return fmt.Errorf("want NAME=ADDRESS, got %q", "")
	case len(params.Validators) == 0:
		return errors.New("validators admit the organisations, so pass --validator too")
	}
	params.Organisations = map[string]chain.Address{}
	for _, entry := range entries {
		text, key, ok := strings.Cut(entry, "=")
		if !ok {
			return fmt.Errorf("want NAME=ADDRESS, got %.120q", entry)
		}
		name, err := input.Organisation(text)
		if err != nil {
			return err
		}
		if _, twice := params.Organisations[name]; twice {
			return fmt.Errorf("the name %s is given twice", name)
		}
		if params.Organisations[name], err = input.Address(key); err != nil {
			return fmt.Errorf("%s: %w; lp2pnode key list shows the address of its administration key", name, err)
		}
	}
	if !flags.Changed("reward") {
		params.Reward = 0
	}
	return nil
}

// warnOfSharedKeys names the organisations whose administration key is the key of a validator.
func warnOfSharedKeys(out io.Writer, params chain.Params) {
	for _, name := range slices.Sorted(maps.Keys(params.Organisations)) {
		if _, shared := params.Validators[params.Organisations[name]]; shared {
			fmt.Fprintf(out, "warning: the administration key of %s is a validator's node key, so anybody with access to that machine can act for %[1]s; make a separate one with lp2pnode key new admin\n", name)
		}
	}
}

// printGenesisOrganisations names the organisations of a genesis file, if it has any.
func printGenesisOrganisations(out *printer, params chain.Params) {
	if params.Organisations != nil {
		out.printf("Only these organisations write: %s\n", strings.Join(slices.Sorted(maps.Keys(params.Organisations)), ", "))
	}
}
