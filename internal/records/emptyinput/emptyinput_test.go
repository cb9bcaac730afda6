package emptyinput

import (
	"strings"
	"testing"
)

func TestWhatCountsAsEmpty(t *testing.T) {
	const gzipHeader = "\x1f\x8b\x08\x00\x00\x00\x00\x00\x00\x03"
	for content, want := range map[string]bool{
		"": true, "\r\n": true, strings.Repeat(" ", MaxBytes): true, gzipHeader + "\x03\x00\x00\x00\x00\x00\x00\x00\x00\x00": true,
		"\xef\xbb\xbf": true, "\xff\xfe": true, "\xff\xfe\r\x00\n\x00": true, "\xff\xfea\x00": false,
		"a": false, strings.Repeat(" ", MaxBytes+1): false, gzipHeader + "\x4b\x04\x00\x43\xbe\xb7\xe8\x01\x00\x00\x00": false,
	} {
		if got := Describe([]byte(content)); (got != "") != want {
			t.Errorf("%.30q: got %q", content, got)
		}
	}
}
