package input

import (
	"errors"
	"fmt"
	"math"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/canonical"
	"github.com/lp2pnode/lp2pnode/internal/abbrev"
)

// isBlank matches white space, and the invisible characters that editors and mail programs add.
func isBlank(c rune) bool {
	return unicode.IsSpace(c) || strings.ContainsRune(mark+"\u00AD\u200B\u200E\u200F\u202A\u202C\u2060", c)
}

// Trim removes white space and invisible characters around a value.
func Trim(s string) string { return strings.TrimFunc(s, isBlank) }

// Token removes all white space and invisible characters, which joins a wrapped value.
func Token(s string) string { return strings.Join(strings.FieldsFunc(s, isBlank), "") }

// List splits a text at commas and white space, and leaves out empty entries.
func List(s string) []string {
	return strings.FieldsFunc(s, func(c rune) bool { return c == ',' || isBlank(c) })
}

// Hash reads 64 hex digits of any case, with or without 0x. They may be wrapped.
func Hash(s string) (chain.Hash, error) {
	if err := abbrev.RequireFull(abbrev.Hash, Token(s)); err != nil {
		return chain.Hash{}, err
	}
	digits := strings.TrimPrefix(strings.ToLower(Token(s)), "0x")
	if strings.Trim(digits, "0123456789abcdef") != "" {
		return chain.Hash{}, fmt.Errorf("want 64 hex digits, got %.80q", s)
	}
	return chain.ParseHash(digits)
}

// Address reads an address, which may be wrapped.
func Address(s string) (chain.Address, error) {
	if err := abbrev.RequireFull(abbrev.Account, Token(s)); err != nil {
		return "", err
	}
	return chain.ParseAddress(Token(s))
}

// Bool reads true or false, yes or no, on or off, 1 or 0, or the first letters t, f, y and n, in any case.
func Bool(s string) (bool, error) {
	switch strings.ToLower(Trim(s)) {
	case "true", "t", "yes", "y", "on", "1":
		return true, nil
	case "false", "f", "no", "n", "off", "0":
		return false, nil
	}
	return false, fmt.Errorf("want true or false, got %.60q", s)
}

var leadingZeros = regexp.MustCompile(`^(0_?)+([0-9][0-9_]*)$`)

// Uint reads a whole number from low to high. It is decimal, also after zeros. As in TOML, it may
// have underscores between its digits, or begin with 0x, 0o or 0b.
func Uint(s string, low, high uint64) (uint64, error) {
	digits := leadingZeros.ReplaceAllString(strings.TrimPrefix(Trim(s), "+"), "$2")
	n, err := strconv.ParseUint(digits, 0, 64)
	if err != nil || n < low || n > high {
		return 0, fmt.Errorf("want a whole number from %d to %d, got %.60q", low, high, s)
	}
	return n, nil
}

// Height reads the height of a block where its hash could stand too. It refuses what may be the
// start of a hash.
func Height(s string) (uint64, error) {
	if digits := Trim(s); strings.HasPrefix(digits, "0") && (len(digits) > 4 || strings.Trim(digits, "0123456789") != "") {
		return 0, fmt.Errorf("want a height or a whole hash, got %.80q", s)
	}
	return Uint(s, 0, canonical.MaxInteger)
}

// Number reads a finite number that is not negative, with a point before its fraction.
func Number(s string) (float64, error) {
	if n, err := Uint(s, 0, math.MaxUint64); err == nil {
		return float64(n), nil
	}
	n, err := strconv.ParseFloat(Trim(s), 64)
	if err != nil || math.IsNaN(n) || math.IsInf(n, 0) || n < 0 {
		return 0, fmt.Errorf("want a number like 2500 or 0.5, got %.60q", s)
	}
	return n, nil
}

var (
	spaceAtUnit = regexp.MustCompile(`\s*([a-zµ]+)\s*`)
	days        = regexp.MustCompile(`^([0-9.]+)d([0-9.].*)?$`)
)

// Duration reads the forms of time.ParseDuration, and days of 24 hours before them: 7d, 1d 12h.
func Duration(s string) (time.Duration, error) {
	text, whole := spaceAtUnit.ReplaceAllString(Trim(s), "$1"), "0"
	if parts := days.FindStringSubmatch(text); parts != nil {
		whole, text = parts[1]+"h", "0s"+parts[2]
	}
	perHour, err := time.ParseDuration(whole)
	rest, restErr := time.ParseDuration(text)
	if err != nil || restErr != nil || perHour > (math.MaxInt64-max(rest, 0))/24 {
		return 0, fmt.Errorf("want a duration like 500ms, 30s, 10m, 12h or 7d, got %.60q", s)
	}
	return 24*perHour + rest, nil
}

// Path replaces ~ as the first element of a path with the home directory, as most shells do. For a
// directory with this name, write ./~.
func Path(s, home string) (string, error) {
	rest, ok := strings.CutPrefix(s, "~")
	if !ok || rest != "" && rest[0] != '/' && rest[0] != filepath.Separator {
		return s, nil
	}
	if home == "" {
		return "", errors.New("there is no home directory for ~: give the whole path")
	}
	return filepath.Join(home, rest), nil
}

// Organisation reads the name of an organisation in any case.
func Organisation(s string) (string, error) {
	name := strings.Map(func(c rune) rune {
		if c >= 'A' && c <= 'Z' { // ToLower would also make ASCII of other letters
			return c + 'a' - 'A'
		}
		return c
	}, Trim(s))
	return name, chain.CheckOrganisation(name)
}

// Issuer reads an address, or else the name of an organisation. It returns one of them.
func Issuer(s string) (key chain.Address, organisation string, err error) {
	if strings.HasPrefix(strings.ToLower(Token(s)), "12d3koo") || abbrev.Expandable(abbrev.Account, Token(s)) {
		key, err = Address(s)
		return key, "", err
	}
	if organisation, err = Organisation(s); err != nil {
		return "", "", fmt.Errorf("want an address (12D3KooW…) or the name of an organisation, got %.60q", s)
	}
	return "", organisation, nil
}

// WriterRequest reads the line of a key that asks to write, which may be wrapped or in quotes.
func WriterRequest(s string) (chain.WriterRequest, error) {
	return chain.ParseWriterRequest(strings.Trim(Token(s), "\"'`“”‘’<>"))
}
