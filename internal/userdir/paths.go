package userdir

import (
	"encoding/json/v2"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/lp2pnode/lp2pnode/internal/safefile"
)

// The names by which a data directory is recognised.
const (
	databaseName = "chain"
	keysName     = "keys"
	nodeKeyName  = "node.key"
	manifestName = "backup.json"
	tokenName    = "api.token"
)

const maxManifestBytes = 64 << 10

func exists(path ...string) bool {
	_, err := os.Stat(filepath.Join(path...))
	return err == nil
}

// isNode reports whether a node has run in a directory.
func isNode(dir string) bool {
	return exists(dir, databaseName) && (exists(dir, nodeKeyName) || exists(dir, "genesis.json"))
}

// IsSnapshot reports whether a directory is a snapshot on which no node has run. The manifest of a data directory
// that was restored from a snapshot lists no files.
func IsSnapshot(dir string) bool {
	var manifest struct {
		Snapshot bool              `json:"snapshot"`
		Files    map[string]string `json:"files"`
	}
	raw, _ := safefile.ReadFile(filepath.Join(dir, manifestName), maxManifestBytes) // Most directories have none.
	isDescribed := json.Unmarshal(raw, &manifest) == nil && manifest.Snapshot && manifest.Files != nil
	return isDescribed && !exists(dir, tokenName)
}

// HasIdentity reports whether a directory has a node key of its own, unlike a backup. A miner's snapshot has only a copy.
func HasIdentity(dir string) bool { return exists(dir, nodeKeyName) && !IsSnapshot(dir) }

// IsUsed reports whether a directory has any of the things for which the program creates one.
func IsUsed(dir string) bool {
	return slices.ContainsFunc([]string{databaseName, keysName, nodeKeyName, "genesis.json"}, func(name string) bool { return exists(dir, name) })
}

// Same reports whether two paths lead to one directory.
func Same(a, b string) bool {
	if a == b {
		return true
	}
	first, errFirst := os.Stat(a)
	second, errSecond := os.Stat(b)
	return errFirst == nil && errSecond == nil && os.SameFile(first, second)
}

// ResolveDirectory returns the data directory that a path in a configuration file means. A relative path
// starts from base, the directory of that file. Releases took it from the working directory, so one that
// exists there stays, unless it is unused and the other one is not.
func ResolveDirectory(path, base string) string {
	if path == "" || filepath.IsAbs(path) || IsUsed(path) {
		return path
	}
	if beside := filepath.Join(base, path); IsUsed(beside) || !exists(path) {
		return beside
	}
	return path
}

// ResolveFile is ResolveDirectory for a file that is to be read.
func ResolveFile(path, base string) string {
	if path == "" || filepath.IsAbs(path) || exists(path) || !exists(base, path) {
		return path
	}
	return filepath.Join(base, path)
}

// unexpanded matches a path with something that a shell would have replaced or removed, but that a
// configuration file or a service manager passes on, or with a flag in place of the value.
var unexpanded = regexp.MustCompile(`^(--\w|~\w|["'])|(^|[/\\])(\$[{A-Za-z_]|%\w+%|%h([/\\]|$))`)

// CheckNew returns an error if a path would become a new data directory, although it is probably a mistake.
// dir is the absolute path, and written is the path as the user has given it. A directory that is in use
// already is never refused.
func CheckNew(dir, written string) error {
	if IsUsed(dir) {
		return nil
	}
	if !exists(dir) && unexpanded.MatchString(written) {
		return fmt.Errorf("%.120q does not exist, and looks like a variable, a flag or a quoted text: write out the path, or create %s first if you mean that", written, dir)
	}
	if owner := ownerOf(dir); owner != "" {
		return fmt.Errorf("%s is a part of the data directory %s: pass that directory, or a path outside it", dir, owner)
	}
	entries, _ := os.ReadDir(dir) // One that is missing or cannot be listed shows no node.
	for _, entry := range entries {
		if inner := filepath.Join(dir, entry.Name()); isNode(inner) && HasIdentity(inner) {
			return fmt.Errorf("%s is not a data directory, but contains the data directory %s: pass that directory, or a new one", dir, inner)
		}
	}
	return nil
}

// ownerOf returns the data directory in whose database or keys a path lies, or "".
func ownerOf(path string) string {
	if resolved, err := filepath.EvalSymlinks(path); err == nil {
		path = resolved
	}
	for parent := filepath.Dir(path); parent != path; parent = filepath.Dir(path) {
		name := filepath.Base(path)
		isPart := name == keysName || name == databaseName || strings.HasPrefix(name, databaseName+".")
		if isPart && isNode(parent) {
			return parent
		}
		path = parent
	}
	return ""
}
