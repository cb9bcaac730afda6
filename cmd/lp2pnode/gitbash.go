package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"strings"
)

// Git Bash on Windows takes every argument that begins with a slash for a path, and puts its own directory before it.

const gitBashFix = "put MSYS_NO_PATHCONV=1 before the command"

var (
	prefixedMultiaddr = regexp.MustCompile(`(^|[,=])\s*[A-Za-z]:/[^,:]*?(/(?:ip4|ip6|dns|dns4|dns6|dnsaddr)/)`)
	// An address with colons is taken for a list of paths, which loses some of them.
	mangledMultiaddr = regexp.MustCompile(`^[A-Za-z]:\\.*\\(?:ip4|ip6|dns|dns4|dns6|dnsaddr)\\`)
)

// restoreMultiaddrs removes the directory that Git Bash has put before multiaddrs.
func restoreMultiaddrs(s string) (string, error) {
	if mangledMultiaddr.MatchString(s) {
		return "", errors.New("the shell, probably Git Bash, has turned this address into a path: " + gitBashFix)
	}
	return prefixedMultiaddr.ReplaceAllString(s, "$1$2"), nil
}

// warnOfGitBash names the other arguments that Git Bash seems to have changed, such as texts and patterns.
func (e environment) warnOfGitBash(out io.Writer, args []string) {
	root := strings.TrimSuffix(strings.ReplaceAll(e.get("EXEPATH"), `\`, "/"), "/bin")
	if root == "" || e.get("MSYSTEM") == "" {
		return
	}
	for _, arg := range args {
		_, typed, changed := strings.Cut(arg, root+"/")
		if !changed || prefixedMultiaddr.MatchString(arg) {
			continue
		}
		if _, err := os.Lstat(root + "/" + typed); err != nil {
			fmt.Fprintf(out, "warning: Git Bash has put %s before the argument %q; if that is no path, %s\n", root, "/"+typed, gitBashFix)
		}
	}
}
