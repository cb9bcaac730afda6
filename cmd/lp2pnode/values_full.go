package main

import (
	"fmt"
	"slices"
	"strings"

	"github.com/lp2pnode/lp2pnode/internal/abbrev"
	"github.com/lp2pnode/lp2pnode/internal/input"
)

// lookups are the only arguments and flags for identifiers that accept an abbreviation. They show
// something and change nothing. All others need the full value, so a new command is safe by default.
var lookups = []string{
	"block BLOCK", "tx ID", "receipt ID", "receipt --at", "account [ADDRESS]", "key show [KEY]",
	"find --from", "history --from", "records --from",
}

// namesOrAddresses are the arguments and flags that take an address although their help says NAME.
var namesOrAddresses = []string{"expel NAME", "validator withdraw [NAME]", "--key"}

// cleanerAt adds the rule about abbreviations to the cleaner of an argument or a flag. place is the
// name of the argument or the flag with its dashes, and name is what the help calls the value.
func cleanerAt(command, place, name string, clean cleaner) cleaner {
	full := strings.TrimPrefix(command, "lp2pnode ") + " " + place
	if slices.Contains(lookups, full) {
		return clean
	}
	if full == "record --subject" {
		return cleanNewSubject
	}
	if slices.Contains(namesOrAddresses, full) || slices.Contains(namesOrAddresses, place) {
		name = "ADDRESS"
	}
	return requiringFull(name, listFor(full), clean)
}

// listFor returns the command that lists the addresses for an argument or a flag, such as "ban remove PEER", or else "".
func listFor(place string) string {
	family, _, _ := strings.Cut(place, " ")
	switch {
	case strings.HasSuffix(place, " --key"), family == "send", strings.HasPrefix(place, "writer add "), strings.HasPrefix(place, "organisation add "):
		return "key list"
	case family == "peers", place == "ban add PEER", place == "member add PEER":
		return "peers"
	case family == "expel":
		return "member list"
	case slices.Contains([]string{"ban", "invite", "key", "member", "organisation", "validator", "writer"}, family):
		return family + " list"
	}
	return ""
}

// cleanNewSubject refuses an ID as the lists show it, which would begin a new subject instead of
// superseding that record. Any other text may be a subject.
func cleanNewSubject(s string) (string, error) {
	s = input.Trim(s)
	if abbrev.IsShortenedHash(s) {
		return "", abbrev.RequireFull(abbrev.Transaction, s)
	}
	return s, nil
}

// requiringFull makes a cleaner refuse abbreviations, if the help's name of the value is that of an identifier.
func requiringFull(name, list string, clean cleaner) cleaner {
	var kind abbrev.Kind
	if strings.Contains(name, "ADDRESS") { // also with a name, a power or an amount
		name = "ADDRESS"
	}
	switch strings.Trim(name, "[]") {
	case "ADDRESS", "PEER", "TO", "KEY", "KEY|LINE", "INVITATION":
		kind = abbrev.Account
	case "ID":
		kind = abbrev.Transaction
	case "BLOCK":
		kind = abbrev.Block
	case "HASH":
		kind = abbrev.Hash
	default:
		return clean
	}
	advice := "lists show full values with --wide"
	if kind == abbrev.Account && list != "" {
		advice = "lp2pnode " + list + " --wide shows full addresses"
	}
	return func(s string) (string, error) {
		s, err := clean(s)
		if err != nil || kind == abbrev.Block && isHeight(s) {
			return s, err
		}
		for part := range strings.FieldsFuncSeq(s, func(c rune) bool { return c == ',' || c == '=' }) {
			if err := abbrev.RequireFull(kind, part); err != nil {
				return "", fmt.Errorf("%w; %s", err, advice)
			}
		}
		return s, nil
	}
}

// isHeight reports whether a text that may be the start of a block's hash means a height.
func isHeight(text string) bool {
	_, err := input.Height(text)
	return err == nil && !abbrev.Unmistakable(abbrev.Block, text)
}
