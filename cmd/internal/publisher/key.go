package publisher

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/mod/sumdb/note"

	"github.com/lp2pnode/lp2pnode/internal/input"
	"github.com/lp2pnode/lp2pnode/internal/safefile"
)

const maxKeyBytes = 4096

const maxOriginBytes = 255 // a cosignature with ML-DSA takes no more

var (
	originForm   = regexp.MustCompile(`^[!-*,-~]+$`)
	unsafeInName = regexp.MustCompile(`[^A-Za-z0-9.-]`)
)

func checkOrigin(origin string) error {
	if len(origin) > maxOriginBytes || !originForm.MatchString(origin) || strings.Contains(origin, "://") {
		return fmt.Errorf("%.100q cannot be an origin: want the URL of the directory without https://, such as north.example.org/union, in at most 255 characters of ASCII without spaces or +", origin)
	}
	return nil
}

// DefaultKeyFile returns where the key of a log is below a data directory.
func DefaultKeyFile(dataDir, origin string) string {
	return filepath.Join(dataDir, "log-keys", fmt.Sprintf("%.200s.key", unsafeInName.ReplaceAllString(origin, "_")))
}

type logKey struct {
	signer   note.Signer
	verifier note.Verifier
	public   string
}

// openKey returns the key of the log in the directory. For a new log, it makes one if there is none.
// A known log is not new, although its directory may be: witnesses would refuse another key.
func (p *Publisher) openKey(ctx context.Context, known []note.Verifier) (*logKey, error) {
	path := p.cfg.KeyFile
	if isInside(path, p.cfg.Dir) {
		return nil, stopf("the secret key %s would be published with %s: keep it outside of that directory", path, p.cfg.Dir)
	}
	published, err := p.dir.Key(ctx)
	if err != nil {
		return nil, err
	}
	published = strings.TrimSpace(published)
	if origin, _, _ := strings.Cut(published, "+"); published != "" && origin != p.cfg.Origin {
		return nil, stopf("%s has the log %.255q, and not %s: pass that origin, or choose a new directory", p.cfg.Dir, origin, p.cfg.Origin)
	}
	key, err := readKey(path)
	if errors.Is(err, fs.ErrNotExist) && published == "" {
		if slices.ContainsFunc(known, func(log note.Verifier) bool { return log.Name() == p.cfg.Origin }) {
			return nil, stopf("the policy has a key for the log %s, and its secret is not at %s: name its file, or if it is lost, choose a new origin", p.cfg.Origin, path)
		}
		key, err = makeKey(path, p.cfg.Origin)
	}
	switch {
	case errors.Is(err, fs.ErrNotExist) && published != "":
		return nil, stopf("the key of the log in %s is not at %s: name its file, or if it is lost, choose a new origin and a new directory", p.cfg.Dir, path)
	case err != nil:
		return nil, err
	case key.signer.Name() != p.cfg.Origin:
		return nil, stopf("%s is the key of the log %s, and not of %s: give each log its own key", path, key.signer.Name(), p.cfg.Origin)
	case published == "":
		return key, p.dir.SetKey(key.public)
	case published != key.public:
		return nil, stopf("the log in %s has another key than %s: name the file of that key", p.cfg.Dir, path)
	}
	return key, nil
}

// isInside reports whether a path, which need not exist, is below a directory.
func isInside(path, dir string) bool {
	top, err := os.Stat(dir)
	if err != nil {
		return false
	}
	path, _ = filepath.Abs(path)
	for ; path != filepath.Dir(path); path = filepath.Dir(path) {
		if target, err := filepath.EvalSymlinks(path); err == nil {
			path = target
		}
		if info, err := os.Stat(path); err == nil && os.SameFile(info, top) {
			return true
		}
	}
	return false
}

func makeKey(path, origin string) (*logKey, error) {
	secret, _, err := note.GenerateKey(rand.Reader, origin)
	if err == nil {
		err = safefile.MakeDirs(filepath.Dir(path), 0o700)
	}
	if err == nil {
		err = safefile.Write(path, []byte(secret+"\n"), 0o600)
	}
	if err != nil {
		return nil, err
	}
	return readKey(path)
}

func readKey(path string) (*logKey, error) {
	if info, err := os.Stat(path); err == nil && !safefile.IsFile(info.Mode()) {
		return nil, stopf("%s is no regular file: name the file with the key of the log", path)
	}
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	raw, err := input.ReadAll(f, maxKeyBytes)
	var key *logKey
	if err == nil {
		key, err = parseKey(strings.TrimSpace(string(raw)))
	}
	if err != nil {
		return nil, stopf("%s is not the key of a log (%v): want one line that begins with PRIVATE+KEY+", path, err)
	}
	return key, nil
}

// parseKey reads PRIVATE+KEY+NAME+ID+BASE64. Package note does not give the public half.
func parseKey(secret string) (key *logKey, err error) {
	key = &logKey{}
	if key.signer, err = note.NewSigner(secret); err != nil {
		return nil, err
	}
	typedSeed, _ := base64.StdEncoding.DecodeString(strings.SplitN(secret, "+", 5)[4]) // NewSigner has checked it
	public := ed25519.NewKeyFromSeed(typedSeed[1:]).Public().(ed25519.PublicKey)
	if key.public, err = note.NewEd25519VerifierKey(key.signer.Name(), public); err != nil {
		return nil, err
	}
	key.verifier, err = note.NewVerifier(key.public)
	return key, err
}
