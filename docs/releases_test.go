package docs_test

import (
	"io/fs"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/docs"
)

// newestFirst returns the commits of the releases.
func newestFirst(t *testing.T) []string {
	t.Helper()
	list, err := os.ReadFile("../deploy/internal/releases/releases.txt")
	if err != nil {
		t.Fatal(err)
	}
	releases := strings.Fields(string(list))
	slices.Reverse(releases)
	return releases
}

func TestOnlyTheReleaseNotesNameReleases(t *testing.T) {
	pages, _ := fs.Glob(docs.Pages(), "*.md") // the pattern is valid
	releases := newestFirst(t)
	linkToNotes := regexp.MustCompile(`releases\.md#\w+`)
	for _, page := range append(pages, "../README.md", "../CHANGELOG.md") {
		if page == "protocol.md" { // It specifies what earlier releases send.
			continue
		}
		raw, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		text := linkToNotes.ReplaceAllString(string(raw), "")
		for _, release := range releases {
			named := strings.Contains(text, release)
			if page == "releases.md" && !named {
				t.Errorf("docs/releases.md does not name the release %s", release)
			}
			if page != "releases.md" && named {
				t.Errorf("%s names the release %s: move that text to docs/releases.md", page, release)
			}
		}
	}
}

func TestReleaseNotesAreOrderedByRelease(t *testing.T) {
	page, err := os.ReadFile("releases.md")
	if err != nil {
		t.Fatal(err)
	}
	releases := newestFirst(t)
	var positions []int
	for _, heading := range regexp.MustCompile(`(?m)^## (?:From )?(\S+)`).FindAllStringSubmatch(string(page), -1) {
		positions = append(positions, slices.Index(releases, heading[1]))
		if anchor := `<a id="` + heading[1] + `"></a>`; !strings.Contains(string(page), anchor+"\n\n"+heading[0]) {
			t.Errorf("want %s before %q, because links name only the release", anchor, heading[0])
		}
	}
	if len(positions) == 0 || positions[0] < 0 || !slices.IsSorted(positions) {
		t.Errorf("want sections in the order of %v, got the positions %v", releases, positions)
	}
}
