package main

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/node/keys"
)

var (
	errNoKey       = errors.New("there is no key")
	errSeveralKeys = errors.New("name one of your keys")
)

func keysIn(dataDir string) *keys.Store { return keys.Open(filepath.Join(dataDir, "keys")) }

func hasKeys(dataDir string) bool {
	entries, wrong := keysIn(dataDir).List()
	return len(entries)+len(wrong) > 0
}

// dataDirOf returns the data directory that has a key.
func dataDirOf(entry keys.Entry) string { return filepath.Dir(filepath.Dir(entry.File)) }

// usualDir returns the data directory whose keys come first.
func (k *keyring) usualDir() string { return cmp.Or(k.options.location.Keys, k.options.node.DataDir) }

// store returns the keys to which a new key is added, which are those of the chain that the command has named.
func (k *keyring) store() *keys.Store {
	if dir := k.options.location.NodeKeys; dir != "" {
		return keysIn(dir)
	}
	return keysIn(k.usualDir())
}

// stores returns the places whose keys are listed. Spare keys are among them only if there are no others.
func (k *keyring) stores() []*keys.Store {
	stores := []*keys.Store{keysIn(k.usualDir())}
	if dir := k.options.location.NodeKeys; dir != "" {
		stores = append(stores, keysIn(dir))
	}
	if dir := k.options.location.SpareKeys; dir != "" && len(stores) == 1 && !hasKeys(k.usualDir()) {
		stores = append(stores, keysIn(dir))
	}
	return stores
}

// searched names the directories of stores, for an error.
func (k *keyring) searched() string {
	var dirs []string
	for _, s := range k.stores() {
		dirs = append(dirs, s.Dir())
	}
	return strings.Join(dirs, " or ")
}

// list returns the keys of all stores, and an error for each file that is not a key.
func (k *keyring) list() (entries []keys.Entry, wrong []error) {
	for _, s := range k.stores() {
		more, moreWrong := s.List()
		entries, wrong = append(entries, more...), append(wrong, moreWrong...)
	}
	return entries, wrong
}

// find returns the user's key with an address. Unlike choose, it prints nothing.
func (k *keyring) find(address chain.Address) (_ keys.Entry, found bool) {
	if k.usualDir() == "" {
		return keys.Entry{}, false
	}
	entries, _ := k.list() // key list reports the files that cannot be read
	for _, e := range entries {
		if e.Address == address {
			return e, true
		}
	}
	if dir := k.options.location.SpareKeys; dir != "" {
		entry, err := keysIn(dir).Get(string(address))
		return entry, err == nil
	}
	return keys.Entry{}, false
}

// reference returns the text by which a suggested command selects a key. That is the key's name, or its
// address if a key in another directory has the same name.
func (k *keyring) reference(entry keys.Entry) string {
	if k.checkUnique(entry.Name) != nil {
		return string(entry.Address)
	}
	return entry.Name
}

// checkUnique returns an error if a name belongs to different keys in the two directories.
func (k *keyring) checkUnique(name string) error {
	entries, _ := k.list() // key list reports the files that cannot be read
	entries = slices.DeleteFunc(entries, func(e keys.Entry) bool { return e.Name != name })
	if len(entries) < 2 || entries[0].Address == entries[1].Address {
		return nil
	}
	one, other := entries[0], entries[1]
	return usagef("two of your keys are named %s, so pass the address: %s for the key in %s, or %s for the key in %s",
		name, one.Address, dataDirOf(one), other.Address, dataDirOf(other))
}

// chooseApplicant is choose for a key that the chain has yet to admit, which choose would pass over.
func (k *keyring) chooseApplicant(id string) (keys.Entry, error) {
	l := k.options.location
	if l.NodeKeys != "" {
		if entry, err := k.chooseIn(keysIn(l.NodeKeys), id); err == nil && !l.admits(entry.Address) {
			return entry, nil
		}
		if entry, err := k.chooseIn(keysIn(k.usualDir()), id); !isMissingKey(err) {
			return entry, err
		}
	}
	entry, err := k.choose(id)
	if err == nil && len(l.Skipped) > 0 {
		fmt.Fprintf(k.err, "Using key %s from %s, %s\n", entry.Name, printable(k.usualDir()), unlessChosen(l.Skipped))
	}
	return entry, err
}

