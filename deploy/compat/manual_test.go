package compat_test

import (
	"os/exec"
	"path"
	"regexp"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/deploy/internal/releases"
	"github.com/lp2pnode/lp2pnode/deploy/tier"
)

// firstWithManual is the first release whose help shows the pages of the manual.
const firstWithManual = "7b7c336"

var (
	renamedTopic   = regexp.MustCompile(`"[\w-]+\.md": +"([\w-]+)"`)
	explicitAnchor = regexp.MustCompile(`<a id="[^"]+"></a>`)
	pageTitle      = regexp.MustCompile(`^.+\n=+\n`)
	lineComment    = regexp.MustCompile(`(?m)(^|\s)// .*`)
	// helpHint matches a topic in a message, and the title of a section if the message names one.
	helpHint = regexp.MustCompile(`(?:"([^"\\\n]+)\\?" in )?lp2pnode help ([a-z][a-z-]*)`)
)

// TestHelpTopicsAndAnchorsOfReleasesAreKept: the topics that a release accepted, the topics and
// sections that its messages name, and the explicit anchors of its pages still exist.
func TestHelpTopicsAndAnchorsOfReleasesAreKept(t *testing.T) {
	tier.Need(t, tier.Processes)
	t.Parallel()
	releases.EachWithTwins(t, firstWithManual, func(t *testing.T, commit string) {
		t.Parallel()
		r := release(commit)
		if exec.Command("git", "cat-file", "-e", string(r)+"^{commit}").Run() != nil {
			t.Skipf("this clone does not have commit %s (run git fetch --unshallow)", r)
		}
		today := newProgram(t, todaysProgram(t), t.TempDir())
		breaks := facts{}
		topics := []string{"manual"}
		namesOfFiles := git(t, "grep", "-h", "-F", ".md", string(r), "--", "*/manual/manual.go")
		for _, m := range renamedTopic.FindAllStringSubmatch(namesOfFiles, -1) {
			topics = append(topics, m[1])
		}
		for _, file := range strings.Fields(git(t, "ls-tree", "--name-only", string(r), "docs/")) {
			if path.Ext(file) != ".md" {
				continue
			}
			topics = append(topics, strings.TrimSuffix(path.Base(file), ".md"))
			for _, anchor := range explicitAnchor.FindAllString(git(t, "show", string(r)+":"+file), -1) {
				if !strings.Contains(readFile(t, "../..", file), anchor) {
					breaks.add("anchor %s in %s", anchor, file)
				}
			}
		}
		if len(topics) < 20 {
			t.Fatalf("found only the topics %v", topics)
		}
		for _, topic := range topics {
			if page, err := today.command("help", topic).Output(); err != nil || !pageTitle.Match(page) {
				breaks.add("help %s", topic)
			}
		}

		messages := git(t, "grep", "-h", "lp2pnode help ", string(r), "--", "*.go", "*.js", "*.service", ":!*_test.go")
		for _, m := range helpHint.FindAllStringSubmatch(lineComment.ReplaceAllString(messages, ""), -1) {
			section, topic := m[1], m[2]
			text, err := today.command("help", topic).Output()
			switch {
			case err != nil:
				breaks.add("help %s", topic)
			case section != "" && !strings.Contains(string(text), "\n"+section+"\n-"):
				breaks.add("section %q in help %s", section, topic)
			}
		}
		r.report(t, breaks.sorted())
	})
}

// git returns the output of a Git command in the root of the repository.
func git(t *testing.T, args ...string) string {
	t.Helper()
	return output(t, exec.Command("git", append([]string{"-C", "../.."}, args...)...))
}
