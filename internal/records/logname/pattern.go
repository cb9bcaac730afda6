package logname

import (
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

var (
	// rotationSuffix is what logrotate adds to the name of a log: a number, or a date.
	rotationSuffix = regexp.MustCompile(`^(?:\.\d{1,4}|[.-]\d{4}[\d_T.-]*\d)$`)
	// datedDirectory matches the end of a directory's path that is a date, such as 2026-03 or 2026/03/01.
	datedDirectory = regexp.MustCompile(`[/\\]20\d\d(?:[-_./\\]?\d\d){0,3}$`)
	// dateStart finds where a Shape stops being fixed. State files hold shapes, so it cannot change.
	dateStart = regexp.MustCompile(`(?:^|\D)(\d\d\D\d\d\D\d{4}(?:\D|$)|\d{4})`)
)

// compressions also has formats that cannot be read, so that such a file is named in a warning.
var compressions = []string{".gz", ".xz", ".zst", ".zstd", ".bz2", ".zip", ".lz4", ".7z", ".z", ".lz", ".lzo", ".lzma", ".br", ".zz", ".deflate", ".snappy", ".sz"}

// Uncompressed returns a name or a path without the suffix of a compression.
func Uncompressed(name string) string {
	if ext := filepath.Ext(name); slices.Contains(compressions, strings.ToLower(ext)) {
		return strings.TrimSuffix(name, ext)
	}
	return name
}

// HasUsualSuffix reports whether a path is that of a log followed by a number or a date, as logrotate
// names its files.
func HasUsualSuffix(path, log string) bool {
	suffix, ok := strings.CutPrefix(Uncompressed(path), log)
	return ok && rotationSuffix.MatchString(suffix)
}

// IsTemporary reports whether a file has a name that programs use while they compress a log.
func IsTemporary(path string) bool { return strings.HasSuffix(path, ".tmp") }

// IsBackup reports whether a file has a name under which editors, sed and patch keep an original.
func IsBackup(path string) bool {
	return strings.HasSuffix(path, "~") || strings.HasSuffix(path, ".bak") || strings.HasSuffix(path, ".orig")
}

// Undated returns the path of a directory without the date at its end, and whether it has one.
func Undated(dir string) (parent string, isDated bool) {
	if !strings.ContainsAny(dir[max(0, len(dir)-1):], "0123456789") { // each scan asks for each file
		return dir, false
	}
	at := datedDirectory.FindStringIndex(dir)
	if at == nil {
		return dir, false
	}
	return filepath.Clean(dir[:at[0]+1]), true
}

// Resembles reports whether the name of a file begins like that of a log, as app-old.log does for app.log.
func Resembles(path, log string) bool {
	rest, ok := strings.CutPrefix(filepath.Base(path), stemOf(log))
	return ok && (rest == "" || strings.ContainsAny(rest[:1], ".-_ 0123456789"))
}

func stemOf(path string) string {
	name := filepath.Base(path)
	if stem := strings.TrimSuffix(name, filepath.Ext(name)); stem != "" {
		return stem
	}
	return name
}

// Shape stands for the names that differ from one only in their compression, and in the digits after Prefix.
type Shape struct {
	Prefix string `json:"prefix"`
	Rest   string `json:"rest"` // with 0 for each number
}

// Fits reports whether a base name has the shape.
func (s Shape) Fits(name string) bool {
	rest, ok := strings.CutPrefix(Uncompressed(name), s.Prefix)
	return ok && digits.ReplaceAllString(rest, "0") == s.Rest
}

// ShapeOf returns the shape of a rotated file's name. Digits from the name of the log are fixed, and
// in a name without the log's, so are those before the date: web1-2026-03-01.log is not like web2-2026-03-01.log.
func ShapeOf(path string, logs []string) Shape {
	name, fixed := Uncompressed(filepath.Base(path)), 0
	for _, log := range logs {
		if stem := stemOf(log); strings.HasPrefix(name, stem) && filepath.Base(log) != name {
			fixed = max(fixed, len(stem))
		}
	}
	if date := dateStart.FindStringSubmatchIndex(name); fixed == 0 && date != nil {
		fixed = date[2]
	}
	return Shape{Prefix: name[:fixed], Rest: digits.ReplaceAllString(name[fixed:], "0")}
}