// choose returns the key with a name or address. For "" it returns the only key, or the one named
// default. If that key is missing, choose takes a spare one, and says so.
func (k *keyring) choose(id string) (keys.Entry, error) {
	l := k.options.location
	if err := l.checkChoice(); err != nil {
		return keys.Entry{}, err
	}
	entry, err := k.chooseAdmitted(id)
	if !isMissingKey(err) || l.SpareKeys == "" {
		return entry, err
	}
	spare, errSpare := k.chooseIn(keysIn(l.SpareKeys), id)
	if isMissingKey(errSpare) {
		return entry, err
	}
	if errSpare == nil {
		k.sayOnce(spare, l.SpareKeys)
	}
	return spare, errSpare
}

// sayOnce says where a key comes from.
func (k *keyring) sayOnce(key keys.Entry, place string) {
	if !slices.Contains(k.named, key.File) {
		k.named = append(k.named, key.File)
		fmt.Fprintf(k.err, "Using key %s from %s.\n", key.Name, printable(place))
	}
}

// chooseAdmitted is choose without spare keys. If the usual directory has no such key that the chain admits,
// it takes that of the user's running node, and says so.
func (k *keyring) chooseAdmitted(id string) (keys.Entry, error) {
	if k.usualDir() == "" {
		return keys.Entry{}, usagef("there is no home directory for the keys: pass --data-dir")
	}
	l, usual := k.options.location, keysIn(k.usualDir())
	entry, err := k.chooseIn(usual, id)
	if l.NodeKeys == "" {
		return entry, err
	}
	admitted := func(e keys.Entry) bool { return l.admits(e.Address) }
	switch {
	case errors.Is(err, errSeveralKeys):
		_, noDefault := keysIn(l.NodeKeys).Get(defaultKey)
		if entries, _ := usual.List(); noDefault != nil && slices.ContainsFunc(entries, admitted) {
			return entry, err
		}
	case isMissingKey(err):
	case err != nil, admitted(entry):
		return entry, err
	}
	ofNode, errOfNode := k.chooseIn(keysIn(l.NodeKeys), id)
	if isMissingKey(errOfNode) && err == nil {
		return entry, nil // the node says why this key may not write
	}
	if errOfNode == nil {
		k.sayOnce(ofNode, "the directory of the running node, "+l.NodeKeys)
	}
	return ofNode, errOfNode
}

func isMissingKey(err error) bool {
	return errors.Is(err, errNoKey) || errors.Is(err, keys.ErrNotFound)
}

// chooseIn is choose for one store.
func (k *keyring) chooseIn(store *keys.Store, id string) (keys.Entry, error) {
	if id != "" {
		entry, err := store.Get(id)
		if errors.Is(err, keys.ErrNotFound) && k.keysElsewhere() != "" {
			return entry, fmt.Errorf("%w; %s", err, k.keysElsewhere())
		}
		if errors.Is(err, keys.ErrNotFound) {
			return entry, k.withKeysOfServices(keyError(err))
		}
		return entry, keyError(err)
	}
	entries, wrong := store.List()
	var names []string
	for _, entry := range entries {
		if entry.Name == defaultKey || len(entries)+len(wrong) == 1 {
			return entry, nil
		}
		names = append(names, entry.Name)
	}
	switch {
	case len(wrong) > 0:
		return keys.Entry{}, problems(wrong)
	case len(names) == 0:
		return keys.Entry{}, k.noKey("")
	case k.isKeyAnArgument:
		return keys.Entry{}, usagef("%w after the command: %s", errSeveralKeys, strings.Join(names, ", "))
	}
	return keys.Entry{}, usagef("%w: %s (to sign, pass --key NAME)", errSeveralKeys, strings.Join(names, ", "))
}
