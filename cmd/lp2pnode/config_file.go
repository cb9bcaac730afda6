package main

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/pelletier/go-toml/v2"

	"github.com/lp2pnode/lp2pnode/internal/apilist"
	"github.com/lp2pnode/lp2pnode/internal/input"
)

// maxConfigBytes bounds a configuration file: the decoder uses up to 2.5 kB of memory for
// each byte of nested keys.
const maxConfigBytes = 64 << 10

// lineEnds also accepts a carriage return alone, which has no other meaning in TOML.
var lineEnds = strings.NewReplacer("\r\n", "\n", "\r", "\n")

// parseConfig reads a TOML file whose keys are settings. Its error names every wrong key
// and type with its line. Even then, it returns the values that it could read.
func parseConfig(path string, raw []byte, table []setting) (map[string]value, error) {
	raw = []byte(lineEnds.Replace(string(raw)))
	tree, err := decodeTOML(path, raw)
	if err != nil {
		return nil, err
	}
	names := make([]string, len(table))
	for i, row := range table {
		names[i] = row.name
	}
	values := map[string]value{}
	var wrong problems
	keys := slices.Sorted(maps.Keys(tree))
	lines := linesOf(raw, keys)
	slices.SortStableFunc(keys, func(a, b string) int { return lines[a] - lines[b] })
	for _, key := range keys {
		where := fmt.Sprintf("%s:%d", path, lines[key])
		i := slices.Index(names, settingNamed(key))
		if i < 0 && key == recoverySetting.name {
			wrong = append(wrong, fmt.Errorf("%s: a data directory cannot name recoveries: use LP2P_RECOVERY or the file of --config", where))
			continue
		}
		if i < 0 {
			wrong = append(wrong, fmt.Errorf("%s: unknown key %.60q%s", where, key, didYouMean(key, names)))
			continue
		}
		text, ok := table[i].fromTOML(tree[key])
		if !ok {
			wrong = append(wrong, fmt.Errorf("%s: %s: want %s, got %.60q", where, key, table[i].kind, fmt.Sprint(tree[key])))
			continue
		}
		if thousands.Match(lineAt(raw, lines[key])) {
			wrong = append(wrong, fmt.Errorf("%s: %s: TOML reads this number as %s: write it without a point", where, key, text))
			continue
		}
		if earlier, twice := values[names[i]]; twice && earlier.text != text {
			wrong = append(wrong, fmt.Errorf("%s: %s is another name of the setting in %s: keep only one of them", where, key, earlier.where))
		}
		values[names[i]] = value{text, fromFile, where}
	}
	if len(wrong) > 0 {
		return values, usageError{wrong}
	}
	return values, nil
}

// decodeTOML decodes a file of settings. It refuses the escape \x of TOML 1.1, with which "D:\x64" would mean the path D:d.
func decodeTOML(path string, raw []byte) (map[string]any, error) {
	var tree map[string]any
	err := toml.Unmarshal(raw, &tree)
	if syntax, ok := errors.AsType[*toml.DecodeError](err); ok {
		line, _ := syntax.Position()
		if syntax.Key() != nil { // The key or table is repeated, so its line is right in itself.
			return nil, usagef("%s:%d: %w", path, line, err)
		}
		return nil, usagef("%s:%d: %w (%s)", path, line, err, syntaxAdvice(raw, line))
	}
	if err != nil {
		return nil, usagef("%s: %w", path, err)
	}
	// TOML has no escape \?, so this spoils the document exactly where \x is an escape, and not in a comment, in single
	// quotes or after an escaped backslash.
	err = toml.Unmarshal(bytes.ReplaceAll(raw, []byte(`\x`), []byte(`\?`)), new(map[string]any))
	if escape, ok := errors.AsType[*toml.DecodeError](err); ok {
		line, _ := escape.Position()
		return nil, usagef(`%s:%d: a text in double quotes cannot have \x (%s)`, path, line, aboutBackslashes)
	}
	return tree, nil
}

// bareBool matches a key whose value is a word that only variables and flags take for true or false.
var bareBool = regexp.MustCompile(`(?i)=\s*(yes|no|on|off|true|false)\s*(#|$)`)

var (
	rightBool   = regexp.MustCompile(`=\s*(true|false)\s*(#|$)`)
	leadingZero = regexp.MustCompile(`=\s*0[0-9]`)
	thousands   = regexp.MustCompile(`^[^=]*=\s*[1-9][0-9]{0,2}\.000\b`) // TOML reads 1.000 as 1
)

// syntaxAdvice says how to correct a line that is not TOML.
func syntaxAdvice(raw []byte, number int) string {
	switch line := lineAt(raw, number); {
	case !utf8.Valid(line) || bytes.IndexByte(line, 0) >= 0:
		return "save the file as UTF-8"
	case bytes.Contains(line, []byte(`\`)):
		return aboutBackslashes
	case bytes.ContainsAny(line, "“”„‘’\u00A0"):
		return `write only plain spaces and straight quotes (")`
	case leadingZero.Match(line):
		return "write a number without zeros before it"
	case bareBool.Match(line) && !rightBool.Match(line):
		return "write true or false in small letters, and texts in quotes"
	}
	return "texts need quotes, lists brackets"
}

func lineAt(raw []byte, number int) []byte {
	lines := bytes.Split(raw, []byte("\n"))
	return lines[min(max(number, 1), len(lines))-1]
}

// lineStart matches what may stand before a key, and the first word of a bare or quoted key.
var lineStart = regexp.MustCompile(`^[\t ["']*([\pL\pN_-]*)`)

// linesOf returns for each key the first line that begins with its first word, or 1.
func linesOf(raw []byte, keys []string) map[string]int {
	firstLines := map[string]int{}
	for i, line := range slices.Backward(strings.Split(string(raw), "\n")) {
		if word := lineStart.FindStringSubmatch(line)[1]; word != "" {
			firstLines[word] = i + 1
		}
	}
	lines := map[string]int{}
	for _, key := range keys {
		lines[key] = max(1, firstLines[lineStart.FindStringSubmatch(key)[1]])
	}
	return lines
}

// fromTOML returns a decoded value as text, if it has the right type.
func (f field) fromTOML(v any) (string, bool) {
	switch v := v.(type) {
	case string:
		_, notBool := input.Bool(v)
		_, notNumber := input.Number(v)
		return v, (f.kind != kindBool || notBool == nil) && (f.kind != kindNumber || notNumber == nil)
	case bool:
		return fmt.Sprint(v), f.kind == kindBool
	case int64:
		return fmt.Sprint(v), f.kind == kindNumber || f.kind == kindBool && (v == 0 || v == 1)
	case float64:
		return fmt.Sprint(v), f.kind == kindNumber
	case []any:
		entries := make([]string, len(v))
		for i, entry := range v {
			s, ok := entry.(string)
			if !ok {
				return "", false
			}
			entries[i] = s
		}
		if f.kind == kindAddresses {
			return apilist.Join(entries), true
		}
		if f.kind == kindFiles {
			return strings.Join(entries, fileSeparator), true
		}
		return strings.Join(entries, ","), f.kind == kindList
	}
	return "", false
}
