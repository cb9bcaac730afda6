package screen

import (
	"strings"
	"testing"
)

func TestALineNeverEndsInsideWhatIsCopied(t *testing.T) {
	for _, marked := range []string{ // A line may end at each |.
		"one| two|  three",
		"run| lp2pnode ban remove 12D3KooW --api 127.0.0.1:9471,| and| wait",
		"lp2pnode chain use union| makes| it| the| default",
		"set| the| clock| (timedatectl set-ntp true)| first",
		"type| `lp2pnode status`| there",
		"lp2pnode --data-dir '/home/a b c d e, f/x' --mine=false;| then| wait",
		"lp2pnode doctor's advice.| Then| wait",
		"pass| --listen /ip4/0.0.0.0/tcp/1| or| --ephemeral",
		"pass| --ready,| and| wait",
		`want| {"name":"a b","list":["c d"]},| got| nothing`,
		`{"name":"北京节点北京节点北京节点"}`,
		`{"cut":"off| here…`,
		"run| lp2pnode expel 12D3KooW on| the| owner",
		"sudo -u lp2pnode lp2pnode organisation replace-key north| first",
		"实|验，|温|度|很|高/很|低|很|低|👩‍🔬| 23.5| 北京节点🚀",
		`/home/北京节点北京节点/data| (C:\北京节点北京节点北京)| http://北京节点北京节点`,
	} {
		var parts []string
		for _, p := range split(strings.ReplaceAll(marked, "|", "")) {
			parts = append(parts, p.gap+p.text)
		}
		if got := strings.Join(parts, "|"); got != marked {
			t.Errorf("want %s\n got %s", marked, got)
		}
	}
}

func TestATextWrapsUnderItsLabel(t *testing.T) {
	for _, row := range []struct {
		label, text string
		width       int
		want        string
	}{
		{"fix:  ", "one two three four five six", 0, "fix:  one two three four five six"},
		{"fix:  ", "one two three four five six", 29, "fix:  one two three four five\n      six"},
		{"名字  ", "北京北京北京北京北京北京", 27, "名字  北京北京北京北京北京\n      北京"},
		{"fix:  ", "run lp2pnode ban remove --api 127.0.0.1:9471, and wait", 30, "fix:  run\n      lp2pnode ban remove --api 127.0.0.1:9471,\n      and wait"},
		{"a long label here  ", "fits", 23, "a long label here  fits"},
		{"a long label here  ", "one two three four five six", 23, "a long label here\n    one two three four\n    five six"},
		{"- ", "one two three", 9, "- one two\n  three"},
	} {
		if got := Wrap(row.label, row.text, row.width); got != row.want {
			t.Errorf("%d columns: want\n%s\ngot\n%s", row.width, row.want, got)
		}
	}
}

func FuzzWrapChangesOnlySpaces(f *testing.F) {
	f.Add(`run lp2pnode x 'a b', {"c":"北京 👩‍🔬"} --flag`, uint8(20))
	f.Fuzz(func(t *testing.T, text string, width uint8) {
		text = Printable(text)
		withoutSpaces := strings.NewReplacer(" ", "", "\n", "").Replace
		if got := Wrap("label  ", text, int(width)); withoutSpaces(got) != withoutSpaces("label"+text) {
			t.Errorf("%q became %q", text, got)
		}
	})
}
