package node

import (
	"bytes"
	"encoding/base64"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"reflect"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/test"

	"github.com/lp2pnode/lp2pnode/internal/safefile/datadir"
	"github.com/lp2pnode/lp2pnode/p2p/reputation"
)

func TestKeyAndTokenAreKeptAndPrivate(t *testing.T) {
	for name, fs := range map[string]vfs.FS{"real disk": vfs.Default, "simulated disk": vfs.NewMem()} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			if err := fs.MkdirAll(dir, 0o700); err != nil {
				t.Fatal(err)
			}
			key, err := loadKey(fs, dir, nil)
			if err != nil {
				t.Fatal(err)
			}
			token, err := loadToken(fs, dir)
			if err != nil {
				t.Fatal(err)
			}
			if again, err := loadKey(fs, dir, nil); err != nil || !again.Libp2p().Equals(key.Libp2p()) {
				t.Errorf("want the same key at the second start, got %v, %v", again, err)
			}
			if again, err := loadToken(fs, dir); err != nil || again != token {
				t.Errorf("want token %s at the second start, got %s, %v", token, again, err)
			}
			if fs != vfs.Default || runtime.GOOS == "windows" {
				return
			}
			for _, file := range []string{keyFile, tokenFile} {
				info, err := os.Stat(filepath.Join(dir, file))
				if err != nil || info.Mode().Perm() != 0o600 {
					t.Errorf("%s: want mode 0600, got %v, %v", file, info, err)
				}
			}
		})
	}
}

func TestAddressIsKnownBeforeTheFirstStart(t *testing.T) {
	cfg := Config{DataDir: filepath.Join(t.TempDir(), "new", "node")}
	address, err := Address(cfg)
	if err != nil {
		t.Fatal(err)
	}
	key, err := loadKey(vfs.Default, cfg.DataDir, nil)
	if err != nil {
		t.Fatal(err)
	}
	if want, err := peer.IDFromPrivateKey(key.Libp2p()); err != nil || string(address) != want.String() {
		t.Errorf("want %s, got %s, %v", want, address, err)
	}
	if again, err := Address(cfg); err != nil || again != address {
		t.Errorf("want the same address again, got %s, %v", again, err)
	}
}

func TestDamagedSecretIsReportedWithFileAndFix(t *testing.T) {
	for name, text := range map[string]string{
		"empty":        "",
		"wrong format": "no key !",
		"cut short":    "CAESQA==",
	} {
		t.Run(name, func(t *testing.T) {
			fs := vfs.NewMem()
			for _, file := range []string{keyFile, tokenFile} {
				if err := datadir.Replace(fs, fs.PathJoin("/", file), []byte(text)); err != nil {
					t.Fatal(err)
				}
			}
			_, keyErr := loadKey(fs, "/", nil)
			_, tokenErr := loadToken(fs, "/")
			for file, err := range map[string]error{keyFile: keyErr, tokenFile: tokenErr} {
				if err == nil || !strings.Contains(err.Error(), "/"+file) || !strings.Contains(err.Error(), "remove the file") || strings.Contains(err.Error(), "\n") {
					t.Errorf("%s: want one line with the file and a fix, got %v", file, err)
				}
			}
		})
	}
}

// FuzzSecretFiles checks that a key or token file is either valid, or unchanged and named in
// the error.
func FuzzSecretFiles(f *testing.F) {
	key, _, err := crypto.GenerateEd25519Key(strings.NewReader(strings.Repeat("seed", 16)))
	if err != nil {
		f.Fatal(err)
	}
	raw, err := crypto.MarshalPrivateKey(key)
	if err != nil {
		f.Fatal(err)
	}
	f.Add(base64.StdEncoding.EncodeToString(raw) + "\n")
	f.Add(base64.StdEncoding.EncodeToString([]byte{8, 0, 18, 1, 0}))
	f.Add(strings.Repeat("0f", 32))
	f.Fuzz(func(t *testing.T, text string) {
		for name, load := range map[string]func(vfs.FS, string) (string, error){
			keyFile: func(fs vfs.FS, dir string) (string, error) {
				key, err := loadKey(fs, dir, nil)
				if err != nil {
					return "", err
				}
				raw, err := crypto.MarshalPrivateKey(key.Libp2p())
				return string(raw), err
			},
			tokenFile: loadToken,
		} {
			fs := vfs.NewMem()
			if err := datadir.Replace(fs, fs.PathJoin("", name), []byte(text)); err != nil {
				t.Fatal(err)
			}
			got, err := load(fs, "")
			if err != nil && !strings.Contains(err.Error(), name) || err == nil && got == "" {
				t.Errorf("%s %q: got %q, %v", name, text, got, err)
			}
			file, err := fs.Open(name)
			if err != nil {
				t.Fatal(err)
			}
			if after, err := io.ReadAll(file); err != nil || string(after) != text {
				t.Errorf("%s %q: want the file unchanged, got %q, %v", name, text, after, err)
			}
		}
	})
}

func bansDisk(t *testing.T) vfs.FS {
	t.Helper()
	disk := vfs.NewMem()
	if err := disk.MkdirAll("/data", 0o700); err != nil {
		t.Fatal(err)
	}
	return disk
}

func someBans(t testing.TB, count int) []reputation.Ban {
	since := time.Date(2026, 11, 28, 9, 0, 0, 123, time.UTC)
	bans := make([]reputation.Ban, count)
	for i := range bans {
		bans[i] = reputation.Ban{
			ID: test.RandPeerIDFatal(t), Reason: reputation.ReasonBadBlock, Detail: strings.Repeat("ü\"", reputation.MaxDetail/3),
			Since: since, Until: since.Add(time.Duration(i) * time.Hour), Times: i,
		}
	}
	return bans
}

