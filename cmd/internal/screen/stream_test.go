package screen

import (
	"strings"
	"testing"
	"time"
)

func TestTheEnvironmentDecidesOnEscapes(t *testing.T) {
	for _, row := range []struct {
		env  map[string]string
		want Terminal
	}{
		{map[string]string{"TERM": "xterm"}, Terminal{Width: 80, HasColours: true, CanRedraw: true}},
		{map[string]string{"TERM": "xterm", "NO_COLOR": "1"}, Terminal{Width: 80, CanRedraw: true}},
		{map[string]string{"TERM": "dumb", "WT_SESSION": "1"}, Terminal{Width: 80}},
		{nil, Terminal{Width: 80, CanRedraw: true}},
		{map[string]string{"WT_SESSION": "1"}, Terminal{Width: 80, HasColours: true, CanRedraw: true}},
	} {
		if got := describe(80, func(name string) string { return row.env[name] }); got != row.want {
			t.Errorf("%v: want %+v, got %+v", row.env, row.want, got)
		}
	}
}

func TestOnlyAPipeOfResultsGetsControlCharacters(t *testing.T) {
	const text, escaped = "ü\u009b\t€\u202e\n", "ü\\u009b\t€\\u202e\n"
	xterm := func(string) string { return "xterm" }
	var results, messages, terminal strings.Builder
	for _, s := range []*Stream{Open(&results, xterm), OpenForMessages(&messages, xterm), New(&terminal, Terminal{Width: 80})} {
		s.Redraw("no stream of these can be redrawn")
		for _, b := range []byte(text) { // A character may arrive in parts.
			_, _ = s.Write([]byte{b})
		}
	}
	if results.String() != text || messages.String() != escaped || terminal.String() != escaped {
		t.Errorf("got %q, %q and %q", &results, &messages, &terminal)
	}
}

func TestARedrawnTextIsOneLine(t *testing.T) {
	var b strings.Builder
	s := New(&b, Terminal{Width: 10, CanRedraw: true})
	for _, text := range []string{"a text that is long", "北京北京北京", "é\x1b[2J", ""} {
		s.Redraw(text)
	}
	if want := "\r\x1b[Ka text th\r\x1b[K北京北京\r\x1b[Ké�[2J\r\x1b[K"; b.String() != want {
		t.Errorf("want %q, got %q", want, &b)
	}
}

func TestAnEventInAFileKeepsItsSpaces(t *testing.T) {
	if got := (Event{Columns: []string{"block 7", " a  text "}}).format(Terminal{}); !strings.HasSuffix(got, spaces(22)+"a  text \n") {
		t.Errorf("got %q", got)
	}
}

func TestAnEventWrapsUnderItsTime(t *testing.T) {
	e := Event{
		At: time.Date(2027, 1, 2, 12, 3, 7, 0, time.UTC), Colour: Green,
		Columns: []string{"block 7", "by 北京", "via \x1b[2J", "a column that is too long for any line of it"},
		Hints:   []string{"a hint is a free sentence, and so is left to the terminal\r"},
	}
	const hint = "          a hint is a free sentence, and so is left to the terminal�\n"
	for terminal, want := range map[Terminal]string{
		{}:           "12:03:07  block 7                     by 北京  via �[2J  a column that is too long for any line of it\n" + hint,
		{Width: 100}: "12:03:07  block 7                     by 北京  via �[2J\n          a column that is too long for any line of it\n" + hint,
		{Width: 44, HasColours: true}: "\x1b[2m12:03:07\x1b[0m  \x1b[32mblock 7\x1b[0m               by 北京\n" +
			"          via �[2J  a column that is too\n          long for any line of it\n" + hint,
	} {
		var b strings.Builder
		if err := New(&b, terminal).WriteEvent(e); err != nil || b.String() != want {
			t.Errorf("%+v: want %q, got %q and %v", terminal, want, &b, err)
		}
	}
}
