package main

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/defaults"
)

// genesisLists are the flags of genesis new that can be repeated.
type genesisLists struct{ allocations, validators, organisations []string }

// keepGenesis says that a genesis file stays, if it is valid, and which flags ask for something else.
func keepGenesis(c *cli, path string, asked chain.Params, lists genesisLists, isPublic bool, flags *pflag.FlagSet) error {
	kept, err := readGenesis(path, c.in)
	if err != nil {
		return err
	}
	c.emit(genesisResult(kept))
	c.out.printf("kept %s: chain %s\n", path, kept.ChainID)
	printGenesisOrganisations(c.out, kept)
	if kept.Organisations != nil {
		printReaders(c.out, kept)
	}
	differs := differingFlags(kept, asked, lists, flags)
	differs["public"] = isPublic == defaults.Closed(kept)
	flags.Visit(func(f *pflag.Flag) {
		if differs[f.Name] {
			fmt.Fprintf(c.err, "warning: --%s differs from %s and has no effect: it applies only to a new chain\n", f.Name, path)
		}
	})
	return nil
}

// differingFlags says for each flag whether a kept file has another value. An entry that cannot be read differs too.
// It creates no data directory for a validator.
func differingFlags(kept, asked chain.Params, lists genesisLists, flags *pflag.FlagSet) map[string]bool {
	entries := slices.Clone(lists.validators)
	for i, entry := range entries {
		if dir, _, _ := strings.Cut(entry, "="); strings.ContainsAny(dir, `/\`) {
			entries[i] = string(nodeAddressIn(dir)) + entry[len(dir):]
		}
	}
	validators, errValidators := parseValidators(entries)
	allocations := map[chain.Address]uint64{}
	errAllocations := allocate(allocations, lists.allocations)
	if defaults.Closed(kept) {
		allocations[defaults.ClosedMark] = kept.Allocations[defaults.ClosedMark]
	}
	writers := chain.Params{Validators: kept.Validators}
	errWriters := addOrganisations(&writers, lists.organisations, flags)
	return map[string]bool{
		"chain-id":        asked.ChainID != kept.ChainID,
		"validator":       errValidators != nil || !maps.Equal(validators, kept.Validators),
		"organisation":    errWriters != nil || !maps.Equal(writers.Organisations, kept.Organisations),
		"consensus":       asked.Consensus != kept.Consensus,
		"epoch":           asked.EpochBlocks != kept.EpochBlocks,
		"min-bond":        asked.MinBond != kept.MinBond,
		"unbonding":       asked.UnbondingBlocks != kept.UnbondingBlocks,
		"interval":        asked.BlockIntervalMS != kept.BlockIntervalMS,
		"difficulty":      asked.InitialDifficulty != kept.InitialDifficulty,
		"window":          asked.RetargetWindow != kept.RetargetWindow,
		"reward":          asked.Reward != kept.Reward,
		"halving":         asked.HalvingInterval != kept.HalvingInterval,
		"max-block-bytes": asked.MaxBlockBytes != kept.MaxBlockBytes,
		"max-data-bytes":  asked.MaxDataBytes != kept.MaxDataBytes,
		"allocate":        errAllocations != nil || !maps.Equal(allocations, kept.Allocations),
	}
}
