// Package testenv keeps the settings of whoever runs the tests away from the tests, and waits for their conditions.
package testenv

import (
	"os"
	"slices"
	"strings"
)

// isolated marks a process that a test has started, whose settings are therefore the test's own.
const isolated = "TESTS_OF_LP2PNODE_ARE_ISOLATED"

// Isolate removes the LP2P_ variables from the environment, except for those that begin with LP2P_TEST or with one
// of the prefixes. It also removes GOGC, so that the programs that tests start collect garbage as they do by default.
// Call it in TestMain of each package whose tests read settings or start the program.
func Isolate(prefixes ...string) {
	if os.Getenv(isolated) != "" {
		return
	}
	prefixes = append(prefixes, "LP2P_TEST")
	for _, entry := range os.Environ() {
		name, _, _ := strings.Cut(entry, "=")
		isKept := slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(name, prefix) })
		if name == "GOGC" || strings.HasPrefix(name, "LP2P_") && !isKept {
			_ = os.Unsetenv(name) // The name is valid, since it is in the environment.
		}
	}
	_ = os.Setenv(isolated, "1")
}
