package main

import (
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/lp2pnode/lp2pnode/node/doctor"
)

// otherVariables names the program's variables that are no settings of a node.
var otherVariables = []string{"config", recoverySetting.name, "passphrase", "token"}

var (
	// ownPrefix matches envPrefix, and the slips in it that still show for which program a variable is meant.
	ownPrefix = regexp.MustCompile(`(?i)^LP2P(NODE)?[_-]*`)

	// otherPrograms matches the variables of docker-compose.yml, of tests and of benchmarks, and those that Kubernetes
	// sets for a service whose name begins with lp2p or lp2pnode.
	otherPrograms = regexp.MustCompile(`^LP2P(NODE)?_(DOCKERFILE|IMAGE|LARGE|SCREENS|(TEST|BENCH)(_.*)?|(.*_)?(SERVICE_HOST|PORT(_.*)?))$`)
)

// mustRefuseUnknownVariables reports whether a command is stopped before it runs. That is so for each one that takes a
// node or a data directory from the settings. The exceptions are config and doctor, which report the variables, and the start
// of a node, which refuses them once it has ruled out --version.
func mustRefuseUnknownVariables(cmd *cobra.Command) bool {
	readsSettings := cmd.Flags().Lookup("api") != nil || cmd.Flags().Lookup("data-dir") != nil
	return readsSettings && purposeOf(cmd) != toStart && purposeOf(cmd) != toDiagnose
}

// refuseUnknownVariables returns an error for each unknown variable that is meant for this program. A node that ignored
// one could be open although its operator has closed it, and a command could send a private record to another ledger.
func (s *settings) refuseUnknownVariables() error {
	var wrong problems
	for _, entry := range s.env {
		given, _, _ := strings.Cut(entry, "=")
		if advice := s.adviseOnVariable(given); advice != "" {
			wrong = append(wrong, usagef("the variable %s is not a setting: %s", given, advice))
		}
	}
	if len(wrong) > 0 {
		return usageError{wrong}
	}
	return nil
}

// adviseOnVariable says what to do about a variable. It returns "" if the program reads it, or is not meant to.
func (s *settings) adviseOnVariable(given string) string {
	prefix := ownPrefix.FindString(given)
	isInternal := given == reloadFileVariable || given == invitationVariable
	if prefix == "" || isInternal || otherPrograms.MatchString(given) {
		return ""
	}
	name := settingNamed(strings.ToLower(strings.ReplaceAll(given[len(prefix):], "_", "-")))
	isFlag := s.flags[name] != nil || name == "config"
	isKnown := isFlag || slices.Contains(otherVariables, name)
	switch {
	case isKnown && given == variable(name):
		return ""
	case isFlag:
		return "for --" + name + ", rename it to " + variable(name) + ", or else unset it"
	case isKnown:
		return "rename it to " + variable(name) + ", or else unset it"
	case strings.ContainsAny(prefix, "_-"):
		return "rename it to one that lp2pnode help configuration lists, or else unset it"
	}
	return "" // A script may keep the program's path in LP2PNODE, and LP2PD_HOME belongs to another program.
}

// checkVariables returns what doctor has to say about the variables that would stop a node or a command.
func (s *settings) checkVariables() []doctor.Result {
	err := s.refuseUnknownVariables()
	if err == nil {
		return nil
	}
	return []doctor.Result{{Check: "settings", Found: "an unknown variable stops nodes and commands", Fix: oneLine(err)}}
}