func TestBansSurviveRestart(t *testing.T) {
	disk := bansDisk(t)
	log := slog.New(slog.DiscardHandler)
	if got := loadList(disk, "/data", bansFile, log, decodeBans); got != nil {
		t.Fatalf("want no bans in a new directory, got %v", got)
	}
	for _, count := range []int{reputation.MaxBans, 3, 0} {
		want := someBans(t, count)
		if err := saveList(disk, "/data", bansFile, want); err != nil {
			t.Fatal(err)
		}
		if got := loadList(disk, "/data", bansFile, log, decodeBans); !reflect.DeepEqual(got, want) {
			t.Errorf("saved %d bans, got %d", count, len(got))
		}
	}
}

func TestDamagedBansCauseAWarning(t *testing.T) {
	disk := bansDisk(t)
	if err := saveList(disk, "/data", bansFile, someBans(t, 1)); err != nil {
		t.Fatal(err)
	}
	f, err := disk.Open("/data/bans.json")
	if err != nil {
		t.Fatal(err)
	}
	raw, err := io.ReadAll(f)
	if err != nil {
		t.Fatal(err)
	}
	good := string(raw)
	for name, text := range map[string]string{
		"cut off":               good[:len(good)/2],
		"unknown field":         strings.Replace(good, `"times"`, `"thymes"`, 1),
		"no peer id":            strings.Replace(good, `"id": "`, `"id": "x`, 1),
		"too large":             good + strings.Repeat(" ", maxListBytes),
		"negative count":        strings.Replace(good, `"times": 0`, `"times": -1`, 1),
		"ends before it begins": strings.Replace(good, `"until": "2026`, `"until": "1926`, 1),
	} {
		t.Run(name, func(t *testing.T) {
			if text == good {
				t.Fatal("want damaged text")
			}
			if err := datadir.Replace(disk, "/data/"+bansFile, []byte(text)); err != nil {
				t.Fatal(err)
			}
			var out bytes.Buffer
			if got := loadList(disk, "/data", bansFile, slog.New(slog.NewTextHandler(&out, nil)), decodeBans); len(got) != 0 {
				t.Errorf("want no ban from a damaged file, got %v", got)
			}
			if _, err := disk.Stat("/data/bans.json.damaged"); err != nil || strings.Count(out.String(), "level=WARN") != 1 {
				t.Errorf("want the damaged file kept and one warning, got %v and %s", err, &out)
			}
		})
	}
}

const legacyBans = `{"version":1,"bans":[{"id":"12D3KooWDpJ7As7BWAwRMfu1VU2WCqNjvq387JEYKDBj4kx6nXTN","reason":"by hand",
"detail":"spam","since":"2026-11-28T09:00:00Z","until":"2026-11-28T10:00:00Z","times":2}]}`

func TestBansOfFirstReleaseAreRead(t *testing.T) {
	id, _ := peer.Decode("12D3KooWDpJ7As7BWAwRMfu1VU2WCqNjvq387JEYKDBj4kx6nXTN")
	since := time.Date(2026, 11, 28, 9, 0, 0, 0, time.UTC)
	for stored, reason := range map[string]reputation.Reason{
		"by hand": reputation.ReasonManual, "no bodies": reputation.ReasonNoBlocks, "bad block": reputation.ReasonBadBlock,
	} {
		want := []reputation.Ban{{ID: id, Reason: reason, Detail: "spam", Since: since, Until: since.Add(time.Hour), Times: 2}}
		if got, err := decodeBans([]byte(strings.Replace(legacyBans, "by hand", stored, 1))); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("got %v, %v, want %v", got, err, want)
		}
	}
	if _, err := decodeBans([]byte(strings.Replace(legacyBans, `"version":1`, `"version":2`, 1))); err == nil {
		t.Error("an unknown version was read")
	}
}

func FuzzBans(f *testing.F) {
	f.Add([]byte(legacyBans))
	f.Add([]byte(`[{"id":"12D3KooWDpJ7As7BWAwRMfu1VU2WCqNjvq387JEYKDBj4kx6nXTN","reason":"bad block","detail":"","since":"2026-11-28T09:00:00Z","until":"2026-11-28T10:00:00Z","times":1}]`))
	f.Add([]byte(`[]`))
	f.Fuzz(func(t *testing.T, raw []byte) {
		bans, err := decodeBans(raw)
		if err != nil {
			return
		}
		disk := bansDisk(t)
		if err := saveList(disk, "/data", bansFile, bans); err != nil {
			return // JSON cannot encode every year
		}
		again, err := readFile(disk, "/data/bans.json", maxListBytes)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := decodeBans(again); err != nil || len(got) != len(bans) {
			t.Errorf("encoded and decoded again: want %d bans, got %d, %v", len(bans), len(got), err)
		}
	})
}

func FuzzInvitations(f *testing.F) {
	f.Add([]byte(`[{"id":"12D3KooWDpJ7As7BWAwRMfu1VU2WCqNjvq387JEYKDBj4kx6nXTN","since":"2026-11-28T09:00:00Z","until":"2026-11-28T10:00:00Z","uses":1,"joined":[]}]`))
	f.Add([]byte(`[{"until":"2026-11-28T10:00:00Z","uses":1}]`))
	f.Fuzz(func(t *testing.T, raw []byte) {
		list, err := decodeInvitations(raw)
		if err != nil {
			return
		}
		for _, i := range list {
			if _, err := peer.Decode(i.ID.String()); err != nil { // the id goes into the member list
				t.Fatalf("%q: %v", raw, err)
			}
		}
	})
}
