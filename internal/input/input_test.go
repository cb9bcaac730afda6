package input_test

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"os/exec"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
	"time"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/lp2pnode/lp2pnode/internal/input"
)

func toUTF16(text string, order binary.AppendByteOrder) (raw []byte) {
	for _, unit := range utf16.Encode([]rune(text)) {
		raw = order.AppendUint16(raw, unit)
	}
	return raw
}

func FuzzEveryEncodingGivesTheText(f *testing.F) {
	for _, text := range []string{"", "a", "{}\r\n", "grüße 𝄞\n", strings.Repeat("é𝄞", 3000), "a\uFEFFb\uFFFD"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if !utf8.ValidString(text) || strings.HasPrefix(text, "\uFEFF") || strings.Contains(text, "\x00") {
			return
		}
		for _, raw := range [][]byte{
			[]byte(text), []byte("\uFEFF" + text), toUTF16("\uFEFF"+text, binary.LittleEndian), toUTF16("\uFEFF"+text, binary.BigEndian),
		} {
			got, err := input.ReadAll(iotest.OneByteReader(bytes.NewReader(raw)), int64(len(text)))
			whole := input.Text(raw)
			if string(got) != text || string(whole) != text || err != nil {
				t.Errorf("%q: got %q, %v, and %q", raw, got, err, whole)
			}
		}
	})
}

func FuzzTextChangesOnlyWhatIsEncoded(f *testing.F) {
	for _, raw := range []string{"\xff\xfea", "\xff\xfe\x00\xd8a\x00", "a\x00b\x00", "gr\xfc\xdfe", "\xef\xbb", "{\x00}\x00"} {
		f.Add([]byte(raw))
	}
	f.Fuzz(func(t *testing.T, raw []byte) {
		if text := input.Text(raw); !bytes.HasSuffix(raw, text) && !utf8.Valid(text) {
			t.Errorf("got %q", text)
		}
	})
}

func TestOnlyTheFirstMarkChoosesTheEncoding(t *testing.T) {
	for raw, want := range map[string]string{
		"a\x00b\x00": "a\x00b\x00", "{\x00}\x00": "{\x00}\x00", "gr\xfc\xdfe": "gr\xfc\xdfe", "\uFEFFgr\xfc\xdfe": "gr\xfc\xdfe",
		"\uFEFF\uFEFFa": "\uFEFFa", "\xff\xfea\x00b": "a\uFFFD", "\xff\xfe\x00\xd8a\x00": "\uFFFDa",
	} {
		got, err := input.ReadAll(strings.NewReader(raw), 100)
		if whole := input.Text([]byte(raw)); string(got) != want || string(whole) != want || err != nil {
			t.Errorf("%q: want %q, got %q, %v, and %q", raw, want, got, err, whole)
		}
	}
}

func TestErrorOfTheSourceIsNotAnEnd(t *testing.T) {
	failed := errors.New("failed")
	for _, start := range []string{"", "a", "\xff\xfe", "\xff\xfea\x00b", "\xff\xfea\x00b\x00c\x00d\x00", "abcdefgh"} {
		if _, err := input.ReadAll(io.MultiReader(strings.NewReader(start), iotest.ErrReader(failed)), 100); !errors.Is(err, failed) {
			t.Errorf("after %q: got %v", start, err)
		}
	}
}

func TestScannerFindsValuesAndTheirLines(t *testing.T) {
	s := input.NewScanner(strings.NewReader("\uFEFF{\"a\":1}\r\n\r\n{\n \"b\": [\"}\\\"]\",\n  2]\n}\n\uFEFF{\"cut\":\"of\n{\n\"end\":"), 100)
	var got []string
	for s.Scan() {
		got = append(got, fmt.Sprintf("%d %s", s.Line(), input.Token(string(s.Bytes()))))
	}
	if want := []string{`1 {"a":1}`, `3 {"b":["}\"]",2]}`, `7 {"cut":"of`, `8 {"end":`}; !slices.Equal(got, want) || s.Err() != nil {
		t.Errorf("want %q, got %q, %v", want, got, s.Err())
	}
	for _, text := range []string{strings.Repeat("a", 101), strings.Repeat("\n", 200), strings.Repeat("[\n", 100)} {
		if s := input.NewScanner(strings.NewReader("1\n"+text), 100); !s.Scan() || s.Scan() || !errors.Is(s.Err(), input.ErrTooLarge) {
			t.Errorf("%.10q: got %v", text, s.Err())
		}
	}
}

func FuzzLayoutDoesNotChangeJSON(f *testing.F) {
	for _, raw := range []string{`{"b":[1,{"d":"]\\","c":null}],"a":"\u00e9<"}`, "[[[[[[[[[[]]]]]]]]]]", "{\n", "1.0"} {
		f.Add([]byte(raw))
	}
	f.Fuzz(func(t *testing.T, raw []byte) {
		for s := input.NewScanner(bytes.NewReader(raw), 16); s.Scan(); {
			if len(s.Bytes()) == 0 || len(s.Bytes()) > 17 {
				t.Fatalf("got the value %q", s.Bytes())
			}
		}
		clean, err := input.JSON(raw)
		if err != nil {
			return
		}
		var before, after any
		if json.Unmarshal(raw, &before) == nil && (json.Unmarshal(clean, &after) != nil || !reflect.DeepEqual(before, after)) {
			t.Errorf("%q became %q", raw, clean)
		}
		var indented bytes.Buffer
		if err := json.Indent(&indented, raw, "", "\t"); err != nil {
			t.Fatal(err)
		}
		s := input.NewScanner(&indented, 1<<30)
		s.Scan()
		if again, err := input.JSON(s.Bytes()); !bytes.Equal(again, clean) || s.Scan() {
			t.Errorf("indented, %q became %q, %v", clean, again, err)
		}
	})
}

