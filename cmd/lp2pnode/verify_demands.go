package main

import (
	"fmt"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// refuseRepeats makes these flags fail on a second, different value. Other flags keep their last
// value, which would silently drop a demand.
func refuseRepeats(cmd *cobra.Command, names ...string) {
	for _, name := range names {
		flag := cmd.Flags().Lookup(name)
		flag.Value = &singleValue{Value: flag.Value}
	}
}

// singleValue is a flag that takes only one value.
type singleValue struct {
	pflag.Value
	given bool
}

func (v *singleValue) Set(text string) error {
	if v.given && text != v.String() {
		return fmt.Errorf("it was already given as %q, and one verdict checks one value: run the command once for each", v.String())
	}
	v.given = true
	return v.Value.Set(text)
}
