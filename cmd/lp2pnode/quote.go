package main

import (
	"os"
	"regexp"
	"runtime"
	"strings"

	"github.com/lp2pnode/lp2pnode/internal/input"
)

// shellQuote quotes a text for the user's shell if it has to.
func shellQuote(s string) string {
	switch {
	case runtime.GOOS != "windows" || os.Getenv("MSYSTEM") != "": // Git Bash sets it
		return input.Quote(s)
	case os.Getenv("PROMPT") != "": // cmd.exe sets it
		return quoteForCmd(s)
	}
	return quoteForPowerShell(s)
}

// hostAndPort matches an address that every shell takes as it is.
var hostAndPort = regexp.MustCompile(`^[\w.-]+:\d+$`)

// quoteSetting is shellQuote, except that it leaves HOST:PORT as people type it.
func quoteSetting(s string) string {
	if hostAndPort.MatchString(s) {
		return s
	}
	return shellQuote(s)
}

// windowsWord matches texts that both shells of Windows take as they are.
var windowsWord = regexp.MustCompile(`^[\w./\\][\w./\\:-]*$`)

// beforeQuote matches the backslashes that a program would read as escapes if a quote follows.
var beforeQuote = regexp.MustCompile(`(\\*)(%|"|$)`)

// quoteForCmd puts percent signs outside of the quotes, because only there can they be escaped.
func quoteForCmd(s string) string {
	if windowsWord.MatchString(s) {
		return s
	}
	s = beforeQuote.ReplaceAllString(s, "$1$1$2")
	return `"` + strings.NewReplacer(`"`, `"\^""`, "%", `"^%"`).Replace(s) + `"`
}

// quoteForPowerShell prefers double quotes, which cmd.exe knows too.
func quoteForPowerShell(s string) string {
	if !strings.ContainsAny(s, "$`%\"“”„") && !strings.HasSuffix(s, `\`) || windowsWord.MatchString(s) {
		return quoteForCmd(s)
	}
	return "'" + singleQuotes.ReplaceAllString(s, "$0$0") + "'"
}

var singleQuotes = regexp.MustCompile(`['‘’‚‛]`)
