package keys

import (
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/lp2pnode/lp2pnode/internal/input"
	"github.com/lp2pnode/lp2pnode/internal/stricttext"
)

// ReadPassphrase reads a passphrase from a private file or a pipe. It is the one line that is not
// blank, with its spaces. The file may be UTF-8, or UTF-16 with a byte order mark.
func ReadPassphrase(path string) (Passphrase, error) {
	raw, err := readPrivate(path, 4*maxPassphraseBytes)
	if err != nil {
		return Passphrase{}, err
	}
	literal := strings.TrimSuffix(strings.TrimSuffix(string(raw), "\n"), "\r")
	text, err := stricttext.Text(raw)
	if err != nil && strings.ContainsAny(literal, "\r\n") {
		return Passphrase{}, fmt.Errorf("%s: %w", path, err)
	} else if err != nil {
		text = raw // random bytes
	}
	line := ""
	for _, next := range strings.FieldsFunc(string(text), func(c rune) bool { return c == '\r' || c == '\n' }) {
		if input.Trim(line) == "" {
			line = next
		} else if input.Trim(next) != "" {
			return Passphrase{}, fmt.Errorf("%s: want the passphrase in one line, got several", path)
		}
	}
	oneLine := !strings.ContainsAny(literal, "\r\n")
	if line == "" && oneLine {
		line = literal // only a mark, which may be the passphrase of a key
	}
	p, err := NewPassphrase(line)
	if err != nil {
		return Passphrase{}, fmt.Errorf("%s: %w", path, err)
	}
	if oneLine {
		p.literal = &literal
	}
	return p, nil
}

// IsText reports whether people can type p: it is UTF-8 without a zero byte, and more than a byte order mark.
func (p Passphrase) IsText() bool {
	if p.IsZero() {
		return true
	}
	return utf8.ValidString(*p.text) && !strings.Contains(*p.text, "\x00") && strings.Trim(*p.text, "\uFEFF") != ""
}
