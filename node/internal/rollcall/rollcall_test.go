package rollcall

import (
	"bytes"
	"crypto/ed25519"
	"testing"

	"github.com/lp2pnode/lp2pnode/chain"
)

func TestOnlyAQuorumWithoutALaterBlockIsCurrent(t *testing.T) {
	final := chain.Final{Height: 10, Validators: chain.Validators{"a": 1, "b": 1, "c": 1, "d": 1}}
	for name, row := range map[string]struct {
		heard   heights
		current bool
		later   uint64
	}{
		"a quorum":      {heard: heights{"a": 10, "b": 10, "c": 9}, current: true},
		"too few":       {heard: heights{"a": 10, "b": 10, "stranger": 10}},
		"a later block": {heard: heights{"a": 10, "b": 12, "c": 999}, later: 12},
		"one liar":      {heard: heights{"a": 10, "b": 10, "c": 10, "d": 999}, current: true},
	} {
		if got := row.heard.judge(final); got.Current != row.current || got.Later != row.later {
			t.Errorf("%s: want current %t and later %d, got %+v", name, row.current, row.later, got)
		}
	}
}

// FuzzAnswer accepts nothing but the one line that the validator has signed for this chain and nonce.
func FuzzAnswer(f *testing.F) {
	seed, genesis, nonce := make([]byte, ed25519.SeedSize), chain.Hash{1}, chain.Hash{2}
	signed := func(genesis, nonce chain.Hash) []byte {
		a := answer{Final: 7, From: chain.AddressOf(ed25519.NewKeyFromSeed(seed).Public().(ed25519.PublicKey))}
		a.Signature = chain.Signature(ed25519.Sign(ed25519.NewKeyFromSeed(seed), a.signedBytes(genesis, nonce)))
		return marshal(a)
	}
	right := signed(genesis, nonce)
	for _, line := range [][]byte{
		right, signed(genesis, chain.Hash{3}), signed(chain.Hash{3}, nonce), []byte("{}"),
		bytes.Replace(right, []byte(`"final":7`), []byte(`"final":6`), 1), marshal(answer{From: "x"}),
	} {
		f.Add(line)
	}
	f.Fuzz(func(t *testing.T, line []byte) {
		a, valid := parseAnswer(line, genesis, nonce)
		if want := bytes.Equal(line, right); valid != want || valid && !bytes.Equal(marshal(a), line) {
			t.Errorf("%q: want valid %t, got %t", line, want, valid)
		}
	})
}
