package main

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/lp2pnode/lp2pnode/internal/input"
)

// A cleaner turns a value as people type it into its one clean spelling. Commands see only that
// spelling, whether the value is an argument, a flag, a variable or in the configuration file.
type cleaner func(string) (string, error)

// cleaner returns the cleaner for the name that the help gives a value, and whether it knows the name.
// It refuses an abbreviated identifier.
func (e environment) cleaner(name string) (clean cleaner, known bool) {
	clean, known = e.speller(name)
	return requiringFull(name, "", clean), known
}

// speller is like cleaner, but leaves an abbreviation as it is.
func (e environment) speller(name string) (clean cleaner, known bool) {
	switch strings.Trim(name, "[]") {
	case "FILE", "FILE...", "DIR", "NAME|DIR", "FOLDER", "PATH", "BACKUP", "RECEIPT", "SCENARIO", "GLOB":
		return e.cleanPath, true
	case "DIR|URL":
		return e.cleanLocation, true
	case "FILE|HASH":
		return func(s string) (string, error) { return e.cleanPath(orSame(cleanHash, s)) }, true
	case "HASH", "ID":
		return firstOf(cleanHash, cleanWord), true
	case "ADDRESS", "PEER", "TO", "KEY", "INVITATION", "ADDRESS|INVITATION", "TOKEN":
		return firstOf(cleanAddress, cleanTrimmed), true
	case "BLOCK":
		return firstOf(cleanHash, cleanHeight, cleanWord), true
	case "HEIGHT", "AMOUNT", "CONFIRMATIONS", "N", "VERSION":
		return firstOf(cleanUint, cleanWord), true
	case "CODE", "KIND", "LEVEL", "FORMAT", "ORDER":
		return firstOf(cleanWord), true
	case "HOST:PORT":
		return firstOf(cleanOff, cleanTrimmed), true
	case "KEY|LINE":
		return firstOf(cleanAddress, cleanTrimmed), true
	case "FINGERPRINT", "NAME", "POSITION", "TIME", "LINE", "URL":
		return firstOf(cleanTrimmed), true
	case "TEXT", "MESSAGE", "PATTERN", "ITEM", "ITEM...":
		return firstOf(), true
	}
	return firstOf(), false
}

// firstOf returns the result of the first cleaner that takes a value. If none does, the value stays,
// and the command says what it needs.
func firstOf(cleaners ...cleaner) cleaner {
	return func(s string) (string, error) {
		for _, clean := range cleaners {
			if cleaned, err := clean(s); err == nil && cleaned != "" {
				return cleaned, nil
			}
		}
		return s, nil
	}
}

func orSame(clean cleaner, s string) string {
	s, _ = firstOf(clean)(s)
	return s
}

func spell[T any](value T, err error) (string, error) { return fmt.Sprint(value), err }

func cleanHash(s string) (string, error)     { return spell(input.Hash(s)) }
func cleanAddress(s string) (string, error)  { return spell(input.Address(s)) }
func cleanUint(s string) (string, error)     { return spell(input.Uint(s, 0, math.MaxUint64)) }
func cleanHeight(s string) (string, error)   { return spell(input.Height(s)) }
func cleanBool(s string) (string, error)     { return spell(input.Bool(s)) }
func cleanDuration(s string) (string, error) { return spell(input.Duration(s)) }
func cleanTrimmed(s string) (string, error)  { return input.Trim(s), nil }
func cleanWord(s string) (string, error)     { return strings.ToLower(input.Trim(s)), nil }

func cleanList(s string) (string, error) {
	s, err := restoreMultiaddrs(s)
	return strings.Join(input.List(s), ","), err
}

func (e environment) cleanPath(s string) (string, error) { return input.Path(s, e.home()) }

// cleanOff takes the word off, and nothing else.
func cleanOff(s string) (string, error) {
	if strings.EqualFold(input.Trim(s), "off") {
		return "off", nil
	}
	return "", nil
}

// cleanInt leaves a negative number to the command, which knows its range.
func cleanInt(s string) (string, error) {
	if n, err := strconv.ParseInt(input.Trim(s), 10, 64); err == nil {
		return spell(n, nil)
	}
	return cleanUint(s)
}

// cleanSettingPath is cleanPath for a setting. A variable or a flag may have the line end of the
// file that it came from, and TOML reads backslashes as escapes. A path that exists as it is
// written stays.
func (e environment) cleanSettingPath(s string, from source) (string, error) {
	path, err := e.cleanPath(s)
	if _, missing := os.Lstat(path); err != nil || missing == nil {
		return path, err
	}
	if from != fromFile && from != fromDirectory {
		s = cmp.Or(strings.TrimRight(s, "\r\n"), s)
	}
	if strings.ContainsFunc(s, unicode.IsControl) {
		return "", fmt.Errorf("the path %.120q has a control character: %s", s, aboutBackslashes)
	}
	return e.cleanPath(cmp.Or(input.Trim(s), s))
}

const aboutBackslashes = `in a TOML file, write a path with backslashes in single quotes, like 'C:\ledger'`

