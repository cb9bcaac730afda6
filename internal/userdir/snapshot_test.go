package userdir

import (
	"os"
	"path/filepath"
	"testing"
)

func TestOnlyAChainWithItsOwnKeyKeepsItsParentFromBecomingADataDirectory(t *testing.T) {
	const ofSnapshot = `{"snapshot":true,"files":{"genesis.json":"00"}}`
	for name, c := range map[string]struct {
		files    []string
		manifest string
		isNode   bool
	}{
		"a node":                {[]string{"chain", "node.key"}, "", true},
		"only a key":            {[]string{"node.key"}, "", false},
		"a miner's snapshot":    {[]string{"chain", "node.key"}, ofSnapshot, false},
		"a snapshot in use":     {[]string{"chain", "node.key", "api.token"}, ofSnapshot, true},
		"a restored snapshot":   {[]string{"chain", "node.key"}, `{"snapshot":true}`, true},
		"a backup":              {[]string{"chain", "genesis.json"}, `{"files":{}}`, false},
		"a backup with its key": {[]string{"chain", "node.key"}, `{"files":{}}`, true},
	} {
		inner := t.TempDir()
		for _, file := range append(c.files, "backup.json") {
			if err := os.WriteFile(filepath.Join(inner, file), []byte(c.manifest), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		parent := t.TempDir()
		if err := os.Rename(inner, filepath.Join(parent, "inner")); err != nil {
			t.Fatal(err)
		}
		if err := CheckNew(parent, parent); (err != nil) != c.isNode {
			t.Errorf("%s: want a refusal: %v; got %v", name, c.isNode, err)
		}
	}
}
