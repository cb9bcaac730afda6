package archive_test

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/api/client/archive"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/internal/records/logtest"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// night records a version, and returns it with its changes.
func night(t *testing.T, s archive.Sender, dir, folder string) (v *archive.Version, changes []string, err error) {
	v, err = archive.RecordVersion(t.Context(), s, dir, folder, archive.Options{}, func(d record.Difference) {
		changes = append(changes, fmt.Sprint(d.Change, " ", d.Path))
	})
	return v, changes, err
}

func mustNight(t *testing.T, s archive.Sender, dir, folder string) *archive.Version {
	t.Helper()
	v, _, err := night(t, s, dir, folder)
	if err != nil {
		t.Fatal(err)
	}
	return v
}

func changesBetween(before, after map[string]string) (changes []string) {
	both := maps.Clone(before)
	maps.Copy(both, after)
	for _, path := range slices.Sorted(maps.Keys(both)) {
		switch {
		case before[path] == "":
			changes = append(changes, "new "+path)
		case after[path] == "":
			changes = append(changes, "missing "+path)
		case before[path] != after[path]:
			changes = append(changes, "changed "+path)
		}
	}
	return changes
}

func TestThirtyNightsVerifyAndKeepFirstDates(t *testing.T) {
	random, n := rand.New(rand.NewPCG(39, 3)), logtest.NewNotary("a", 1)
	dir, folder := t.TempDir(), filepath.Join(t.TempDir(), "receipts")
	state, since := map[string]string{"fixed": "0"}, map[string]*archive.Version{}
	states, recorded := map[string]map[string]string{}, map[string]string{}
	for number := range 30 {
		for range random.IntN(4) { // few paths and contents, so files return to earlier ones
			path := fmt.Sprintf("d%d%s", random.IntN(2), []string{".txt", "/a", "/b", "/s/c"}[random.IntN(4)])
			if state[path] = []string{"", "1", "2"}[random.IntN(3)]; state[path] == "" {
				delete(state, path)
				_ = os.Remove(filepath.Join(dir, path)) // it may not exist
			}
		}
		v, changes, err := night(t, n, logtest.Write(t, dir, state), folder)
		wantError(t, err, nil)
		expected := changesBetween(recorded, state)
		want(t, v.File == v.Earlier, len(expected) == 0)
		want(t, int(v.Added+v.Changed+v.Deleted), len(expected))
		if number > 0 {
			want(t, fmt.Sprint(changes), fmt.Sprint(expected))
		}
		for path := range state {
			if recorded[path] != state[path] {
				since[path] = v
			}
		}
		recorded = maps.Clone(state)
		states[v.File] = recorded
	}
	want(t, len(must(os.ReadDir(folder))), len(states))
	want(t, len(states) > 15 && len(states) < 30 && len(since) > len(state), true)
	for file, files := range states {
		want(t, logtest.Verify(t, file, logtest.Write(t, t.TempDir(), files)), "VALID")
		want(t, logtest.Verify(t, file, dir) == "VALID", maps.Equal(files, state))
	}
	want(t, logtest.Verify(t, folder, dir), "VALID")
	for path, v := range since { // also those that were deleted
		want(t, must(archive.FirstVersion(t.Context(), folder, path, nil)), v.File)
		proof := must(archive.Extract(t.Context(), folder, path))
		want(t, bytes.Contains(proof, v.Receipt.Canonical()), true)
		files := logtest.Write(t, t.TempDir(), map[string]string{"proof": string(proof), path: states[v.File][path]})
		want(t, logtest.Verify(t, filepath.Join(files, "proof"), filepath.Join(files, path)), "VALID")
	}
}