// cleanEntries cleans a list whose entries are a word, an address or a directory, each perhaps with =NUMBER.
func (e environment) cleanEntries(s string) (string, error) {
	if strings.Contains(s, `"`) { // pflag reads it as CSV
		return s, nil
	}
	s = spaceAtEquals.ReplaceAllString(s, "=")
	if path, err := e.cleanPath(input.Trim(s)); err == nil && hasCommaInDirectory(path) {
		return `"` + path + `"`, nil
	}
	var entries []string
	for entry := range strings.SplitSeq(s, ",") {
		name, _, _ := strings.Cut(entry, "=")
		switch address, err := input.Address(name); {
		case strings.ContainsAny(entry, `/\`):
			path, err := e.cleanEntryPath(input.Trim(name))
			if err != nil {
				return "", err
			}
			entries = append(entries, path+entry[len(name):])
		case err == nil:
			entries = append(entries, input.List(string(address)+entry[len(name):])...)
		default:
			entries = append(entries, input.List(orSame(cleanHash, entry))...)
		}
	}
	if len(entries) == 0 && s != "" {
		return "", errors.New("the list is empty")
	}
	return strings.Join(entries, ","), nil
}

var spaceAtEquals = regexp.MustCompile(`\s*=\s*`)

// upToLastComma matches a path up to the end of the last name that has a comma.
var upToLastComma = regexp.MustCompile(`^.*,[^/\\=]*`)

// hasCommaInDirectory reports whether the commas of a path belong to directories that exist, so that it is no list.
func hasCommaInDirectory(path string) bool {
	if !strings.ContainsAny(path, `/\`) {
		return false
	}
	info, err := os.Stat(upToLastComma.FindString(path))
	return err == nil && info.IsDir()
}

// cleanEntryPath refuses a new directory that looks like several entries.
func (e environment) cleanEntryPath(s string) (string, error) {
	path, err := e.cleanPath(s)
	if _, missing := os.Stat(path); err != nil || missing == nil {
		return path, err
	}
	for i, word := range input.List(s) {
		if _, notAddress := input.Address(word); notAddress == nil || i > 0 && pathStart.MatchString(word) {
			return "", errors.New("put a comma before and after each directory")
		}
	}
	return path, nil
}

var pathStart = regexp.MustCompile(`^(\.{0,2}|~|[A-Za-z]:)[/\\]`)

// cleanValues makes cmd and its subcommands clean their flags and arguments. Call it after checkArgs.
func (e environment) cleanValues(cmd *cobra.Command) {
	for _, sub := range cmd.Commands() {
		e.cleanValues(sub)
	}
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		if _, isSetting := f.Value.(*flagValue); isSetting {
			return // settings.resolve cleans it
		}
		name, _ := pflag.UnquoteUsage(f)
		clean, _ := e.flagCleaner(f)
		clean = cleanerAt(cmd.CommandPath(), "--"+f.Name, name, clean)
		if f.Value = (cleanedValue{f.Value, clean}); f.DefValue == "0s" || f.DefValue == "[]" {
			f.DefValue = "" // pflag hides these only for its own types
		}
	})
	names, check, run := strings.Fields(cmd.Use)[1:], cmd.Args, cmd.RunE
	cmd.Args = func(cmd *cobra.Command, args []string) error { return check(cmd, joinWrapped(names, args)) }
	cmd.RunE = func(cmd *cobra.Command, args []string) (err error) {
		args = joinWrapped(names, args)
		for i := range args {
			if len(names) == 0 || i >= len(names) && !strings.Contains(names[len(names)-1], "...") {
				break
			}
			name := names[min(i, len(names)-1)]
			clean, _ := e.speller(name)
			clean = cleanerAt(cmd.CommandPath(), name, name, clean)
			if args[i], err = clean(args[i]); err != nil {
				return usagef("%s: %w", strings.Trim(name, "[]."), err)
			}
		}
		return run(cmd, args)
	}
}

func (e environment) flagCleaner(f *pflag.Flag) (clean cleaner, known bool) {
	switch f.Value.Type() {
	case "bool":
		return cleanBool, true
	case "uint64":
		return cleanUint, true
	case "int":
		return cleanInt, true
	case "duration":
		return cleanDuration, true
	case "stringSlice":
		return e.cleanEntries, true
	}
	name, _ := pflag.UnquoteUsage(f)
	return e.speller(name)
}

// cleanedValue is a flag that cleans what it gets.
type cleanedValue struct {
	pflag.Value
	clean cleaner
}

// Set implements pflag.Value.
func (v cleanedValue) Set(s string) error {
	s, err := v.clean(s)
	if err != nil {
		return err
	}
	return v.Value.Set(s)
}

// joinWrapped joins the words into which a shell has split a wrapped invitation, request, hash or address.
func joinWrapped(names, args []string) []string {
	if len(names) != 1 || len(args) < 2 || names[0] == "MESSAGE" || strings.Contains(names[0], "FILE") {
		return args
	}
	joined := strings.Join(args, "")
	_, notHash := input.Hash(joined)
	_, notAddress := input.Address(joined)
	isRequest := strings.HasSuffix(names[0], "LINE") && slices.Contains([]int{2, 3}, strings.Count(joined, ":")) // 3 with a node
	isInvitation := names[0] == "INVITATION" || names[0] == "[ADDRESS|INVITATION]" && strings.HasPrefix(input.Token(joined), "lp2p")
	if isInvitation || isRequest || notHash == nil || notAddress == nil {
		return []string{joined}
	}
	return args
}
