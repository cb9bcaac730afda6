package main

import (
	"cmp"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// One thing has one name in the help and the manual. The names that releases had for it keep working.

// settingAliases has the other name of a setting, which works as a flag, a variable and a key.
var settingAliases = map[string]string{"tls-cert": "api-cert", "tls-key": "api-key", "hosts": "api-hosts"}

// flagAliases has the other name of a flag, for each command in which that name has no meaning of its own.
var flagAliases = map[string]string{"text": "data", "no-passphrase": "clear", "from-height": "from", "to-height": "to"}

// addAliases makes a command and those below it accept the other names of their flags.
func addAliases(cmd *cobra.Command) {
	for _, sub := range cmd.Commands() {
		addAliases(sub)
	}
	flags, names := cmd.Flags(), map[string]string{}
	for _, aliases := range []map[string]string{settingAliases, flagAliases} {
		for name, alias := range aliases {
			if flags.Lookup(name) != nil && flags.Lookup(alias) == nil {
				names[alias] = name
			}
		}
	}
	if len(names) == 0 {
		return
	}
	normalize := flags.GetNormalizeFunc()
	flags.SetNormalizeFunc(func(f *pflag.FlagSet, name string) pflag.NormalizedName {
		return normalize(f, cmp.Or(names[name], name))
	})
}

// settingNamed returns the setting for which a key of the configuration file stands.
func settingNamed(key string) string {
	for name, alias := range settingAliases {
		if key == alias {
			return name
		}
	}
	return key
}
