package keys_test

import (
	"bytes"
	"crypto/ed25519"
	"crypto/rand"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"filippo.io/age"
	"filippo.io/age/armor"
	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/peer"
	"pgregory.net/rapid"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/node/keys"
)

// vectorKey is a key in the protocol's test vectors.
type vectorKey struct{ Seed, Address string }

func vectorKeys(t testing.TB) []vectorKey {
	t.Helper()
	raw, err := os.ReadFile("../../chain/testdata/vectors.json")
	if err != nil {
		t.Fatal(err)
	}
	var v struct{ Keys []vectorKey }
	if err := json.Unmarshal(raw, &v); err != nil {
		t.Fatal(err)
	}
	if len(v.Keys) == 0 {
		t.Fatal("want keys in vectors.json, got none")
	}
	return v.Keys
}

func fromHex(t testing.TB, s string) keys.Key {
	t.Helper()
	k, err := keys.Decode([]byte(s), keys.Passphrase{})
	if err != nil {
		t.Fatal(err)
	}
	return k
}

func passphrase(t testing.TB, s string) keys.Passphrase {
	t.Helper()
	p, err := keys.NewPassphrase(s)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// spellings returns a secret in all forms in which fmt, logs and JSON could print it.
func spellings(secret []byte) []string {
	list := strings.Trim(fmt.Sprint(secret), "[]")
	return []string{
		string(secret), hex.EncodeToString(secret), strings.ToUpper(hex.EncodeToString(secret)),
		base64.StdEncoding.EncodeToString(secret), list, strings.ReplaceAll(list, " ", ","),
		strings.Trim(fmt.Sprintf("%#v", secret), "[]byte{}"), fmt.Sprintf("% x", secret),
	}
}

func TestSecretsAreNeverPrinted(t *testing.T) {
	seed := bytes.Repeat([]byte{0xa7, 0x31}, keys.SeedBytes/2)
	const words = "correct horse battery staple"
	k, p := fromHex(t, hex.EncodeToString(seed)), passphrase(t, words)
	type holder struct {
		Key    keys.Key
		Pass   keys.Passphrase
		hidden keys.Key
		secret keys.Passphrase
		Ptr    *keys.Key
	}
	var output strings.Builder
	for _, v := range []any{k, &k, p, &p, holder{k, p, k, p, &k}, &holder{k, p, k, p, &k}, []any{k, p}, map[string]any{"k": k, "p": p}} {
		for _, verb := range []string{"%v", "%+v", "%#v", "%s", "%q", "%x", "%X", "%d", "%o", "%b", "%c", "%U", "%t", "%e", "%p"} {
			fmt.Fprintf(&output, verb+"\n", v)
		}
		for _, h := range []slog.Handler{slog.NewTextHandler(&output, nil), slog.NewJSONHandler(&output, nil)} {
			slog.New(h).Info("event", "value", v, slog.Group("group", "value", v))
		}
		if err := json.NewEncoder(&output).Encode(v); err != nil {
			t.Fatal(err)
		}
		fmt.Fprintln(&output, fmt.Errorf("because of %v", v))
	}
	for _, secret := range [][]byte{seed, []byte(words)} {
		for _, spelling := range spellings(secret) {
			if strings.Contains(output.String(), spelling) {
				t.Errorf("want no secret in the output, got %q", spelling)
			}
		}
	}
	if strings.Contains(output.String(), k.Text()) {
		t.Error("want no key in libp2p's form in the output")
	}
	if got, want := fmt.Sprint(k), "redacted key of "+string(k.Address()); got != want {
		t.Errorf("want %q, got %q", want, got)
	}
}

func TestAddressIsPeerID(t *testing.T) {
	for _, v := range vectorKeys(t) {
		k := fromHex(t, v.Seed)
		if string(k.Address()) != v.Address {
			t.Errorf("seed %s: want address %s, got %s", v.Seed, v.Address, k.Address())
		}
		raw, err := base64.StdEncoding.DecodeString(k.Text())
		if err != nil {
			t.Fatal(err)
		}
		private, err := crypto.UnmarshalPrivateKey(raw)
		if err != nil {
			t.Fatalf("libp2p cannot decode the key: %v", err)
		}
		id, err := peer.IDFromPrivateKey(private)
		if err != nil || id.String() != v.Address {
			t.Errorf("want peer id %s, got %s, %v", v.Address, id, err)
		}
	}
}

func TestSignedTransactionIsValid(t *testing.T) {
	rules, err := chain.NewRules(chain.Params{
		BlockIntervalMS: 1000, ChainID: "test", Consensus: "pow", InitialDifficulty: 1,
		MaxBlockBytes: 100_000, MaxDataBytes: 1000, Allocations: map[chain.Address]uint64{},
	})
	if err != nil {
		t.Fatal(err)
	}
	k := keys.Generate()
	tx := k.Sign(rules, chain.Transaction{Data: "hello"})
	if tx.From != k.Address() {
		t.Errorf("want a transaction of %s, got %s", k.Address(), tx.From)
	}
	if _, err := rules.DecodeTransaction(tx.Raw()); err != nil {
		t.Errorf("want a valid transaction, got %v", err)
	}
}

func TestPassphraseLengthIsBounded(t *testing.T) {
	for s, ok := range map[string]bool{"": false, "x": true, strings.Repeat("x", 1024): true, strings.Repeat("x", 1025): false} {
		if p, err := keys.NewPassphrase(s); (err == nil) != ok || p.IsZero() == ok {
			t.Errorf("%d bytes: want accepted %v, got %v", len(s), ok, err)
		}
	}
	a, b := passphrase(t, "a"), passphrase(t, "b")
	if !a.Equal(passphrase(t, "a")) || a.Equal(b) || a.Equal(keys.Passphrase{}) || !(keys.Passphrase{}).Equal(keys.Passphrase{}) {
		t.Error("want passphrases equal if and only if their texts are equal")
	}
}

// openFast returns a store with a low work factor, so that encryption takes no time.
func openFast(dir string) *keys.Store {
	s := keys.Open(dir)
	s.WorkFactor = 2
	return s
}

func TestKeyIsTheSameInEveryForm(t *testing.T) {
	root := t.TempDir()
	rapid.Check(t, func(rt *rapid.T) {
		seed := rapid.SliceOfN(rapid.Byte(), keys.SeedBytes, keys.SeedBytes).Draw(rt, "seed")
		words := rapid.StringN(1, 40, 1024).Draw(rt, "passphrase")
		p := passphrase(t, words)
		dir, err := os.MkdirTemp(root, "")
		if err != nil {
			rt.Fatal(err)
		}
		want := fromHex(t, hex.EncodeToString(seed))
		s := openFast(filepath.Join(dir, "keys"))
		stored, err := s.Add("sealed", want, p)
		if err != nil {
			rt.Fatal(err)
		}
		text := stored.Age
		file, err := os.ReadFile(stored.File)
		if err != nil {
			rt.Fatal(err)
		}
		forms := map[string]string{
			"hex": hex.EncodeToString(seed), "HEX": strings.ToUpper(hex.EncodeToString(seed)), "libp2p": want.Text(),
			"age": text, "file": string(file),
		}
		for name, form := range forms {
			got, err := keys.Decode([]byte("\n "+form+" \r\n"), p)
			if err != nil || got.Text() != want.Text() || got.Address() != want.Address() {
				rt.Fatalf("%s: want %v, got %v, %v", name, want, got, err)
			}
			_, err = keys.Decode([]byte(form), keys.Passphrase{})
			if encrypted := name == "age" || name == "file"; errors.Is(err, keys.ErrLocked) != encrypted {
				rt.Fatalf("%s: want encrypted %v", name, encrypted)
			}
		}
	})
}

// TestAgeDecryptsExportedKey checks that users can decrypt an exported key without lp2pnode.
func TestAgeDecryptsExportedKey(t *testing.T) {
	s := openFast(t.TempDir() + "/keys")
	if _, err := s.Add("alice", keys.Generate(), passphrase(t, "secret")); err != nil {
		t.Fatal(err)
	}
	entry, err := s.Get("alice")
	if err != nil {
		t.Fatal(err)
	}
	text := entry.Age
	identity, err := age.NewScryptIdentity("secret")
	if err != nil {
		t.Fatal(err)
	}
	r, err := age.Decrypt(armor.NewReader(strings.NewReader(text)), identity)
	if err != nil {
		t.Fatal(err)
	}
	got, err := io.ReadAll(r)
	if err != nil {
		t.Fatal(err)
	}
	k, err := s.Unlock("alice", passphrase(t, "secret"))
	if err != nil || string(got) != k.Text()+"\n" {
		t.Errorf("want the exported key, got another one or %v", err)
	}
}

// libp2pText returns a new key of this type in libp2p's form, in base64.
func libp2pText(t testing.TB, kind int) string {
	t.Helper()
	private, _, err := crypto.GenerateKeyPairWithReader(kind, 2048, rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	raw, err := crypto.MarshalPrivateKey(private)
	if err != nil {
		t.Fatal(err)
	}
	return base64.StdEncoding.EncodeToString(raw)
}

// mismatchedKey returns a key with the public half of another key.
func mismatchedKey(t testing.TB) string {
	t.Helper()
	raws := [2][]byte{}
	for i := range raws {
		raw, err := base64.StdEncoding.DecodeString(libp2pText(t, crypto.Ed25519))
		if err != nil {
			t.Fatal(err)
		}
		raws[i] = raw
	}
	return base64.StdEncoding.EncodeToString(append(raws[0][:len(raws[0])-32], raws[1][len(raws[1])-32:]...))
}

// sealFor encrypts secret for a recipient and returns age text.
func sealFor(t testing.TB, secret string, to age.Recipient) string {
	t.Helper()
	var b strings.Builder
	armored := armor.NewWriter(&b)
	w, err := age.Encrypt(armored, to)
	if err != nil {
		t.Fatal(err)
	}
	_, err = io.WriteString(w, secret)
	if err := errors.Join(err, w.Close(), armored.Close()); err != nil {
		t.Fatal(err)
	}
	return b.String()
}

func scrypt(t testing.TB, words string, work int) age.Recipient {
	t.Helper()
	r, err := age.NewScryptRecipient(words)
	if err != nil {
		t.Fatal(err)
	}
	r.SetWorkFactor(work)
	return r
}

func TestUnsupportedKeysAreRejectedWithReason(t *testing.T) {
	identity, err := age.GenerateHybridIdentity()
	if err != nil {
		t.Fatal(err)
	}
	good := fromHex(t, strings.Repeat("5c", 32))
	other := fromHex(t, strings.Repeat("5d", 32))
	text := sealFor(t, good.Text(), scrypt(t, "secret", 2))
	broken := strings.Replace(text, "\n", "\nAAAA", 1)
	for name, row := range map[string]struct {
		raw    string
		want   error
		detail string
	}{
		"RSA":               {libp2pText(t, crypto.RSA), keys.ErrNotKey, "want Ed25519, got RSA"},
		"secp256k1":         {libp2pText(t, crypto.Secp256k1), keys.ErrNotKey, "want Ed25519, got Secp256k1"},
		"ECDSA":             {libp2pText(t, crypto.ECDSA), keys.ErrNotKey, "want Ed25519, got ECDSA"},
		"two halves":        {mismatchedKey(t), keys.ErrNotKey, "its public half belongs to another key"},
		"nothing":           {" \n", keys.ErrNotKey, "want age text, base64"},
		"short hex":         {strings.Repeat("5c", 31), keys.ErrNotKey, "not a private key"},
		"address":           {string(good.Address()), keys.ErrNotKey, "not a private key"},
		"too long":          {strings.Repeat("5c", keys.MaxBytes), keys.ErrNotKey, "at most 8192 bytes"},
		"no key inside age": {sealFor(t, "hello", scrypt(t, "secret", 2)), keys.ErrNotKey, "want age text, base64"},
		"for a recipient":   {sealFor(t, good.Text(), identity.Recipient()), keys.ErrNotKey, "not with a passphrase"},
		"other passphrase":  {sealFor(t, good.Text(), scrypt(t, "sesame", 2)), keys.ErrWrongPassphrase, "wrong passphrase"},
		"too much work":     {sealFor(t, good.Text(), scrypt(t, "secret", 7)), keys.ErrNotKey, "work factor too large"},
		"broken armor":      {broken, keys.ErrNotKey, "cannot decrypt its age text"},
		"cut armor":         {text[:len(text)/2], keys.ErrNotKey, "cannot decrypt its age text"},
		"file, two keys":    {`{"address":"` + string(good.Address()) + `","age":"x","key":"y"}`, keys.ErrNotKey, "one of age and key"},
		"file, no key":      {`{"address":"` + string(good.Address()) + `"}`, keys.ErrNotKey, "one of age and key"},
		"file, no address":  {`{"key":"` + good.Text() + `"}`, keys.ErrNotKey, "want an address"},
		"file, other's":     {`{"address":"` + string(other.Address()) + `","key":"` + good.Text() + `"}`, keys.ErrNotKey, "belongs to another"},
		"file, more":        {`{"address":"` + string(good.Address()) + `","key":"` + good.Text() + `","x":1}`, keys.ErrNotKey, "not JSON"},
		"file, misplaced":   {`{"address":"` + good.Text() + `","key":"x"}`, keys.ErrNotKey, "not JSON"},
	} {
		_, err := keys.DecodeCheap([]byte(row.raw), passphrase(t, "secret"))
		if !errors.Is(err, row.want) || !strings.Contains(err.Error(), row.detail) {
			t.Errorf("%s: want %v with %q, got %v", name, row.want, row.detail, err)
		}
		if err != nil && (strings.Contains(err.Error(), "\n") || strings.Contains(err.Error(), good.Text()[20:40])) {
			t.Errorf("%s: want one line without the key, got %q", name, err)
		}
	}
	if _, err := keys.Decode([]byte(text), keys.Passphrase{}); !errors.Is(err, keys.ErrLocked) {
		t.Errorf("want %v, got %v", keys.ErrLocked, err)
	}
}

// FuzzDecode checks that Decode returns quickly. It returns a key that encodes to the same key
// again, or an error of one line that does not quote the input.
func FuzzDecode(f *testing.F) {
	k := fromHex(f, strings.Repeat("5c", 32))
	text := sealFor(f, k.Text(), scrypt(f, "secret", 2))
	f.Add([]byte(strings.Repeat("5c", 32)))
	f.Add([]byte(k.Text()))
	f.Add([]byte(text))
	f.Add([]byte(openSSHText(f, ed25519.NewKeyFromSeed(make([]byte, keys.SeedBytes)), "")))
	f.Add([]byte(libp2pText(f, crypto.Secp256k1)))
	f.Add([]byte(libp2pText(f, crypto.ECDSA)))
	f.Add([]byte(`{"address":"` + string(k.Address()) + `","key":"` + k.Text() + `"}`))
	f.Add([]byte(`{"address":"` + string(k.Address()) + `","age":"` + strings.ReplaceAll(text, "\n", `\n`) + `"}`))
	opens := passphrase(f, "secret")
	f.Fuzz(func(t *testing.T, raw []byte) {
		got, err := keys.DecodeCheap(raw, opens)
		if err != nil {
			if !errors.Is(err, keys.ErrNotKey) && !errors.Is(err, keys.ErrWrongPassphrase) {
				t.Fatalf("want ErrNotKey or ErrWrongPassphrase, got %v", err)
			}
			if secret := bytes.TrimSpace(raw); strings.Contains(err.Error(), "\n") || (len(secret) > 24 && strings.Contains(err.Error(), string(secret))) {
				t.Fatalf("want one line without the input, got %q", err)
			}
			return
		}
		again, err := keys.Decode([]byte(got.Text()), keys.Passphrase{})
		if err != nil || again.Text() != got.Text() || again.Address() != got.Address() {
			t.Fatalf("encoded and decoded again: want %v, got %v, %v", got, again, err)
		}
	})
}

// BenchmarkUnlock measures the cost of each guess at a passphrase.
func BenchmarkUnlock(b *testing.B) {
	s := keys.Open(filepath.Join(b.TempDir(), "keys"))
	mustNew(b, s, "alice", "secret")
	b.ReportAllocs()
	for b.Loop() {
		if _, err := s.Unlock("alice", passphrase(b, "secret")); err != nil {
			b.Fatal(err)
		}
	}
}

func TestErrorDoesNotRepeatAKeyInsideBrokenArmor(t *testing.T) {
	secret := fromHex(t, strings.Repeat("5c", 32)).Text()
	for want, text := range map[string]string{
		"invalid first line":   armor.Header + secret + "\n",
		"invalid closing line": armor.Header + "\nAAAA\n" + secret + "\n",
	} {
		_, err := keys.DecodeCheap([]byte(text), passphrase(t, "secret"))
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), secret[20:40]) {
			t.Errorf("want %q without the key, got %v", want, err)
		}
	}
}
