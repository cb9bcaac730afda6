// Package jsonout writes JSON that has canonical JSON inside.
package jsonout

import (
	jsonv1 "encoding/json"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"io"
)

// options are those of encoding/json, on whose forms of empty fields, maps and durations programs rely. But they
// escape nothing that canonical JSON writes plainly, such as < and U+2028.
var options = json.JoinOptions(jsonv1.DefaultOptionsV1(), jsontext.EscapeForHTML(false), jsontext.EscapeForJS(false))

// Write writes v and a line end in one piece. It leaves the strings of canonical JSON as they are.
func Write(w io.Writer, v any, layout ...jsontext.Options) error {
	text, err := json.Marshal(v, options, json.JoinOptions(layout...))
	if err == nil {
		_, err = w.Write(append(text, '\n'))
	}
	return err
}
