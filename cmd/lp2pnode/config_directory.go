package main

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"

	"github.com/lp2pnode/lp2pnode/cmd/internal/locate"
	"github.com/lp2pnode/lp2pnode/internal/safefile/datadir"
	"github.com/lp2pnode/lp2pnode/internal/userdir"
	"github.com/lp2pnode/lp2pnode/node/doctor"
)

// locatingSettings decide which data directory a command uses, so the file in that directory has no say in them.
var locatingSettings = []string{"data-dir", "ephemeral", "genesis"}

// readsSettingsIn reports whether the command reads the settings file of its data directory.
func (l *location) readsSettingsIn(dir string) bool {
	switch {
	case !l.isDecided, l.facts.Ephemeral:
		return false
	case l.purpose == toJoin: // Until the command knows its chain, the default directory may be that of another node.
		return l.target != nil || l.facts.NamesDir || !l.facts.Default.Exists
	case l.purpose == toDiagnose: // With the setting api, another user could make it send the caller's token anywhere.
		isOfOtherNode := l.Origin == locate.FromNode && !l.Node.IsOwn
		return l.facts.NamesDir || userdir.Owns(dir) && !isOfOtherNode
	}
	return l.purpose == toStart
}

// namedFile returns the configuration file that the user has named, or "".
func (s *settings) namedFile() string { return cmp.Or(s.config, s.env.setting("config")) }

// addDirectorySettings replaces defaults by the values in the settings file of the data directory.
func (s *settings) addDirectorySettings(values map[string]value) error {
	s.directoryFile = ""
	dir, err := s.env.cleanSettingPath(values["data-dir"].text, values["data-dir"].source)
	if err != nil || dir == "" {
		return nil // The check of data-dir reports that.
	}
	if s.namedFile() != "" || !s.location.readsSettingsIn(dir) {
		return nil
	}
	file, err := filepath.Abs(filepath.Join(dir, datadir.SettingsName))
	if err != nil {
		return err
	}
	if _, err := os.Lstat(file); err != nil {
		return nil // If the directory cannot be read, the command finds that out by itself.
	}
	saved, err := s.readDirectorySettings(file)
	if err != nil {
		return err
	}
	s.directoryFile = file
	for name, v := range saved {
		if values[name].source == fromDefault {
			values[name] = value{v.text, fromDirectory, v.where}
		}
	}
	return nil
}

func (s *settings) readDirectorySettings(file string) (map[string]value, error) {
	raw, err := readInput(file, nil, maxConfigBytes)
	if err != nil {
		return nil, usagef("%w; the settings have to be a text file that the node's user can read", err)
	}
	saved, err := parseConfig(file, raw, s.table)
	if err != nil {
		return nil, err
	}
	var wrong problems
	for _, name := range locatingSettings {
		if v, isSet := saved[name]; isSet {
			wrong = append(wrong, fmt.Errorf("%s: the settings of a data directory cannot have %s: remove the line, and pass --%[2]s if you need it", v.where, name))
		}
	}
	if len(wrong) > 0 {
		return nil, usageError{wrong}
	}
	return saved, nil
}

// resolveFile returns the file that the path in a setting means.
func (s *settings) resolveFile(path string, from source) string {
	switch {
	case from == fromFile:
		return userdir.ResolveFile(path, s.base)
	case from == fromDirectory && path != "" && !filepath.IsAbs(path):
		return filepath.Join(filepath.Dir(s.directoryFile), path)
	}
	return path
}

// checkFile returns the options of a file, which is read as a node would read it in its place.
func (s *settings) checkFile(path string) (*options, error) {
	if filepath.Base(path) != datadir.SettingsName || !exists(path) {
		s.config = path
		return s.nodeOrClientOptions()
	}
	s.flags["data-dir"].given = new(filepath.Dir(path))
	s.location = location{purpose: toStart, isDecided: true}
	o, err := s.options()
	if err != nil {
		return nil, err
	}
	if _, err := o.access.certificate(slog.New(slog.DiscardHandler)); err != nil {
		return nil, usagef("%s: %w", path, err)
	}
	return o, nil
}

const replacedSettingsFix = "keep all settings in one of the two files"

// whySettingsAreReplaced says so if a named file takes the place of a settings file in the data directory. Otherwise it returns "".
func (s *settings) whySettingsAreReplaced(dir string) string {
	file := filepath.Join(dir, datadir.SettingsName)
	named, _ := s.env.cleanSettingPath(s.namedFile(), fromEnvironment) // resolve has read it
	hasBoth := dir != "" && s.namedFile() != "" && exists(file)
	if !hasBoth || userdir.Same(file, named) {
		return ""
	}
	return file + " is not read, because the configuration file " + named + " takes its place"
}

// checkDirectorySettings returns what doctor has to say about a settings file that it, or the node, does not read.
func (s *settings) checkDirectorySettings(o *options) (results []doctor.Result) {
	dir := o.node.DataDir
	file := filepath.Join(dir, datadir.SettingsName)
	add := func(isNote bool, found, fix string) {
		results = append(results, doctor.Result{Check: "settings", OK: isNote, Note: isNote, Found: found, Fix: fix})
	}
	_, err := os.Lstat(file)
	switch replaced := s.whySettingsAreReplaced(dir); {
	case replaced != "":
		add(true, replaced, replacedSettingsFix)
	case dir == "" || s.namedFile() != "":
	case o.directoryFile != "": // Root reads what a service cannot.
		for _, path := range []string{file, o.access.certFile, o.access.keyFile} {
			if filepath.Dir(path) == dir && userdir.IsHiddenFromOwner(dir, path) {
				add(false, "the owner of the data directory cannot read "+path, "run chown --reference="+shellQuote(dir+"/")+" "+shellQuote(path))
			}
		}
	case err == nil || errors.Is(err, fs.ErrPermission):
		add(true, "any settings in "+file+" were not read, because that directory is not yours",
			"run doctor as its owner, or as root with --data-dir "+shellQuote(dir)+" if you trust the owner")
	}
	return results
}
