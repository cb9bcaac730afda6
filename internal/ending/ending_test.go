package ending

import (
	"crypto/sha256"
	"fmt"
	"math/big"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/chain"
)

func TestProtocolNamesTheKeylessAddress(t *testing.T) {
	page, err := os.ReadFile("../../docs/protocol.md")
	if err != nil || !strings.Contains(string(page), "`"+string(Address)+"`") {
		t.Errorf("the protocol lacks %s (%v)", Address, err)
	}
}

// A key is a point of the curve if (y² − 1) / (d·y² + 1) is a square (RFC 8032, section 5.1.3).
func TestKeylessAddressIsNoPointOfTheCurve(t *testing.T) {
	key := sha256.Sum256([]byte("lp2p end of ledger"))
	if chain.AddressOf(key[:]) != Address {
		t.Fatal("the address has another key")
	}
	key[31] &= 0x7f // the sign of x
	slices.Reverse(key[:])
	one := big.NewInt(1)
	p := new(big.Int).Sub(new(big.Int).Lsh(one, 255), big.NewInt(19))
	d := new(big.Int).Mul(big.NewInt(-121665), new(big.Int).ModInverse(big.NewInt(121666), p))
	y2 := new(big.Int).Exp(new(big.Int).SetBytes(key[:]), big.NewInt(2), p)
	u := new(big.Int).Sub(y2, one)
	v := new(big.Int).Add(new(big.Int).Mul(d, y2), one)
	if big.Jacobi(u.Mod(u.Mul(u, v), p), p) != -1 {
		t.Error("the key is a point of the curve")
	}
}

func TestBallotHasTheLeastPowerThatEnds(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	for range 2000 {
		v := chain.Validators{}
		for i := range 1 + rng.IntN(9) {
			v[chain.Address(fmt.Sprint(i))] = 1 + rng.Uint64N(1<<rng.IntN(30))
		}
		b, err := Ballot(v)
		less := chain.Ballot{Validator: Address, Power: b.Power - 1}
		if err != nil || HasEnded(v) || !Ends(v, b) || Ends(v, less) {
			t.Fatalf("%v: the ballot is %+v (%v)", v, b, err)
		}
		v[Address] = less.Power
		if again, _ := Ballot(v); again != b {
			t.Fatalf("%v: want %+v also after a ballot with too little power, got %+v", v, b, again)
		}
	}
}

func TestRemovalCanEndALedgerThatHasTheKeylessValidator(t *testing.T) {
	v := chain.Validators{"a": 1, "b": 1, "c": 1, Address: 1}
	if HasEnded(v) || !Ends(v, chain.Ballot{Validator: "c"}) || Ends(v, chain.Ballot{Validator: Address}) {
		t.Error("want the end only after the removal of a validator with a key")
	}
}

func TestBallotKeepsToTheLimitsOfTheSystemAccount(t *testing.T) {
	full := chain.Validators{}
	for i := range chain.MaxValidators {
		full[chain.Address(fmt.Sprint(i))] = 1
	}
	if _, err := Ballot(full); err == nil {
		t.Error("want no ballot for a full set")
	}
	if _, err := Ballot(chain.Validators{"a": chain.MaxPower, "b": chain.MaxPower}); err != nil {
		t.Errorf("want a ballot with the greatest power, got %v", err)
	}
	if _, err := Ballot(chain.Validators{"a": chain.MaxPower, "b": chain.MaxPower, "c": 1}); err == nil {
		t.Error("want no ballot above the greatest power")
	}
}

func TestMarkerIsReadAsEditorsSaveIt(t *testing.T) {
	last := Block{Height: 54, Hash: chain.Hash{1}, Timestamp: 1_790_000_000_000}
	clean := string(last.Marker())
	for text, isValid := range map[string]bool{
		clean:                            true,
		"\ufeff " + clean + "\r\n":       true,
		"":                               false,
		"{}":                             false,
		clean[:40]:                       false,
		clean + strings.Repeat(" ", 5e3): false,
	} {
		dir := t.TempDir()
		if err := os.WriteFile(filepath.Join(dir, MarkerFile), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if got := ReadMarker(dir); (got != nil) != isValid || isValid && *got != last {
			t.Errorf("%.60q: got %+v", text, got)
		}
	}
}

func FuzzParseMarker(f *testing.F) {
	f.Add(Block{Height: 54, Hash: chain.Hash{1}, Timestamp: 7}.Marker())
	f.Fuzz(func(t *testing.T, raw []byte) {
		if b := ParseMarker(raw); b != nil && *ParseMarker(b.Marker()) != *b {
			t.Errorf("%+v changes when it is written again", b)
		}
	})
}

func TestOnlyALaterRecoveryReopensAnEndedLedger(t *testing.T) {
	after := chain.ProofStart{Seq: 7, Validators: chain.Validators{"a": 1, Address: 1}}
	for seq, want := range map[uint64]bool{6: true, 7: true, 8: false} {
		rules := &chain.Rules{Recoveries: map[chain.Hash]chain.Recovery{{1}: {Seq: seq}}}
		if got := IsLast(after, rules); got != want {
			t.Errorf("with a recovery as decision %d: want %t, got %t", seq, want, got)
		}
	}
}
