package userdir

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/lp2pnode/lp2pnode/internal/safefile"
)

// The words with which the lines of a ChoiceFile begin. An absolute path follows each.
const (
	useWord      = "use"
	useEndedWord = "use-ended"
	forgetWord   = "forget"
)

// Choice is what the user has decided about the data directories of this machine.
type Choice struct {
	Dir      string // the directory that replaces the default one, or ""
	HadEnded bool   // its ledger had ended when the user chose it

	// IsImplied says that Dir comes from HandedOverTo. A ChoiceFile never has such a choice.
	IsImplied bool

	// Forgotten are directories that would count without being remembered, because of where they lie.
	Forgotten []string
}

// ChoiceFile returns the file with the user's Choice, or "" if there is no home directory. It is not a part of
// the ListFile, because earlier releases rewrite that file without the lines that they do not know.
func ChoiceFile(getenv func(string) string) string {
	if dir := Data(getenv); dir != "" {
		return dir + ".choice"
	}
	return ""
}

// ReadChoice returns the choice in a ChoiceFile, which is empty if no such file can be seen. A file that
// cannot be understood is an error, because ignoring it would select another chain. The choice then has what
// the other lines say.
func ReadChoice(file string) (Choice, error) {
	if !exists(file) {
		return Choice{}, nil
	}
	text, err := readText(file)
	if err != nil {
		return Choice{}, fmt.Errorf("cannot read %s: %w", file, err)
	}
	c, err := parseChoice(text)
	if err != nil {
		return c, fmt.Errorf("%s: %w", file, err)
	}
	return c, nil
}

func parseChoice(text string) (c Choice, first error) {
	text = strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(text)
	for i, line := range strings.Split(text, "\n") {
		if err := c.addLine(strings.TrimSpace(line)); err != nil && first == nil {
			first = fmt.Errorf("line %d: %w", i+1, err)
		}
	}
	return c, first
}

func (c *Choice) addLine(line string) error {
	if line == "" || strings.HasPrefix(line, "#") {
		return nil
	}
	word := strings.Fields(line)[0]
	dir := filepath.Clean(strings.TrimSpace(strings.TrimPrefix(line, word)))
	switch {
	case !fitsList(dir), !slices.Contains([]string{useWord, useEndedWord, forgetWord}, word):
		return fmt.Errorf("want %s or %s and an absolute path, got %.120q", useWord, forgetWord, line)
	case word == forgetWord:
		c.Forgotten = append(c.Forgotten, dir)
	case c.Dir != "" && c.Dir != dir:
		return errors.New("a second directory is chosen")
	default:
		c.Dir = dir
		c.HadEnded = word == useEndedWord
	}
	return nil
}

func (c Choice) format() (text []byte) {
	switch {
	case c.Dir == "":
	case c.HadEnded:
		text = fmt.Appendln(text, useEndedWord, c.Dir)
	default:
		text = fmt.Appendln(text, useWord, c.Dir)
	}
	for _, dir := range c.Forgotten {
		text = fmt.Appendln(text, forgetWord, dir)
	}
	return text
}

// ChangeChoice replaces a ChoiceFile atomically with what change makes of it. Lines that cannot be understood
// are dropped, so choosing again repairs a damaged file.
func ChangeChoice(file string, change func(*Choice)) error {
	if file == "" {
		return errors.New("there is no home directory in which to keep the choice")
	}
	lock, err := lockList(file)
	if err != nil {
		return fmt.Errorf("lock %s: %w", file, err)
	}
	defer lock.Discard()
	c, _ := ReadChoice(file)
	change(&c)
	for _, dir := range append([]string{c.Dir}, c.Forgotten...) {
		if dir != "" && !fitsList(dir) {
			return errUnfitPath(dir)
		}
	}
	c.Forgotten = slices.Compact(slices.Sorted(slices.Values(c.Forgotten)))
	if text := c.format(); len(text) > 0 {
		return safefile.Replace(safefile.OS{}, file, text)
	}
	if err := os.Remove(file); !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return nil
}
