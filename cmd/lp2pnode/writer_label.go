package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"unicode/utf8"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/cmd/internal/screen"
	"github.com/lp2pnode/lp2pnode/internal/input"
	"github.com/lp2pnode/lp2pnode/internal/safefile/datadir"
)

// A label says whose key a writer is. It is a text file among the administrator's keys, and never
// reaches a node.

const maxLabelLetters = 200

func cleanLabel(text string) (string, error) {
	label := input.Trim(text)
	if !utf8.ValidString(label) || strings.ContainsFunc(label, screen.MovesCursor) || utf8.RuneCountInString(label) > maxLabelLetters {
		return "", fmt.Errorf("want one line of at most %d letters in UTF-8, got %.60q", maxLabelLetters, text)
	}
	return label, nil
}

// labelPath needs a valid address, which has only letters and digits.
func (k *keyring) labelPath(key chain.Address) string {
	name := filepath.Join("labels", string(key)+".txt")
	for _, store := range k.stores() {
		path := filepath.Join(store.Dir(), name)
		if _, err := os.Lstat(path); err == nil {
			return path
		}
	}
	return filepath.Join(k.store().Dir(), name)
}

// label returns "" if the key has none. It warns of a file that it cannot read, because that must
// not keep anybody from revoking a key.
func (k *keyring) label(key chain.Address) string {
	if _, err := key.Key(); err != nil {
		return ""
	}
	path := k.labelPath(key)
	raw, err := readInput(path, nil, 8*maxLabelLetters)
	var label string
	if err == nil {
		label, err = cleanLabel(string(raw))
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		fmt.Fprintf(k.err, "warning: cannot read the label in %s: %v; correct or remove the file\n", path, err)
	}
	return label
}

// setLabel removes the label if it is "".
func (k *keyring) setLabel(key chain.Address, label string) (err error) {
	files, path := datadir.KeepOwner(vfs.Default), k.labelPath(key)
	if label == "" {
		if err = os.Remove(path); errors.Is(err, fs.ErrNotExist) {
			return nil
		}
	} else if err = datadir.MakeDir(files, filepath.Dir(path)); err == nil {
		err = datadir.Replace(files, path, []byte(label+"\n"))
	}
	if err != nil {
		return fmt.Errorf("cannot save the label, so nothing was sent: %w", err)
	}
	return nil
}

// labelled shows a key with its label, if it has one.
func labelled(key chain.Address, label string) string {
	if label == "" {
		return string(key)
	}
	return fmt.Sprintf("%s (%s)", key, label)
}
