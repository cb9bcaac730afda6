package keys

import (
	"errors"
	"fmt"
	"log/slog"

	"github.com/lp2pnode/lp2pnode/node/newfile"
)

// ErrRights is the name of ErrPermissions in release d2e1cd1.
//
// Deprecated: Use ErrPermissions.
var ErrRights = ErrPermissions

// ErrNotEncrypted means that Export found a key without a passphrase.
//
// Deprecated: Use Entry.Encrypted.
var ErrNotEncrypted = errors.New("it is not encrypted")

// Encrypted reports whether Decode needs a passphrase for raw.
//
// Deprecated: Call Decode without a passphrase, and check for ErrLocked.
func Encrypted(raw []byte) bool {
	_, err := Decode(raw, Passphrase{})
	return errors.Is(err, ErrLocked)
}

// WriteNew writes a new file that only its owner may read. If the file exists, the error matches
// ErrExists.
//
// Deprecated: Use newfile.Write.
func WriteNew(path string, raw []byte) error {
	err := newfile.Write(path, raw, 0o600)
	if errors.Is(err, newfile.ErrExists) {
		return fmt.Errorf("%s exists: %w", path, ErrExists)
	}
	return err
}

// Free is the name of CheckName in release d2e1cd1.
//
// Deprecated: Use CheckName.
func (s *Store) Free(name string) error { return s.CheckName(name) }

// New generates a key and stores it.
//
// Deprecated: Use Generate and Add.
func (s *Store) New(name string, passphrase Passphrase) (Entry, error) {
	return s.Add(name, Generate(), passphrase)
}

// Import decodes a key with one passphrase, and stores it with another.
//
// Deprecated: Use Decode and Add.
func (s *Store) Import(name string, raw []byte, decryptWith, encryptWith Passphrase) (Entry, error) {
	if err := s.CheckName(name); err != nil {
		return Entry{}, err
	}
	k, err := Decode(raw, decryptWith)
	if err != nil {
		return Entry{}, err
	}
	return s.Add(name, k, encryptWith)
}

// Export returns a key as age text. Errors are those of Get, and ErrNotEncrypted.
//
// Deprecated: Use Get and Entry.Age.
func (s *Store) Export(id string) (string, error) {
	entry, err := s.Get(id)
	if err == nil && !entry.Encrypted {
		err = fmt.Errorf("key %s: %w", entry.Name, ErrNotEncrypted)
	}
	return entry.Age, err
}

// String implements fmt.Stringer without the secret.
//
// Deprecated: Use fmt.Sprint.
func (r redacted) String() string { return "redacted " + string(r) }

// GoString implements fmt.GoStringer without the secret.
//
// Deprecated: Use fmt.Sprint.
func (r redacted) GoString() string { return r.String() }

// LogValue implements slog.LogValuer without the secret.
//
// Deprecated: Pass the value itself to slog.
func (r redacted) LogValue() slog.Value { return slog.StringValue(r.String()) }
