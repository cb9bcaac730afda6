package main

import (
	"strings"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/input"
	"github.com/lp2pnode/lp2pnode/internal/payee"
)

// checkSigners refuses a validator or an organisation whose address can have no key. It comes before the entries are
// parsed, because that creates the data directories among them, and leaves all other mistakes to the parsers.
func checkSigners(lists genesisLists) error {
	if err := checkValidatorKeys(lists.validators); err != nil {
		return usagef("--validator: %w", err)
	}
	for _, entry := range lists.organisations {
		_, text, _ := strings.Cut(entry, "=")
		address, err := input.Address(text)
		if err != nil {
			continue
		}
		if err := payee.CheckSigner(address); err != nil {
			return usagef("--organisation: %w", err)
		}
	}
	return nil
}

// checkValidatorKeys returns an error if an entry of the form ADDRESS[=POWER] has an address that can have no key.
func checkValidatorKeys(entries []string) error {
	for _, entry := range entries {
		text, _, _ := strings.Cut(entry, "=")
		address, err := chain.ParseAddress(text)
		if err != nil {
			continue
		}
		if err := payee.CheckSigner(address); err != nil {
			return err
		}
	}
	return nil
}
