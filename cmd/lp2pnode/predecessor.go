package main

import (
	"os"
	"slices"
	"strings"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/input"
)

// kindFiles is the type of a setting that names several files.
const kindFiles kind = `a list of files like ["…", "…"]`

// fileSeparator stands between the files in the text of such a setting, because no path has it.
const fileSeparator = "\x00"

// splitFiles leaves out empty entries.
func splitFiles(list, separator string) []string {
	paths := []string{}
	for path := range strings.SplitSeq(list, separator) {
		if path = input.Trim(path); path != "" {
			paths = append(paths, path)
		}
	}
	return paths
}

// cleanFiles cleans each path of a setting. A variable or one flag may name several files with commas between
// them, so an entry is split there if no file has its whole name, and one has that of a part.
func (s *settings) cleanFiles(v value) (string, error) {
	var all []string
	for _, entry := range splitFiles(v.text, fileSeparator) {
		whole, errWhole := s.cleanPaths([]string{entry}, v.source)
		parts, errParts := s.cleanPaths(splitFiles(entry, ","), v.source)
		isList := errParts == nil && (len(parts) == 0 || slices.ContainsFunc(parts, isPresent))
		switch {
		case isList && !slices.ContainsFunc(whole, isPresent):
			all = append(all, parts...)
		case errWhole != nil:
			return "", errWhole
		default:
			all = append(all, whole...)
		}
	}
	return strings.Join(all, fileSeparator), nil
}

// cleanPaths also resolves the paths of the configuration file against its directory.
func (s *settings) cleanPaths(written []string, from source) (paths []string, _ error) {
	for _, text := range written {
		path, err := s.env.cleanSettingPath(text, from)
		if err != nil {
			return nil, err
		}
		paths = append(paths, s.resolveFile(path, from))
	}
	return paths, nil
}

// isPresent reports whether a path names something other than a directory.
func isPresent(path string) bool {
	info, err := os.Stat(path)
	return err == nil && !info.IsDir()
}

func (o *options) setPredecessors(list string) (err error) {
	o.predecessors, err = readPredecessors(splitFiles(list, fileSeparator))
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
