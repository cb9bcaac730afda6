package main

import (
	"strings"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/input"
	"github.com/lp2pnode/lp2pnode/internal/userdir"
)

// kindFiles is the type of a setting that names several files. Only commas separate them, because a path may have
// spaces.
const kindFiles kind = `a list of files like ["…", "…"]`

func splitFiles(list string) []string {
	paths := []string{}
	for path := range strings.SplitSeq(list, ",") {
		if path = input.Trim(path); path != "" {
			paths = append(paths, path)
		}
	}
	return paths
}

// cleanFiles cleans each path of a setting, and resolves those of the configuration file against its directory.
func (s *settings) cleanFiles(v value) (string, error) {
	paths := splitFiles(v.text)
	for i, written := range paths {
		path, err := s.env.cleanSettingPath(written, v.source)
		if err != nil {
			return "", err
		}
		if v.source == fromFile {
			path = userdir.ResolveFile(path, s.base)
		}
		paths[i] = path
	}
	return strings.Join(paths, ","), nil
}

func (o *options) setPredecessors(list string) (err error) {
	o.predecessors, err = readPredecessors(splitFiles(list))
	return err
}

// readPredecessors reads the genesis files of earlier ledgers.
func readPredecessors(paths []string) ([]chain.Params, error) {
	var all []chain.Params
	for _, path := range paths {
		params, err := readGenesis(path, nil)
		if err != nil {
			return nil, err
		}
		all = append(all, params)
	}
	return all, nil
}
