package main

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"unicode/utf16"
)

// editor makes and changes the things of TestEditsNeverGetAWrongVerdict.
type editor struct{ *rand.Rand }

func pick[T any](e editor, from ...T) T { return from[e.IntN(len(from))] }

func (e editor) name() string {
	return pick(e, "README", "a b", "caf\u00e9", "\u6f22\u5b57", "x.tar", "\U0001f4c1") + pick(e, "", "", fmt.Sprint(e.IntN(10)))
}

// content is unique, so that no edit gives back what was there.
func (e editor) content() string {
	return fmt.Sprint(pick(e, "", "\u2028", "\xff\x00", `{"a":"<b>"}`, "\t "), e.Uint64(), strings.Repeat("x", e.IntN(3)*e.IntN(300)))
}

func (e editor) tree() map[string]string {
	files := map[string]string{}
	for n := 3 + e.IntN(5); len(files) < n; {
		files[pick(e, "", "", "docs/", "docs/2025/", "\u00fcber/")+e.name()] = e.content()
	}
	return files
}

func (e editor) log() string {
	var text string
	for range 3 + e.IntN(8) {
		text += "line " + e.content() + pick(e, "\n", "\r\n")
	}
	return text
}

// changeBytes flips a bit, cuts the end or adds a byte.
func (e editor) changeBytes(text string) string {
	raw := []byte(text)
	switch at := e.IntN(len(raw)); e.IntN(4) {
	case 0:
		return text[:at]
	case 1:
		return text[:at] + "z" + text[at:]
	default:
		raw[at] ^= 1 << e.IntN(8)
	}
	return string(raw)
}

// changeLines changes, removes, repeats or moves a line. Its result has other lines than text.
func (e editor) changeLines(text string) string {
	lines := slices.Collect(strings.Lines(text))
	switch at := e.IntN(len(lines)); e.IntN(4) {
	case 0:
		lines = slices.Delete(lines, at, at+1)
	case 1:
		lines = slices.Insert(lines, at, lines[at])
	case 2:
		other := (at + 1) % len(lines)
		lines[at], lines[other] = lines[other], lines[at]
	default:
		lines[at] = "z" + lines[at]
	}
	return strings.Join(lines, "")
}

// changeTree changes, removes, adds, renames or swaps files.
func (e editor) changeTree(files map[string]string) map[string]string {
	files = maps.Clone(files)
	paths := slices.Sorted(maps.Keys(files))
	at := e.IntN(len(paths))
	path, other := paths[at], paths[(at+1)%len(paths)]
	switch e.IntN(5) {
	case 0:
		files[path] = e.changeBytes(files[path])
	case 1:
		delete(files, path)
	case 2:
		files[path+".new"] = files[path]
	case 3:
		files[path+".moved"] = files[path]
		delete(files, path)
	default:
		files[path], files[other] = files[other], files[path]
	}
	return files
}

// layout returns a receipt of any kind as an editor, a JSON tool or a shell may save it.
func (e editor) layout(receipt string) string {
	if e.IntN(2) == 0 {
		var out bytes.Buffer
		for line := range strings.Lines(receipt) {
			var fields map[string]json.RawMessage
			if err := json.Unmarshal([]byte(line), &fields); err != nil {
				panic(err)
			}
			names := slices.Sorted(maps.Keys(fields))
			e.Shuffle(len(names), func(i, j int) { names[i], names[j] = names[j], names[i] })
			for i, name := range names {
				names[i] = fmt.Sprintf(`"\u%04x%s":%s`, name[0], name[1:], fields[name])
			}
			if err := json.Indent(&out, []byte("{"+strings.Join(names, ",")+"}\n"), "", pick(e, "", "  ", "\t")); err != nil {
				panic(err)
			}
		}
		receipt = out.String()
	}
	receipt = strings.Repeat("\n", pick(e, 0, 1, 5000)) + strings.TrimSpace(receipt) + pick(e, "", "\n", "\n\n")
	receipt = pick(e, "", "\uFEFF") + strings.ReplaceAll(receipt, "\n", pick(e, "\n", "\r\n"))
	order := pick[binary.AppendByteOrder](e, nil, nil, binary.LittleEndian, binary.BigEndian)
	if order == nil {
		return receipt
	}
	var wide []byte
	for _, unit := range utf16.Encode([]rune("\uFEFF" + strings.TrimPrefix(receipt, "\uFEFF"))) {
		wide = order.AppendUint16(wide, unit)
	}
	return string(wide)
}
