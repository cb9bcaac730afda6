package token

import (
	"encoding/hex"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"

	"github.com/lp2pnode/lp2pnode/internal/input"
	"github.com/lp2pnode/lp2pnode/internal/safefile"
)

// Local returns the API token of a data directory if url names the node that uses it, and "" if not.
// No other server may learn the token, so send it only to nodeURL. That differs from a url with the
// name localhost, which stands for two addresses: another program may listen on the other one.
func Local(dir, url string) (secret, nodeURL string) {
	var holder struct{ API string }
	if dir == "" || json.Unmarshal(readSmall(filepath.Join(dir, "node.json")), &holder) != nil {
		return "", ""
	}
	byName := strings.NewReplacer("//127.0.0.1:", "//localhost:", "//[::1]:", "//localhost:").Replace(holder.API)
	if url != holder.API && url != byName {
		return "", ""
	}
	secret = input.Token(string(readSmall(filepath.Join(dir, "api.token"))))
	if raw, err := hex.DecodeString(secret); err != nil || len(raw) != 32 { // other content never leaves the machine
		return "", ""
	}
	return secret, holder.API
}

// readSmall returns the text of a small regular file, or nil.
func readSmall(path string) []byte {
	if info, err := os.Stat(path); err != nil || !safefile.IsFile(info.Mode()) {
		return nil
	}
	f, err := safefile.RetryOpen(func() (*os.File, error) { return os.Open(path) })
	if err != nil {
		return nil
	}
	defer f.Close()
	text, _ := input.ReadAll(f, 4096) // nil if it fails
	return text
}
