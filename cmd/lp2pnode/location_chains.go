package main

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/store"
	"github.com/lp2pnode/lp2pnode/cmd/internal/locate"
	"github.com/lp2pnode/lp2pnode/internal/ending"
	"github.com/lp2pnode/lp2pnode/internal/group/openchain"
	"github.com/lp2pnode/lp2pnode/internal/safefile/datadir"
	"github.com/lp2pnode/lp2pnode/internal/userdir"
	"github.com/lp2pnode/lp2pnode/node"
)

// serviceDir is the data directory of the unit lp2pnode. Those of the template unit add @ and the instance.
var serviceDir = "/var/lib/lp2pnode"

// localChain is a chain in a data directory of this machine.
type localChain = locate.Chain

var trialGenesis = sync.OnceValue(func() chain.Hash { return genesisHash(node.LANParams()) })

// isTrial reports whether a genesis is that of the built-in chain.
func isTrial(genesis chain.Hash) bool { return genesis == trialGenesis() }

// hasTrialName also counts a variant of the built-in chain that has kept its name.
func hasTrialName(chainID string) bool { return chainID == node.LANParams().ChainID }

// describeChain returns what the files of a data directory say about its chain.
func describeChain(dir string) localChain {
	params, genesis := chainIn(dir)
	return localChain{
		Dir: dir, Exists: hasChain(dir), ID: params.ChainID, Genesis: genesis,
		IsTrial: hasTrialName(params.ChainID), HasEnded: ending.ReadMarker(dir) != nil, HasKeys: hasKeys(dir),
		IsOpen: genesis != chain.Hash{} && openchain.IsOpen(params) && !hasMemberList(dir),
	}
}

// hasMemberList reports whether the node of a data directory admits only members, whatever its genesis file says.
func hasMemberList(dir string) bool {
	return exists(filepath.Join(dir, datadir.MembersName)) || exists(filepath.Join(dir, datadir.GroupName))
}

// chainIn returns the chain of a data directory, or nothing if it has none.
func chainIn(dir string) (params chain.Params, genesis chain.Hash) {
	params, err := node.ReadGenesis(vfs.Default, dir)
	if err == nil {
		genesis = genesisHash(params)
	}
	return params, genesis
}

// hasChain also counts a damaged genesis file, and a directory of the first release, which has none.
func hasChain(dir string) bool {
	stored, _ := store.Exists(dir, vfs.Default)
	_, err := vfs.Default.Stat(filepath.Join(dir, node.GenesisFile))
	return stored || err == nil
}

// isBeside reports whether a directory has a name like those that found and join choose.
func isBeside(usual, dir string) bool {
	return filepath.Dir(dir) == filepath.Dir(usual) && strings.HasPrefix(dir, usual+"-")
}

// nodesWithPrefix returns the data directories whose path begins with prefix, and that have its parent. A
// backup does not count.
func nodesWithPrefix(prefix string) (dirs []string) {
	parent := filepath.Dir(prefix)
	entries, _ := os.ReadDir(parent) // a parent that cannot be listed shows no chain
	for _, entry := range entries {
		dir := filepath.Join(parent, entry.Name())
		if strings.HasPrefix(dir, prefix) && hasChain(dir) && userdir.HasIdentity(dir) {
			dirs = append(dirs, dir)
		}
	}
	return dirs
}

// dirsBeside returns the data directories that found and join may have created beside the default one.
func dirsBeside(usual string) []string {
	if usual == "" {
		return nil
	}
	return nodesWithPrefix(usual + "-")
}

// serviceDirs returns the data directories of the services, which only root can read.
func serviceDirs() []string {
	return slices.DeleteFunc(nodesWithPrefix(serviceDir), func(dir string) bool {
		return dir != serviceDir && !strings.HasPrefix(dir, serviceDir+"@")
	})
}

// localChains returns the chains among which commands choose. The services count only once one of their
// ledgers has ended, because the service at the default address may then have a successor.
func (e environment) localChains() []localChain {
	services := serviceDirs()
	if !slices.ContainsFunc(services, func(dir string) bool { return ending.ReadMarker(dir) != nil }) {
		services = nil
	}
	return e.chainsWith(services)
}

// chainsWith returns the chain of the default directory, followed by those beside it, those of some services,
// the remembered ones and the chosen one.
func (e environment) chainsWith(services []string) (chains []localChain) {
	usual := e.dataDir()
	choice, _ := e.choice() // gatherFacts reports a damaged file
	unlisted := slices.DeleteFunc(slices.Concat(dirsBeside(usual), services), func(dir string) bool {
		return containsDir(choice.Forgotten, dir)
	})
	remembered := userdir.Remembered(userdir.ListFile(e.get), hasChain)
	for _, dir := range slices.Concat([]string{usual}, unlisted, remembered, []string{choice.Dir}) {
		if dir != "" && hasChain(dir) && indexOfDir(chains, dir) < 0 {
			one := describeChain(dir)
			one.IsBeside = isBeside(usual, dir)
			chains = append(chains, one)
		}
	}
	return chains
}

func containsDir(dirs []string, dir string) bool {
	return slices.ContainsFunc(dirs, func(one string) bool { return userdir.Same(one, dir) })
}

// indexOfDir returns the position of the chain to whose directory a path leads, or -1.
func indexOfDir(chains []localChain, dir string) int {
	return slices.IndexFunc(chains, func(one localChain) bool { return userdir.Same(one.Dir, dir) })
}

// choice returns what the user has chosen, or else the chain to which the default directory has handed over.
func (e environment) choice() (userdir.Choice, error) {
	choice, err := userdir.ReadChoice(userdir.ChoiceFile(e.get))
	if err != nil || choice.Dir != "" {
		return choice, err
	}
	dir := userdir.HandedOverTo(e.dataDir())
	if dir != "" && hasChain(dir) && describeChain(dir).Supersedes(describeChain(e.dataDir())) {
		choice.Dir = dir
		choice.IsImplied = true
	}
	return choice, nil
}

// plainDir returns the data directory that lp2pnode runs without any setting.
func (e environment) plainDir() string {
	if choice, _ := e.choice(); choice.Dir != "" { // gatherFacts reports a damaged file
		return choice.Dir
	}
	return e.dataDir()
}
