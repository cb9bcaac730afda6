package token

import (
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"regexp"

	"github.com/lp2pnode/lp2pnode/internal/input"
	"github.com/lp2pnode/lp2pnode/internal/safefile"
)

var tokenCharacters = regexp.MustCompile(`^[A-Za-z0-9._~-]+$`)

// isWellFormed reports whether a token is hard to guess, and whether a header and a URL can hold it as it is.
func isWellFormed(secret string) bool {
	return len(secret) >= 32 && len(secret) <= 256 && tokenCharacters.MatchString(secret)
}

// Generate returns a new token of 64 hex digits, which is also the form of a node's api.token.
func Generate() string {
	raw := make([]byte, 32)
	_, _ = rand.Read(raw) // never fails
	return hex.EncodeToString(raw)
}

// LoadFile returns the token in a file. If the file is missing, it makes one that only its owner may
// read. No error has the file's content.
func LoadFile(path string) (secret string, created bool, err error) {
	info, err := os.Stat(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		secret = Generate()
		return secret, true, safefile.Write(path, []byte(secret+"\n"), 0o600)
	case err != nil:
		return "", false, err
	case !safefile.IsFile(info.Mode()):
		return "", false, fmt.Errorf("%s %w", path, safefile.ErrNotFile)
	}
	f, err := os.Open(path)
	if err != nil {
		return "", false, err
	}
	defer f.Close()
	text, err := input.ReadAll(f, 4096)
	if err != nil {
		return "", false, fmt.Errorf("%s: %w", path, err)
	}
	if secret = input.Trim(string(text)); !isWellFormed(secret) {
		return "", false, fmt.Errorf("%s has no token: want one line of 32 to 256 letters, digits, or -._~ (name a new file, and the command makes a token)", path)
	}
	return secret, false, nil
}
