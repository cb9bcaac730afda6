package main

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
)

func TestKeysAreFoundAtTheirFirstLines(t *testing.T) {
	const file = "# mine\nmine-alone = true\n  'mine' = false\n\"two words\" = 1\n\"größe\" = 1\n\"?\" = 1\n[table]\nmine = 1\n"
	want := map[string]int{"mine-alone": 2, "mine": 3, "two words": 4, "größe": 5, "?": 1, "table": 7}
	if got := linesOf([]byte(file), slices.Collect(maps.Keys(want))); !maps.Equal(got, want) {
		t.Errorf("want %v, got %v", want, got)
	}
}

func TestWorkOnAConfigurationFileIsProportionalToItsKeys(t *testing.T) {
	const keys = 400
	var file strings.Builder
	for i := range keys {
		fmt.Fprintf(&file, "k%d=1\n", i)
	}
	allocations := testing.AllocsPerRun(1, func() { _, _ = parseConfig("node.toml", []byte(file.String()), nil) })
	if allocations > 100*keys {
		t.Errorf("want at most 100 allocations for each key, got %.0f", allocations/keys)
	}
}
