package main

import (
	"slices"
	"strings"
	"testing"
)

func TestJudgeOfScreensFindsEachFaultAndNoOther(t *testing.T) {
	hash := strings.Repeat("0123456789abcdef", 4)
	peer := screenValues["STRANGER"]
	const path = "/home/anna/.local/share/lp2pnode/genesis.json"
	words := func(n int) string { return strings.Repeat("word ", n) }
	for _, c := range []struct {
		name, screen string
		isDumb       bool
		want         string // the kind of all faults, or "" for a good screen
	}{
		{name: "colours", screen: "\x1b[32mmined\x1b[0m"},
		{name: "a line that is drawn again", screen: "\r\x1b[Kstate  " + words(20) + "\r\x1b[Kdone"},
		{name: "an escaped text of a user", screen: `text "\x1b[2J\r"`},
		{name: "an escaped colour", screen: `\u001b[32mmined`, want: faultEscapeText},
		{name: "a replaced colour", screen: "\ufffd[32mmined", want: faultEscapeText},
		{name: "a user's escape sequence", screen: "a\x1b[2Jb", want: faultControl},
		{name: "a user's carriage return", screen: "a\rb", want: faultControl},
		{name: "colours on a dumb terminal", screen: "\x1b[32mmined", isDumb: true, want: faultControl},
		{name: "a redrawn line on a dumb terminal", screen: "10%\r20%", isDumb: true, want: faultControl},

		{name: "a table in cells", screen: "NAME    STATE\n北京🚀  good\nanna    a text that\n        wraps"},
		{name: "a table with marks", screen: "   NAME  STATE\n*  lan   running"},
		{name: "a table of full width", screen: "ID  TEXT\n1   " + strings.Repeat("京", 38)},
		{name: "a sentence after a table", screen: "NAME  STATE\nanna  good\n" + words(30)},
		{name: "a table that is too wide", screen: "ID  TEXT\n1   a" + strings.Repeat("京", 38), want: faultWideTable},
		{name: "a table that a hash makes too wide", screen: "NAME OF THE CHAIN  HASH\nlan                " + hash, want: faultWideTable},
		{name: "a table in characters", screen: "NAME  STATE\n北京    good", want: faultCrookedTable},
		{name: "a cell that runs into the next column", screen: "NAME  STATE  AGE\nannabel ok   1", want: faultCrookedTable},
		{name: "a last column that wraps elsewhere", screen: "NAME  STATE\nanna  a text that\n  wraps", want: faultCrookedTable},

		{name: "a long sentence and a long error", screen: words(30) + "\nlp2pnode: two  spaces " + words(30)},
		{name: "a wrapped row", screen: "store  " + words(14) + "\n       word"},
		{name: "a row that breaks in a hash", screen: "a rather long label  " + hash},
		{name: "a row that breaks in a command", screen: "fix  " + words(13) + "lp2pnode chain use union --none"},
		{name: "a row that breaks in JSON", screen: `data  {"text":"` + words(20) + `"}`},
		{name: "a row that breaks in its words", screen: "store  " + words(20), want: faultBrokenRow},
		{name: "a row that breaks after a hash", screen: "tip  " + hash + " " + words(5), want: faultBrokenRow},
		{name: "a row that breaks after a command", screen: "fix  run lp2pnode peers, " + words(15), want: faultBrokenRow},
		{name: "a row that breaks in Chinese", screen: "note  " + strings.Repeat("京", 40), want: faultBrokenRow},
		{name: "a second line that is too wide", screen: "store  word\n       " + words(20), want: faultBrokenRow},
		{name: "a row that wraps elsewhere", screen: "store  word\n   word", want: faultCrookedRow},

		{name: "a command on its own line", screen: "fix  run\n     lp2pnode chain use union\n     and wait"},
		{name: "two commands", screen: "  lp2pnode account\n  lp2pnode account alice"},
		{name: "a command before a row", screen: "start   lp2pnode\nstatus  good"},
		{name: "a command without its name", screen: "fix  run lp2pnode chain\n     list", want: faultSplitCommand},
		{name: "a command without its argument", screen: "fix  run lp2pnode join\n     192.0.2.7", want: faultSplitCommand},
		{name: "a command without its flag", screen: "run lp2pnode join 192.0.2.7\n--ephemeral", want: faultSplitCommand},
		{name: "a flag without its value", screen: "run `lp2pnode --name\nanna`", want: faultSplitCommand},
		{name: "a command that breaks in quotes", screen: "run lp2pnode record --text 'green\ntea'", want: faultSplitCommand},

		{name: "indented JSON", screen: "{\n  \"text\": \"a  " + words(20) + "\"\n}"},
		{name: "shortened JSON", screen: "data  {\"text\":\"a… (175 bytes)\nsize  175"},
		{name: "indented JSON that wraps", screen: "{\n\"text\": \"a\nb\"\n}", want: faultSplitJSON},
		{name: "compact JSON that wraps", screen: "data  {\"text\":\"a\n      b\"}", want: faultSplitJSON},

		{name: "whole values", screen: hash + "\n" + hash + "\n" + peer + "\n" + path},
		{name: "a split hash", screen: "tip  " + hash[:40] + "\n     " + hash[40:] + "\nage  1", want: faultSplitValue},
		{name: "a split peer ID", screen: "id  " + peer[:20] + "\n    " + peer[20:40] + "\n    " + peer[40:], want: faultSplitValue},
		{name: "a split value that a pipe has whole", screen: "file  " + path[:30] + "\n      " + path[30:], want: faultSplitValue},
	} {
		t.Run(c.name, func(t *testing.T) {
			judge := screenJudge{root: commandTree(), isDumb: c.isDumb, known: "file  " + path}
			faults := judge.judge(strings.ReplaceAll(c.screen+"\n", "\n", "\r\n"))
			isOther := func(f screenFault) bool { return f.kind != c.want }
			if slices.ContainsFunc(faults, isOther) || c.want != "" && len(faults) == 0 {
				t.Errorf("want %q, got %q", c.want, faults)
			}
		})
	}
}