func TestInterruptedNightIsFinishedFirst(t *testing.T) {
	dir, folder, n := logtest.Write(t, t.TempDir(), map[string]string{"a": "1"}), t.TempDir(), logtest.NewNotary("a", 1)
	n.Away.Store(true)
	first, _, err := night(t, n, dir, folder)
	wantError(t, err, client.ErrUndecided)
	want(t, logtest.Verify(t, folder, dir), "NOT PROVED YET")
	_, _, err = night(t, n, logtest.Write(t, dir, map[string]string{"b": "2"}), folder)
	wantError(t, err, client.ErrUndecided)
	logtest.Write(t, folder, map[string]string{"next.lp2p-partial": "of a killed call", filepath.Base(first.File): string(must(os.ReadFile(first.File))) + `{"finality":`})
	n.Away.Store(false)
	second := mustNight(t, n, dir, folder)
	want(t, fmt.Sprint(len(n.Records), len(must(os.ReadDir(folder))), second.Added), "2 2 1")
	want(t, logtest.Verify(t, first.File, filepath.Join(dir, "a")), "VALID")
	renewed := mustNight(t, logtest.NewNotary("a", 2), dir, folder) // the old key may be stolen
	want(t, fmt.Sprint(renewed.Earlier == second.File, renewed.File == second.File, renewed.New), "true false 0")
	_, _, err = night(t, logtest.NewNotary("b", 1), dir, folder)
	wantError(t, err, archive.ErrExists)
	logtest.Write(t, dir, map[string]string{"c": "3"})
	mustNight(t, logtest.NewNotary("a", 2), dir, folder)
	want(t, must(archive.FirstVersion(t.Context(), folder, "a", nil)), first.File)
}

func TestFolderIsErasedWholeAndSurvivesDamage(t *testing.T) {
	dir, folder, n := logtest.Write(t, t.TempDir(), map[string]string{"kept": "1"}), t.TempDir(), logtest.NewNotary("a", 1)
	var files []string
	for i := range 5 {
		files = append(files, mustNight(t, n, logtest.Write(t, dir, map[string]string{"secret": fmt.Sprint(i)}), folder).File)
	}
	mentions := func() (n int) {
		for _, e := range must(os.ReadDir(folder)) {
			n += bytes.Count(must(os.ReadFile(filepath.Join(folder, e.Name()))), []byte("secret"))
		}
		return n
	}
	wantError(t, archive.Erase(t.Context(), folder, "secret", "other"), archive.ErrNoItem)
	want(t, mentions(), 5)
	damage := func(file string) {
		wantError(t, os.WriteFile(file, bytes.Replace(must(os.ReadFile(file)), []byte("kept"), []byte("kepd"), 1), 0o600), nil)
	}
	damage(files[2])
	var skipped []error
	want(t, must(archive.FirstVersion(t.Context(), folder, "kept", func(err error) { skipped = append(skipped, err) })), files[0])
	want(t, len(skipped), 1)
	logtest.Write(t, folder, map[string]string{"next.lp2p-partial": "secret"})
	want(t, strings.Contains(fmt.Sprint(archive.Erase(t.Context(), folder, "secret")), files[2]+" is damaged"), true)
	want(t, mentions(), 1)
	wantError(t, os.Remove(filepath.Join(dir, "secret")), nil)
	want(t, mustNight(t, n, dir, folder).File, files[4])
	want(t, logtest.Verify(t, files[0], dir, record.CodeErased), "VALID")
	damage(files[4])
	_, _, err := night(t, n, dir, folder)
	want(t, strings.Contains(fmt.Sprint(err), "move it out of the folder") && len(n.Records) == 5, true)
}

