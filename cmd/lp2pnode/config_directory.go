package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"

	"github.com/lp2pnode/lp2pnode/cmd/internal/locate"
	"github.com/lp2pnode/lp2pnode/internal/safefile/datadir"
	"github.com/lp2pnode/lp2pnode/internal/userdir"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/doctor"
)

// locatingSettings decide which data directory a command uses, so the file in that directory has no say in them.
var locatingSettings = []string{"data-dir", "ephemeral", "genesis"}

// storeSettings say how much memory and disk the store may use, and which branch it has to follow, also while no node runs.
var storeSettings = []string{"profile", "cache-mib", "min-free-mib", "trust"}

// readsSettingsIn reports whether the command reads the whole settings file of its data directory. Other commands take
// what they need with applyDirectorySettings.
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
	replaceDefaults(values, saved)
	return nil
}

// replaceDefaults gives each setting that the user has not given its value from the settings file of a data directory.
func replaceDefaults(values, saved map[string]value) {
	for name, v := range saved {
		if values[name].source == fromDefault {
			values[name] = value{v.text, fromDirectory, v.where}
		}
	}
}

// applyDirectorySettings is for a command that works in a data directory without running its node. It returns cfg with
// the named settings as the node would have them. An error in the settings file is only worth a warning, because it
// must not prevent a backup or a repair.
func (s *settings) applyDirectorySettings(stderr io.Writer, cfg node.Config, names ...string) node.Config {
	file := filepath.Join(cfg.DataDir, datadir.SettingsName)
	_, err := os.Lstat(file)
	hasFile := cfg.DataDir != "" && err == nil
	if !hasFile || s.namedFile() != "" {
		return cfg
	}
	values, _ := s.resolve() // Only a named file could make it fail.
	saved, errOfFile := s.readDirectorySettings(file)
	replaceDefaults(values, saved)
	o := &options{node: cfg, memory: s.memory, env: s.env, values: values}
	if cmp.Or(s.apply(o, names), errOfFile) != nil {
		fmt.Fprintf(stderr, "warning: %s has an error, so this command may miss a setting in it (%s): run lp2pnode config check %s\n",
			printable(file), strings.Join(names, ", "), printable(shellQuote(file)))
	}
	return o.node
}

// warnOfSettingsLeftBehind runs when found or join gives its chain a new directory, to which the settings of the usual
// directory do not apply.
func (s *settings) warnOfSettingsLeftBehind(stderr io.Writer, dir string) {
	usual := s.location.Usual.Dir
	file := filepath.Join(usual, datadir.SettingsName)
	hasOwnSettings := s.directoryFile != "" || s.namedFile() != ""
	if usual == "" || hasOwnSettings || !exists(file) {
		return
	}
	fmt.Fprintf(stderr, "warning: the settings in %s do not apply to this chain: copy those that it needs to %s, and restart the node\n",
		printable(file), printable(filepath.Join(dir, datadir.SettingsName)))
}

// readDirectorySettings returns the values that it could read, even together with an error.
func (s *settings) readDirectorySettings(file string) (map[string]value, error) {
	raw, err := readInput(file, nil, maxConfigBytes)
	if err != nil {
		return nil, usagef("%w; the settings have to be a text file that the node's user can read", err)
	}
	saved, err := parseConfig(file, raw, s.table)
	if err != nil {
		return saved, err
	}
	var wrong problems
	for _, name := range locatingSettings {
		if v, isSet := saved[name]; isSet {
			wrong = append(wrong, fmt.Errorf("%s: the settings of a data directory cannot have %s: remove the line, and pass --%[2]s if you need it", v.where, name))
		}
	}
	if len(wrong) > 0 {
		return saved, usageError{wrong}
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
