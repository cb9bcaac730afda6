package main

import (
	"cmp"
	"regexp"
	"runtime/debug"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/store"
)

// Builds that do not ask Git, such as releases and images, set these with
// -ldflags "-X main.release=0.1.0 -X main.releaseCommit=7040a4c… -X main.releaseDate=2026-12-17T12:00:00Z".
var release, releaseCommit, releaseDate string

// build describes how the program was built.
type build struct {
	Version  string `json:"version"`           // the release, or else the start of the commit, or devel
	Commit   string `json:"commit,omitempty"`  // of the Git clone, or its start from the module version
	Changed  bool   `json:"changed,omitempty"` // the clone had changes that were not committed
	Date     string `json:"date,omitempty"`    // of the release or commit, RFC 3339
	Go       string `json:"go"`
	Target   string `json:"target"`
	Protocol int    `json:"protocol"`
	Format   int    `json:"store_format"` // of the data directory
}

// thisBuild describes the running program.
func thisBuild() build {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		info = new(debug.BuildInfo)
	}
	return newBuild(info, release, releaseCommit, releaseDate)
}

// newBuild combines what Go knows of a build with the release, commit and date that the build set.
func newBuild(info *debug.BuildInfo, release, commit, date string) build {
	known := map[string]string{}
	known["vcs.revision"], known["vcs.time"] = commitOfVersion(info.Main.Version)
	for _, s := range info.Settings {
		known[s.Key] = s.Value
	}
	b := build{
		Commit: cmp.Or(commit, known["vcs.revision"]), Changed: known["vcs.modified"] == "true",
		Date: cmp.Or(date, known["vcs.time"]), Go: info.GoVersion, Target: known["GOOS"] + "/" + known["GOARCH"],
		Protocol: chain.Version, Format: store.CurrentFormat,
	}
	tag := strings.TrimPrefix(info.Main.Version, "v") // with a Git tag, or after go install MODULE@VERSION
	switch {
	case release != "":
		b.Version = strings.TrimPrefix(release, "v")
	case tag != "" && tag != "(devel)" && !strings.HasPrefix(tag, "0.0.0-"):
		b.Version = tag
	case b.Commit != "":
		b.Version = b.Commit[:min(len(b.Commit), 12)]
		if b.Changed {
			b.Version += "+changed"
		}
	default:
		b.Version = "devel"
	}
	return b
}

// pseudoVersion matches the end of the version that Go gives a commit without a tag.
var pseudoVersion = regexp.MustCompile(`[-.](\d{14})-([0-9a-f]{12})$`)

// commitOfVersion returns the commit and its date (RFC 3339) from a module version, if it has them.
// go install MODULE@COMMIT records them nowhere else.
func commitOfVersion(version string) (commit, date string) {
	m := pseudoVersion.FindStringSubmatch(version)
	if m == nil {
		return "", ""
	}
	at, err := time.Parse("20060102150405", m[1])
	if err != nil {
		return "", ""
	}
	return m[2], at.Format(time.RFC3339)
}

func newVersion(c *cli) *cobra.Command {
	return c.withJSON(&cobra.Command{
		Use:     "version",
		Short:   "Show the version of this program, and how it was built.",
		Example: "  lp2pnode version",
		RunE:    func(*cobra.Command, []string) error { return c.show(printBuild)(thisBuild(), nil) },
	})
}

func printBuild(out *printer, b build) {
	out.printf("lp2pnode %s\n", b.Version)
	if b.Changed {
		b.Commit += ", with changes"
	}
	if b.Commit != "" {
		out.row("commit", b.Commit)
	}
	if b.Date != "" {
		out.row("date", b.Date)
	}
	out.row("built with", b.Go)
	out.row("target", b.Target)
	out.row("protocol", b.Protocol)
	out.row("store format", b.Format)
}

// version returns the release or the commit that the program was built from, or "devel".
func version() string { return thisBuild().Version }

// persistentAgent begins the agent of a node that keeps its key on disk.
const persistentAgent = "lp2pnode/"

// agent returns the program, its version and the node's name, if it has one, for peers (protocol
// §8: at most 64 bytes).
func agent(program, name string) string {
	software := program + version()
	if name != "" {
		name = " " + name
	}
	return software[:min(len(software), 64-len(name))] + name
}