func TestPatternsLeaveOutFilesAndTheFolderOfReceipts(t *testing.T) {
	dir, n := logtest.Write(t, t.TempDir(), map[string]string{"a": "1", "sub/.DS_Store": "x"}), logtest.NewNotary("a", 1)
	folder, old := filepath.Join(dir, "sub", "receipts"), filepath.Join(t.TempDir(), "old")
	must(archive.Record(t.Context(), n, dir, old, archive.Options{}))
	for _, wrong := range []string{folder, dir, old, filepath.Join(old+"x", "y")} {
		_, _, err := night(t, n, dir, wrong)
		wantError(t, err, archive.ErrFolder)
	}
	_, _, err := night(t, n, logtest.Write(t, dir, map[string]string{".lp2pignore": "!a"}), folder)
	wantError(t, err, archive.ErrPatterns)
	first := mustNight(t, n, logtest.Write(t, dir, map[string]string{".lp2pignore": ".*\n/sub/receipts/\n"}), folder)
	want(t, first.Items, 2)
	want(t, mustNight(t, n, logtest.Write(t, dir, map[string]string{"sub/.DS_Store": "y"}), folder).File, first.File)
	want(t, logtest.Verify(t, folder, dir), "VALID")
	proof := logtest.Write(t, t.TempDir(), map[string]string{"p": string(must(archive.Extract(t.Context(), old, "sub/.DS_Store")))})
	want(t, logtest.Verify(t, filepath.Join(proof, "p"), dir), "NOT VALID, changed sub/.DS_Store") // patterns are only for whole archives
	want(t, logtest.Verify(t, folder, logtest.Write(t, dir, map[string]string{".lp2pignore": ".*\n/sub\nforged", "forged": ""})), "NOT VALID, changed .lp2pignore")
}

func TestDirectoryBelowTheLimitOfDepthIsLeftOut(t *testing.T) {
	tier.Need(t, tier.Processes)
	deep := strings.Repeat("d/", 1001)
	dir, out, n := logtest.Write(t, t.TempDir(), map[string]string{"a": "1", "locked": "2", "z": "3"}), t.TempDir(), logtest.NewNotary("a", 1)
	folder := filepath.Join(out, "f")
	mustNight(t, n, dir, folder)
	logtest.Write(t, dir, map[string]string{deep + "x": "", deep[2:] + "y": ""})
	v, _, err := night(t, n, dir, folder)
	wantError(t, err, archive.ErrIncomplete)
	want(t, fmt.Sprint(v.Items, v.Added), "4 1")
	want(t, logtest.Verify(t, folder, dir), "NOT PROVED YET, left_out "+deep+"x")
	v, _, err = night(t, n, dir, folder)
	want(t, errors.Is(err, archive.ErrIncomplete) && v.File == v.Earlier, true)
	wantError(t, os.Rename(filepath.Join(dir, "d"), filepath.Join(out, "d")), nil)
	want(t, logtest.Verify(t, folder, dir), "NOT VALID, missing "+deep[2:]+"y")
}

func TestFileThatRecordCouldNotReadIsNoForgery(t *testing.T) {
	dir, out, n := logtest.Write(t, t.TempDir(), map[string]string{"a": "1", "locked": "2", "z": "3"}), t.TempDir(), logtest.NewNotary("a", 1)
	receipt, folder, locked := filepath.Join(out, "r"), filepath.Join(out, "f"), filepath.Join(dir, "locked")
	mustNight(t, n, dir, folder)
	wantError(t, os.Chmod(locked, 0), nil)
	if _, err := os.ReadFile(locked); err == nil {
		t.Skip("NOT TESTED: this user can read every file")
	}
	_, _, err := night(t, n, dir, folder)
	want(t, strings.Contains(fmt.Sprint(err), "would lose its date") && len(must(os.ReadDir(folder))) == 1, true)
	for range 2 {
		result, err := archive.Record(t.Context(), n, dir, receipt, archive.Options{})
		want(t, errors.Is(err, archive.ErrIncomplete) && result.Items == 2, true)
	}
	want(t, logtest.Verify(t, receipt, dir), "NOT PROVED YET, unreadable locked")
	wantError(t, os.Chmod(locked, 0o600), nil)
	want(t, logtest.Verify(t, receipt, dir), "NOT PROVED YET, left_out locked")
	wantError(t, os.Remove(locked), nil)
	want(t, logtest.Verify(t, receipt, dir), "VALID")
}
