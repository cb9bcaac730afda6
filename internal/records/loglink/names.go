package loglink

import (
	"path/filepath"
	"strings"
	"time"
)

// Suffix ends the name of a links file.
const Suffix = ".links"

// datedLayout is the time in the name of a receipt file whose log has ended.
const datedLayout = "-2006-01-02T150405Z"

// DatedName returns the name that a receipt file gets when its log ends at a time, such as
// app-2026-03-01T000004Z.jsonl for app.jsonl.
func DatedName(receiptFile string, t time.Time) string {
	ext := filepath.Ext(receiptFile)
	return strings.TrimSuffix(receiptFile, ext) + t.UTC().Format(datedLayout) + ext
}

// ParseDatedName is the inverse of DatedName. It returns false if the path has no dated name.
func ParseDatedName(path string) (receiptFile string, t time.Time, ok bool) {
	ext := filepath.Ext(path)
	stem := strings.TrimSuffix(path, ext)
	at := len(stem) - len(datedLayout)
	if at < 0 {
		return "", time.Time{}, false
	}
	t, err := time.Parse(datedLayout, stem[at:])
	if receiptFile = stem[:at] + ext; err != nil || DatedName(receiptFile, t) != path {
		return "", time.Time{}, false
	}
	return receiptFile, t, true
}

// FileName returns the path of the links file of a receipt file, which may have a dated name. All
// receipt files of a series share one links file.
func FileName(receiptFile string) string {
	if undated, _, ok := ParseDatedName(receiptFile); ok {
		receiptFile = undated
	}
	return receiptFile + Suffix
}
