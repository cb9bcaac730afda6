package main

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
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
		return nil, usagef("%w; make that file a text that the node's user can read, or remove it", err)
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

// useFile makes the settings those of a file, which is read as a node would read it in its place.
func (s *settings) useFile(path string) {
	dir := filepath.Dir(path)
	isOfDirectory := filepath.Base(path) == datadir.SettingsName && userdir.IsUsed(dir)
	if !isOfDirectory || !exists(path) {
		s.config = path
		return
	}
	s.flags["data-dir"].given = &dir
	s.location = location{purpose: toStart, isDecided: true}
}

// checkUnreadSettings returns a note of doctor if the node may have a settings file that doctor has not read.
func (s *settings) checkUnreadSettings(dir string) []doctor.Result {
	if dir == "" || s.directoryFile != "" {
		return nil
	}
	file := filepath.Join(dir, datadir.SettingsName)
	_, err := os.Lstat(file)
	note := doctor.Result{Check: "settings", OK: true, Note: true}
	switch isHidden := errors.Is(err, fs.ErrPermission); {
	case s.namedFile() != "" && err == nil:
		note.Found = file + " is not read, because the configuration file " + s.namedFile() + " takes its place"
		note.Fix = "keep all settings in one of the two files"
	case s.namedFile() == "" && (err == nil || isHidden):
		note.Found = "any settings in " + file + " were not read, because that directory is not yours"
		note.Fix = "run doctor as its owner, or as root with --data-dir " + shellQuote(dir) + " if you trust the owner"
	default:
		return nil
	}
	return []doctor.Result{note}
}
