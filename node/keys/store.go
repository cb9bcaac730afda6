package keys

import (
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/input"
	"github.com/lp2pnode/lp2pnode/internal/safefile"
)

const (
	extension  = ".json"
	workFactor = 18 // 256 MiB and about a second for each guess
)

// Errors of a Store. Most name the key or the file.
var (
	ErrName     = errors.New("want a key's name of 1 to 64 characters a-z, 0-9, - and _, or an address")
	ErrNotFound = errors.New("no such key")
	ErrExists   = errors.New("keys are never replaced")
	// ErrDamaged means that a file is not as the store wrote it.
	ErrDamaged = errors.New("damaged key file")
	// ErrPermissions means that other users may read or change a file.
	ErrPermissions = errors.New("other users may read or change it")
)

// Store is a directory of keys. It is safe for concurrent use, also by several
// processes. Methods that take an id accept a key's name or its address.
type Store struct {
	// WorkFactor is log2 of scrypt's N for new keys. Tests lower it.
	WorkFactor int
	dir        string
}

// Entry describes a stored key.
type Entry struct {
	Name      string        `json:"name"`
	Address   chain.Address `json:"address"`
	Encrypted bool          `json:"encrypted"`
	File      string        `json:"file"`
	Age       string        `json:"-"` // the key as armored age text, if it is encrypted

	SSHAgent bool `json:"ssh_agent,omitempty"` // ssh-agent holds the secret, and the file has only the address
}

// Open returns the store in dir. Add creates the directory.
func Open(dir string) *Store { return &Store{WorkFactor: workFactor, dir: dir} }

// Dir returns the directory.
func (s *Store) Dir() string { return s.dir }

// CheckName returns an error if Add cannot store a key under this name.
func (s *Store) CheckName(name string) error {
	if !validName.MatchString(name) {
		return fmt.Errorf("%w, got %.60q", ErrName, name)
	}
	if err := s.checkDir(); err != nil {
		return err
	}
	if _, err := os.Lstat(s.path(name)); err == nil {
		return fmt.Errorf("there is a key named %s in %s: %w, so choose another name", name, s.dir, ErrExists)
	}
	return nil
}

// Add stores a key, encrypted unless the passphrase is zero. Errors match ErrName or
// ErrPermissions, or ErrExists if the store has the name or the key, or come from the disk.
func (s *Store) Add(name string, k Key, passphrase Passphrase) (Entry, error) {
	err := s.checkNew(name, k.address)
	if err != nil {
		return Entry{}, err
	}
	f := keyFile{Address: k.address}
	if passphrase.IsZero() {
		f.Key = k.Text()
	} else if f.Age, err = encrypt(k, passphrase, s.WorkFactor); err != nil {
		return Entry{}, fmt.Errorf("encrypt key: %w", err)
	}
	return s.write(name, f)
}

// checkNew returns an error if the store has the name or the key.
func (s *Store) checkNew(name string, address chain.Address) error {
	if err := s.CheckName(name); err != nil {
		return err
	}
	if stored, err := s.find(address); err == nil {
		return fmt.Errorf("key %s is stored as %s: %w", address, stored.Name, ErrExists)
	}
	return nil
}

func (s *Store) write(name string, f keyFile) (Entry, error) {
	text, err := json.Marshal(f, jsontext.WithIndent("  "))
	if err != nil {
		return Entry{}, err
	}
	if err = os.MkdirAll(s.dir, 0o700); err == nil {
		err = safefile.SyncDir(filepath.Dir(s.dir))
	}
	if err != nil {
		return Entry{}, fmt.Errorf("create the directory of keys: %w", err)
	}
	if err := safefile.Write(s.path(name), append(text, '\n'), 0o600); errors.Is(err, safefile.ErrExists) {
		return Entry{}, fmt.Errorf("another process has just stored key %s: %w", name, ErrExists)
	} else if err != nil {
		return Entry{}, fmt.Errorf("write key %s: %w", name, err)
	}
	return s.entry(name, f), nil
}

// List returns all keys by name, and an error for each file that it cannot read.
func (s *Store) List() (entries []Entry, errs []error) {
	if err := s.checkDir(); err != nil {
		return nil, []error{err}
	}
	files, err := os.ReadDir(s.dir) // sorted
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	} else if err != nil {
		return nil, []error{err}
	}
	for _, file := range files {
		name, isKey := strings.CutSuffix(file.Name(), extension)
		if !isKey || strings.HasPrefix(name, ".") {
			continue
		}
		if f, err := s.read(name); err != nil {
			errs = append(errs, err)
		} else {
			entries = append(entries, s.entry(name, f))
		}
	}
	return entries, errs
}

// Get returns the entry of a key. Errors match ErrName, ErrNotFound, ErrDamaged or ErrPermissions.
func (s *Store) Get(id string) (Entry, error) {
	if address, err := chain.ParseAddress(id); err == nil {
		return s.find(address)
	}
	if !validName.MatchString(id) {
		return Entry{}, fmt.Errorf("%w, got %.60q", ErrName, id)
	}
	if err := s.checkDir(); err != nil {
		return Entry{}, err
	}
	f, err := s.read(id)
	return s.entry(id, f), err
}

// Unlock returns a key itself. It ignores the passphrase of a key that is not
// encrypted. Errors are those of Get, ErrLocked, ErrWrongPassphrase and ErrInAgent.
func (s *Store) Unlock(id string, passphrase Passphrase) (Key, error) {
	entry, err := s.Get(id)
	if err != nil {
		return Key{}, err
	}
	f, err := s.read(entry.Name)
	if err != nil {
		return Key{}, err
	}
	k, err := f.key(passphrase)
	if errors.Is(err, ErrNotKey) {
		return Key{}, damaged(entry.File, err)
	}
	if err != nil {
		return Key{}, fmt.Errorf("key %s: %w", entry.Name, err)
	}
	return k, nil
}

