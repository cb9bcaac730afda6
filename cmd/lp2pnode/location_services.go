package main

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/internal/nodeerr"
	"github.com/lp2pnode/lp2pnode/internal/safefile/datadir"
	"github.com/lp2pnode/lp2pnode/internal/userdir"
)

// The directory of a service belongs to the service's user, so root's commands take nothing from it unless they name
// it. This file makes each message about something that root lacks name the services that have it.

// servicesExcept returns the data directories of the services, without those that a command has used.
func servicesExcept(used ...string) []string {
	return slices.DeleteFunc(serviceDirs(), func(dir string) bool { return containsDir(used, dir) })
}

// howToUse names the directories of services and their flags, or returns "" if there are none.
func howToUse(what string, dirs []string) string {
	if len(dirs) == 0 {
		return ""
	}
	var flags []string
	for _, dir := range dirs {
		flags = append(flags, "--data-dir "+shellQuote(dir))
	}
	return fmt.Sprintf("for %s of a service, pass %s", what, strings.Join(flags, " or "))
}

// keysOfServices says how to use the keys of the services, or returns "" if the command has seen them all, or
// names its directory.
func (k *keyring) keysOfServices() string {
	if k.options.given("data-dir") {
		return ""
	}
	l := k.options.location
	dirs := servicesExcept(k.usualDir(), l.NodeKeys, l.SpareKeys)
	return howToUse("the keys", slices.DeleteFunc(dirs, func(dir string) bool { return !hasKeys(dir) }))
}

// withKeysOfServices adds keysOfServices to an error that another key would have avoided.
func (k *keyring) withKeysOfServices(err error) error {
	if advice := k.keysOfServices(); advice != "" {
		return fmt.Errorf("%w; %s", err, advice)
	}
	return err
}

// serviceError means that a command lacks something that a service has.
type serviceError struct {
	error
	advice string
}

func (e serviceError) Unwrap() error { return e.error }

func adviseService(err error) string {
	e, _ := errors.AsType[serviceError](err)
	return e.advice
}

// withServices adds the services to the error that the default directory has no chain or no node key, or that no node
// answers. It returns any other error as it is.
func (l *location) withServices(err error) error {
	if err == nil || l.facts.NamesDir {
		return err
	}
	file, isOfFile := errors.AsType[*fs.PathError](err)
	var advice string
	switch {
	case errors.Is(err, nodeerr.ErrNoChain):
		advice = howToUse("the chain", serviceDirs())
	case isOfFile && errors.Is(err, fs.ErrNotExist) && userdir.Same(file.Path, filepath.Join(l.facts.Default.Dir, datadir.NodeKeyName)):
		advice = howToUse("the node key", serviceDirs())
	case client.CodeOf(err) == client.CodeNoNode && !l.facts.NamesAPI && len(l.Others) == 0:
		advice = howToStart(serviceDirs())
	}
	if advice == "" {
		return err
	}
	return serviceError{err, advice}
}

// howToStart returns "" if there are no services.
func howToStart(dirs []string) string {
	var ways []string
	for _, dir := range dirs {
		ways = append(ways, fmt.Sprintf("start the service of %s with systemctl start %s", dir, shellQuote(filepath.Base(dir))))
	}
	if len(ways) == 0 {
		return ""
	}
	return strings.Join(ways, ", or ") + ", or name another node with --api or --data-dir"
}

// sayServices follows a message about a directory without a chain, unless that is meant for a service too.
func sayServices(out io.Writer, dir string) {
	if advice := howToUse("the directory", serviceDirs()); advice != "" && !strings.HasPrefix(dir, serviceDir) {
		fmt.Fprintf(out, "Note: %s\n", printable(advice))
	}
}
