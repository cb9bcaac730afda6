package manual

import (
	"regexp"
	"slices"
	"testing"

	"github.com/lp2pnode/lp2pnode/docs"
)

func TestMarkdownBecomesText(t *testing.T) {
	const page = "# Title\n\nSee **the\nlong** [page](keys.md#a), [code](../x.go) and ![a picture](a.png)\n\n" +
		"```sh\nls  | wc\n\n# no heading\n```\n\n- one two three four five six seven\n  eight\n1. nine\n\n" +
		"| a | b | c |\n|---|---|---|\n| `x\\|y` | | two |\n"
	const want = "Title\n=====\n\nSee the long page\n(lp2pnode help keys), code\n(x.go in the source\nrepository) and\n\n" +
		"    ls  | wc\n    \n    # no heading\n\n- one two three four five six\n  seven eight\n1. nine\n\n- `x|y`\n    c: two\n"
	if got := render(page, 30); got != want {
		t.Errorf("want\n%s\ngot\n%s", want, got)
	}
}

func TestLinksOutOfTheManualSayWhereTheFileIs(t *testing.T) {
	for text, want := range map[string]string{
		"[changelog](../CHANGELOG.md#a)": "changelog (CHANGELOG.md in the source repository)",
		"[`a/b.json`](../a/b.json)":      "`a/b.json` (in the source repository)",
		"[below](#a)":                    "below",
	} {
		if got := inline(text); got != want {
			t.Errorf("%s: want %q, got %q", text, want, got)
		}
	}
}

func TestEveryPagePointsOnlyToPages(t *testing.T) {
	topics := Topics(docs.Pages())
	if !slices.Contains(topics, Index) || len(topics) < 20 {
		t.Fatalf("got the topics %v", topics)
	}
	for _, topic := range topics {
		text, _ := Page(docs.Pages(), topic, 0)
		for _, m := range regexp.MustCompile(`\(lp2pnode help ([\w-]+)\)`).FindAllStringSubmatch(text, -1) {
			if !slices.Contains(topics, m[1]) {
				t.Errorf("%s points to %s", topic, m[1])
			}
		}
		if left := regexp.MustCompile(`\]\([\w./-]+\.md.*`).FindString(text); left != "" || text == "" {
			t.Errorf("%s is empty, or still has the link %s", topic, left)
		}
	}
	if _, found := Page(docs.Pages(), "../go", 0); found {
		t.Error("found a page outside the manual")
	}
}

func TestRenamedTopicsKeepTheirFormerNames(t *testing.T) {
	for former, topic := range map[string]string{"by-hand": "custom-genesis", "defence": "threat-model", "page": "web-ui"} {
		want, found := Page(docs.Pages(), topic, 0)
		if got, _ := Page(docs.Pages(), former, 0); !found || got != want {
			t.Errorf("%s and %s do not show the same page", former, topic)
		}
		if got := inline("[it](" + former + ".md)"); got != "it (lp2pnode help "+topic+")" {
			t.Errorf("want a link to name %s, got %q", topic, got)
		}
	}
}

func TestAnchorsAreNotShown(t *testing.T) {
	const want = "Text\n\nTitle\n-----\n"
	if got := render("Text\n\n<a id=\"old\"></a>\n\n## Title\n", 0); got != want {
		t.Errorf("want %q, got %q", want, got)
	}
}