// find returns the key of an address. If it is not found, the error includes the
// first file that could not be read, because the key may be there.
func (s *Store) find(address chain.Address) (Entry, error) {
	entries, errs := s.List()
	for _, entry := range entries {
		if entry.Address == address {
			return entry, nil
		}
	}
	err := fmt.Errorf("%w: %s in %s", ErrNotFound, address, s.dir)
	if len(errs) > 0 {
		err = fmt.Errorf("%w; but %w", err, errs[0])
	}
	return Entry{}, err
}

// read reads the file of one key, and checks the key if it is not encrypted.
func (s *Store) read(name string) (keyFile, error) {
	path := s.path(name)
	if !validName.MatchString(name) {
		return keyFile{}, damaged(path, errors.New("its name is not a key's"))
	}
	raw, err := readPrivate(path, MaxBytes)
	if errors.Is(err, fs.ErrNotExist) {
		return keyFile{}, fmt.Errorf("%w: %s in %s", ErrNotFound, name, s.dir)
	} else if err != nil {
		return keyFile{}, err
	}
	f, err := parseFile(raw)
	if err == nil && f.Key != "" {
		_, err = f.key(Passphrase{})
	}
	if err != nil {
		return keyFile{}, damaged(path, err)
	}
	return f, nil
}

func damaged(path string, err error) error {
	return fmt.Errorf("%w %s: %w; restore it from a copy", ErrDamaged, path, err)
}

func (s *Store) entry(name string, f keyFile) Entry {
	return Entry{Name: name, Address: f.Address, Encrypted: f.Age != "", File: s.path(name), Age: f.Age, SSHAgent: f.SSHAgent}
}

func (s *Store) path(name string) string { return filepath.Join(s.dir, name+extension) }

// checkDir returns what is wrong with the directory; nothing if it does not exist.
func (s *Store) checkDir() error {
	info, err := os.Stat(s.dir)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return err
	case !info.IsDir():
		return fmt.Errorf("%s: want a directory of keys, got a file", s.dir)
	}
	return checkPermissions(s.dir, info)
}

// validName matches names that are safe in every file system and shell. The
// capital letters of an address do not match.
var validName = regexp.MustCompile(`^[a-z0-9][a-z0-9_-]{0,63}$`)

// keyFile is the content of a file: the address, and one of Age, Key and SSHAgent.
type keyFile struct {
	Address chain.Address `json:"address"`
	Age     string        `json:"age,omitempty"` // armored
	Key     string        `json:"key,omitempty"` // Key.Text

	SSHAgent bool `json:"ssh_agent,omitzero"`
}

// parseFile reads a keyFile. Its errors quote nothing.
func parseFile(raw []byte) (keyFile, error) {
	var f keyFile
	if json.Unmarshal(input.Text(raw), &f, json.RejectUnknownMembers(true)) != nil {
		return keyFile{}, errors.New("it is not JSON with an address and a key")
	}
	if f.SSHAgent && f.Address != "" && f.Age+f.Key == "" {
		return f, nil
	}
	if f.SSHAgent || f.Address == "" || (f.Age == "") == (f.Key == "") {
		return keyFile{}, errors.New("want an address and one of age and key")
	}
	return f, nil
}

// key returns the key itself. It fails if the address is another key's, because
// somebody may have replaced it.
func (f keyFile) key(passphrase Passphrase) (k Key, err error) {
	if f.SSHAgent {
		return Key{}, ErrInAgent
	}
	if f.Age != "" {
		k, err = decrypt([]byte(strings.TrimSpace(f.Age)), passphrase)
	} else {
		k, err = decodePlain([]byte(f.Key))
	}
	if err == nil && k.address != f.Address {
		return Key{}, fmt.Errorf("%w: the address %s beside it belongs to another", ErrNotKey, f.Address)
	}
	return k, err
}

// readPrivate reads a file of at most limit bytes that only its owner may read or
// change.
func readPrivate(path string, limit int64) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	if err := checkPermissions(path, info); err != nil {
		return nil, err
	}
	raw, err := io.ReadAll(io.LimitReader(f, limit+1))
	if err == nil && int64(len(raw)) > limit {
		err = fmt.Errorf("read %s: want at most %d bytes", path, limit)
	}
	return raw, err
}

// checkPermissions rejects a file or directory that other users may open. Pipes have no
// owner, and Windows has no such permissions.
func checkPermissions(path string, info fs.FileInfo) error {
	mode := info.Mode()
	if runtime.GOOS == "windows" || mode.Perm()&0o077 == 0 || (!mode.IsRegular() && !mode.IsDir()) || isMountedSecret(path, info) || isPrivateByACL(path) {
		return nil
	}
	if isReadOnlyMount(path) {
		return fmt.Errorf("%s: %w (mode %04o); mount it with mode 0400, or with 0440 and a group of this process", path, ErrPermissions, mode.Perm())
	}
	fix := "chmod 600"
	if mode.IsDir() {
		fix = "chmod 700"
	}
	if isForeign(info) && os.Geteuid() != 0 {
		return fmt.Errorf("%s: %w (mode %04o); its owner has to give it to a group of this process, and run: chmod o= %s", path, ErrPermissions, mode.Perm(), quotePath(path))
	}
	return fmt.Errorf("%s: %w (mode %04o); run: %s %s", path, ErrPermissions, mode.Perm(), fix, quotePath(path))
}

// quotePath returns a path for a suggested command, which must not take it for a flag.
func quotePath(path string) string {
	if strings.HasPrefix(path, "-") {
		path = "./" + path
	}
	return input.Quote(path)
}
