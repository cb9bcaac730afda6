package serve

import (
	"encoding/json"
	"fmt"
	"net/http"
	"regexp"
	"strings"
)

// startBytes is how much of a body checkSlips needs. A path is shorter.
const startBytes = 4096

// ifIntended is the advice for a file that really looks like a slip.
const ifIntended = "if the file really has this content, add the header Content-Digest"

var (
	// formStart matches the first part of a form. With a Content-Type of the caller's, curl calls it an attachment.
	formStart = regexp.MustCompile(`(?i)^\s*--[^\r\n]{1,80}\r?\n([a-z-]+:[^\r\n]*\r?\n)*content-disposition:[ \t]*(form-data|attachment;[ \t]*name=)`)

	// objectText is what JavaScript, PowerShell, Java and Python make of a file that is used as a string.
	objectText = regexp.MustCompile(`^(\[object [A-Z]\w*\]|System\.(Byte\[\]|IO\.\w+Stream)|\[B@[0-9a-f]+|<_io\.\w+ .*>)$`)
)

// checkSlips refuses a body that is plainly not the file of a name, because its record would stay for
// ever. kind is its media type, and start has its first startBytes bytes.
func checkSlips(name, kind string, start []byte) error {
	if kind == "application/x-www-form-urlencoded" { // curl -d strips line breaks, and --data-binary sends nothing for a missing file
		return newProblem(http.StatusUnsupportedMediaType, "invalid_request", "the body is marked as a form, so it may not be the file: "+
			"upload it as curl -X POST -T FILE does, or send the header Content-Type: application/octet-stream, or Content-Digest")
	}
	if formStart.Match(start) {
		return newProblem(http.StatusUnsupportedMediaType, "invalid_request", "the body is a form, not the file: send the file's bytes alone, as curl -X POST -T FILE does; %s", ifIntended)
	}
	if len(start) >= startBytes {
		return nil
	}
	var described jsonRequest
	switch text := strings.TrimSpace(string(start)); {
	case isPathOf(name, text):
		return invalid("the body is the name of the file, %.120q, not its content: send the file's bytes, as curl -X POST -T FILE does; %s", text, ifIntended)
	case objectText.MatchString(text):
		return invalid("the body is the text %.60q, not the file: send the file's bytes; %s", text, ifIntended)
	case json.Unmarshal(start, &described) == nil && described.File != nil && described.File.Name == name && described.File.SHA256 != "":
		return invalid("the body describes the file in JSON, and query.name says that it is the file itself: leave out query.name; %s", ifIntended)
	}
	return nil
}

// checkWhole refuses a request that has only a part of its file, as resumed and chunked uploads do.
func checkWhole(h http.Header) error {
	value := h.Get("Content-Range")
	if value == "" {
		return nil
	}
	var last, size uint64
	if _, err := fmt.Sscanf(value, "bytes 0-%d/%d", &last, &size); err == nil && last+1 == size {
		return nil
	}
	return invalid("Content-Range: %.60q says that the body is only a part of the file: send the whole file in one request", value)
}

// isPathOf reports whether a text is one line that names a file: alone, after its directory, or as
// curl's arguments @FILE, <FILE and FIELD=@FILE do.
func isPathOf(name, text string) bool {
	before, found := strings.CutSuffix(strings.Trim(text, `"'`), name)
	if text == name || found && before == "" {
		return true
	}
	return found && !strings.ContainsAny(before, "\n\x00") && strings.ContainsAny(before[len(before)-1:], `/\@<=`)
}

// startWriter keeps the first startBytes bytes.
type startWriter []byte

func (w *startWriter) Write(b []byte) (int, error) {
	*w = append(*w, b[:min(len(b), startBytes-len(*w))]...)
	return len(b), nil
}
