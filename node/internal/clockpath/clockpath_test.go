package clockpath

import (
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
)

const ms = time.Millisecond

func TestSlotsFollowOnlySlightlySlowClocksOnThePathsToValidators(t *testing.T) {
	for name, row := range map[string]struct {
		neighbours []neighbour
		want       time.Duration
	}{
		"behind":         {[]neighbour{{"validator", -2000 * ms, 10 * ms, nil}}, 2000 * ms},
		"ahead":          {[]neighbour{{"validator", 2000 * ms, 10 * ms, nil}}, 0},
		"close enough":   {[]neighbour{{"validator", -90 * ms, 0, nil}}, 0},
		"slow to answer": {[]neighbour{{"validator", -400 * ms, 800 * ms, nil}}, 0},
		"far behind":     {[]neighbour{{"validator", -time.Hour, 10 * ms, nil}}, 0},
		"no validator":   {[]neighbour{{"stranger", -2000 * ms, 10 * ms, nil}}, 0},

		"slow relay":             {[]neighbour{{"relay", -900 * ms, 0, paths{"validator": {0, 1}}}}, 900 * ms},
		"fast relay":             {[]neighbour{{"relay", 900 * ms, 0, paths{"validator": {900, 1}}}}, 0},
		"behind a relay":         {[]neighbour{{"relay", -200 * ms, 0, paths{"validator": {700, 2}}}}, 900 * ms},
		"relay to nobody else":   {[]neighbour{{"relay", -900 * ms, 0, paths{"me": {0, 1}, "stranger": {0, 1}}}}, 0},
		"too many hops":          {[]neighbour{{"relay", -900 * ms, 0, paths{"validator": {0, maxHops}}}}, 0},
		"relay that is bypassed": {[]neighbour{{"relay", -900 * ms, 0, paths{"validator": {0, 1}}}, {"validator", 0, 0, nil}}, 0},
		"one good relay of two":  {[]neighbour{{"relay", -900 * ms, 0, paths{"validator": {0, 1}}}, {"other", 0, 0, paths{"validator": {0, 1}}}}, 0},
	} {
		if got := shortestPaths("me", row.neighbours, chain.Validators{"me": 1, "validator": 1}, 100*ms).lag(); got != row.want {
			t.Errorf("%s: want %s, got %s", name, row.want, got)
		}
	}
}

// FuzzPaths checks that no answer overrides the clock of a connected validator, or exceeds the limit.
func FuzzPaths(f *testing.F) {
	near, far := chain.AddressOf(make([]byte, 32)), chain.AddressOf(append(make([]byte, 31), 1))
	f.Add([]byte(`{"` + far + `":{"behind":900,"hops":1}}` + "\n"))
	f.Add([]byte(`{"` + far + `":{"behind":9007199254740991,"hops":1}}`))
	f.Add([]byte(`{"` + near + `":{"behind":0,"hops":0}}`))
	f.Fuzz(func(t *testing.T, line []byte) {
		neighbours := []neighbour{{"relay", 0, 0, parsePaths(line)}, {near, -500 * ms, 0, nil}}
		got := shortestPaths("me", neighbours, chain.Validators{near: 1, far: 1}, 100*ms)
		if got[near] != (path{500, 1}) || got.lag() > MaxLag {
			t.Errorf("%q leads to %v", line, got)
		}
	})
}