func TestValuesAreReadOrRefused(t *testing.T) {
	text := func(v any, err error) string {
		if err != nil {
			return "refused"
		}
		return fmt.Sprint(v)
	}
	for _, kind := range []struct {
		parse func(string) string
		cases map[string][]string
	}{
		{func(s string) string { return text(input.Uint(s, 0, 1000)) }, map[string][]string{
			"0": {"0", "000"}, "50": {"050", "+50", "0x32", "5_0", "0_50"}, "8": {"08"},
			"refused": {"", "1,000", "1.000", "1 000", "1001", "-1", "5e1", "00x32", "５"},
		}},
		{func(s string) string { return text(input.Number(s)) }, map[string][]string{
			"50": {"050", "5e1", "0x32"}, "0.5": {".5", " 0.5\r"}, "refused": {"0,5", "NaN", "inf", "-1"},
		}},
		{func(s string) string { return text(input.Duration(s)) }, map[string][]string{
			"36h0m0s": {"1d12h", "1.5d", "1 d 12 h", "36h"}, "0s": {"0", "0d"}, "24h0m0.5s": {"1d.5s"},
			"refused": {"", "7", "d", "1M", "1 5m", "1d5", "1d-1h", "12h1d", "1d1d", "1,5d", "200000d", "106751d24h"},
		}},
		{func(s string) string { return text(input.Bool(s)) }, map[string][]string{"refused": {"", "2", "nope", "ja"}}},
		{func(s string) string { return text(input.Hash(s)) }, map[string][]string{
			"refused": {"", strings.Repeat("a", 63), strings.Repeat("a", 65), "a" + strings.Repeat("O", 62) + "a"},
		}},
		{func(s string) string { return text(input.Path(s, "home")) }, map[string][]string{"home": {"~", "~/"}, "~$a.doc": {"~$a.doc"}, "./~": {"./~"}}},
		{func(s string) string { return text(input.Path(s, "")) }, map[string][]string{"refused": {"~/a"}}},
	} {
		for want, spellings := range kind.cases {
			for _, s := range spellings {
				if got := kind.parse(s); got != want {
					t.Errorf("%q: want %s, got %s", s, want, got)
				}
			}
		}
	}
}

// FuzzValues checks that a value which is accepted is read again from its clean spelling, and
// that the standard library's spellings keep their meaning.
func FuzzValues(f *testing.F) {
	for _, s := range []string{"050", "1d 12h", "-90m", "Yes", "0X" + strings.Repeat("A", 64), "12D3KooWGC6TvWhfapngX6wvJHMYvKp\r\nDMXPb3ZnCZ6dMoaMtimQ5", "a, b", "1e3"} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, s string) {
		stable(t, s, input.Hash)
		stable(t, s, input.Address)
		stable(t, s, input.Bool)
		stable(t, s, input.Number)
		stable(t, s, input.Duration)
		stable(t, s, func(s string) (uint64, error) { return input.Uint(s, 0, math.MaxUint64) })
		if want, err := time.ParseDuration(s); err == nil {
			if got, err := input.Duration(s); got != want || err != nil {
				t.Errorf("want %s, got %s, %v", want, got, err)
			}
		}
		if got := strings.Join(input.List(s), ""); utf8.ValidString(s) && got != strings.ReplaceAll(input.Token(s), ",", "") {
			t.Errorf("the list has %q", got)
		}
		if quoted := input.Quote(s); !utf8.ValidString(quoted) || strings.ContainsFunc(quoted, unicode.IsControl) {
			t.Errorf("quoted as %q", quoted)
		}
	})
}

func stable[T comparable](t *testing.T, s string, parse func(string) (T, error)) {
	t.Helper()
	if value, err := parse(s); err == nil {
		if again, err := parse(fmt.Sprint(value)); again != value || err != nil {
			t.Errorf("%q is %v, and then %v, %v", s, value, again, err)
		}
	}
}

func TestShellReadsQuotedText(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("it needs the shell of Unix")
	}
	if _, err := exec.LookPath("bash"); err != nil {
		t.Skip("there is no bash")
	}
	texts := []string{"", "a.txt", "my pass;x.txt", "it's $HOME `x` *", "~", "\x1b[2J1", "a\nb'\\\n", "gr\xfc\xdfe", "a\u202Eb!"}
	script := `printf '%s\0'`
	for _, text := range texts {
		script += " " + input.Quote(text)
	}
	out, err := exec.CommandContext(t.Context(), "bash", "-c", script).Output()
	if want := strings.Join(texts, "\x00") + "\x00"; string(out) != want || err != nil {
		t.Errorf("want %q, got %q, %v", want, out, err)
	}
}
