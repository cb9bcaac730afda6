package node

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/internal/safefile/datadir"
)

// optionsPrefix begins the name of a file that Pebble adds whenever it opens a database for writing.
const optionsPrefix = "chain/OPTIONS-"

// backupChecksums is the part of backupFile that protects the small files. Earlier releases wrote none.
type backupChecksums struct {
	Files    map[string]string `json:"files,omitzero"` // the SHA-256 for each path
	Checksum string            `json:"checksum"`       // the SHA-256 of backupFile with "" in this place
}

func checksumOf(content []byte) string { return fmt.Sprintf("%x", sha256.Sum256(content)) }

// writeManifest writes backupFile with its own checksum.
func writeManifest(fs vfs.FS, dir string, manifest backupManifest) error {
	manifest.Checksum = ""
	text, err := json.MarshalIndent(manifest, "", "  ")
	if err != nil {
		return err
	}
	manifest.Checksum = checksumOf(append(text, '\n'))
	if text, err = json.MarshalIndent(manifest, "", "  "); err != nil {
		return err
	}
	return datadir.Replace(fs, fs.PathJoin(dir, backupFile), append(text, '\n'))
}

// smallFiles returns the paths in a backup that need a checksum. The tables have their own checksums,
// and the member list is signed and may be replaced by a newer one. Hidden files belong to the
// operating system, as those of macOS and NFS do, and may disappear.
func smallFiles(fs vfs.FS, dir string) ([]string, error) {
	names, err := fs.List(fs.PathJoin(dir, "chain"))
	paths := []string{GenesisFile, groupFile}
	for _, name := range names {
		if !strings.HasSuffix(name, ".sst") && !strings.HasPrefix(name, ".") {
			paths = append(paths, "chain/"+name)
		}
	}
	return paths, err
}

// checksumFiles leaves out the paths that are missing, empty or not regular files.
func checksumFiles(fs vfs.FS, dir string, paths []string) (map[string]string, error) {
	sums := map[string]string{}
	for _, path := range paths {
		info, err := fs.Stat(fs.PathJoin(dir, path))
		if err == nil && info.Mode().IsRegular() && info.Size() > 0 {
			sums[path], err = checksumFile(fs, fs.PathJoin(dir, path), info.Size())
		}
		if err != nil && !errors.Is(err, os.ErrNotExist) {
			return nil, err
		}
	}
	return sums, nil
}

func checksumFile(fs vfs.FS, path string, size int64) (string, error) {
	f, err := datadir.OpenRegular(fs, path)
	if err != nil {
		return "", err
	}
	defer f.Close()
	sum := sha256.New()
	_, err = io.Copy(sum, io.LimitReader(f, size))
	return fmt.Sprintf("%x", sum.Sum(nil)), err
}

// readChecksums returns the checksums that a backup has recorded, or nil.
func readChecksums(fs vfs.FS, dir string) (map[string]string, error) {
	raw, err := readFile(fs, fs.PathJoin(dir, backupFile), maxListBytes)
	if err != nil {
		return nil, err
	}
	var sums backupChecksums
	err = json.Unmarshal(raw, &sums)
	hasSums := sums.Files != nil || sums.Checksum != ""
	if err != nil || hasSums && sums.Checksum != checksumOf(bytes.Replace(raw, []byte(sums.Checksum), nil, 1)) {
		return nil, damagedBackup(fs.PathJoin(dir, backupFile), "does not match its checksum")
	}
	return sums.Files, nil
}

// checkSmallFiles names the first file of a backup that differs from its checksum. A backup on which
// a node of any release has run is a data directory, to which the checksums no longer apply.
func checkSmallFiles(fs vfs.FS, dir string) error {
	want, err := readChecksums(fs, dir)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if err != nil || want == nil {
		return err
	}
	paths, err := smallFiles(fs, dir)
	wasUsed := slices.ContainsFunc(paths, func(path string) bool { return strings.HasPrefix(path, optionsPrefix) && want[path] == "" })
	if err != nil || wasUsed {
		return err
	}
	got, err := checksumFiles(fs, dir, paths)
	if err != nil {
		return err
	}
	for _, path := range slices.Sorted(maps.Keys(want)) {
		switch sum, found := got[path]; {
		case found && sum != want[path]:
			return damagedBackup(fs.PathJoin(dir, path), "does not match its checksum")
		case !found:
			return damagedBackup(fs.PathJoin(dir, path), "is missing or empty")
		}
	}
	return nil
}

func damagedBackup(path, fault string) error {
	return fmt.Errorf("the backup is damaged: %s %s (check its disk and restore another backup; if there is none, see lp2pnode help repair)", path, fault)
}
