package docs_test

import (
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/docs"
)

// earlierCommits is the page with the release notes of the commits before version 0.1.0.
const earlierCommits = "earlier-commits.md"

func readPage(t *testing.T, page string) string {
	t.Helper()
	raw, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	return string(raw)
}

// newestFirst returns the commits of the releases, as the introduction of the page on their data lists them.
func newestFirst(t *testing.T) (releases []string) {
	t.Helper()
	introduction, _, _ := strings.Cut(readPage(t, earlierCommits), "\n## ")
	for _, m := range regexp.MustCompile("`([0-9a-f]{7})`").FindAllStringSubmatch(introduction, -1) {
		releases = append(releases, m[1])
	}
	return releases
}

func TestOnlyThePageOnEarlierCommitsNamesThem(t *testing.T) {
	pages, _ := fs.Glob(docs.Pages(), "*.md") // the pattern is valid
	releases := newestFirst(t)
	linkOrAnchor := regexp.MustCompile(`earlier-commits\.md#\w+|<a id="\w+"></a>`)
	for _, page := range append(pages, "../README.md", "../CHANGELOG.md") {
		if page == "protocol.md" { // It specifies what earlier releases send.
			continue
		}
		if page == earlierCommits {
			continue
		}
		text := linkOrAnchor.ReplaceAllString(readPage(t, page), "")
		for _, release := range releases {
			isUpgradedFrom := page == "../CHANGELOG.md" && release == releases[0]
			if isUpgradedFrom && !strings.Contains(text, release) {
				t.Errorf("%s does not name the last release, %s, from which its steps lead", page, release)
			}
			if !isUpgradedFrom && strings.Contains(text, release) {
				t.Errorf("%s names the release %s: move that text to docs/%s", page, release, earlierCommits)
			}
		}
	}
}

func TestOnlyThePagesOnUpgradesLinkToEarlierCommits(t *testing.T) {
	pages, _ := fs.Glob(docs.Pages(), "*.md") // the pattern is valid
	var linking []string
	for _, page := range append(pages, "../README.md", "../CHANGELOG.md", "../CONTRIBUTING.md", "../SECURITY.md") {
		links := link.FindAllStringSubmatch(readPage(t, page), -1)
		if slices.ContainsFunc(links, func(m []string) bool { return path.Base(m[1]) == earlierCommits }) {
			linking = append(linking, page)
		}
	}
	if want := []string{"compatibility.md", "upgrading.md", "../CHANGELOG.md"}; !slices.Equal(linking, want) {
		t.Errorf("want exactly %v to link to %s, got %v", want, earlierCommits, linking)
	}
}

// TestUpgradeStepsAreOrderedByRelease protects the reader, who stops in each list at the first release that is older than theirs.
func TestUpgradeStepsAreOrderedByRelease(t *testing.T) {
	releases := newestFirst(t)
	item := regexp.MustCompile("(?m)^- (?:`(\\w+)`: )?.*")
	steps := 0
	for section := range strings.SplitSeq(readPage(t, earlierCommits), "\n## ") {
		list, _, _ := strings.Cut(section, "\n### ") // A subsection names its release once, in its introduction.
		previous := 0
		for _, m := range item.FindAllStringSubmatch(list, -1) {
			steps++
			switch position := slices.Index(releases, m[1]); {
			case position < 0:
				t.Errorf("want one of the releases %v at the beginning of %q", releases, m[0])
			case position < previous:
				t.Errorf("want %q above the steps for %s", m[0], releases[previous])
			default:
				previous = position
			}
		}
	}
	if steps == 0 {
		t.Errorf("found no steps in %s", earlierCommits)
	}
}
