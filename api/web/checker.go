package web

import (
	"encoding/json"
	"fmt"
	"io/fs"
	"regexp"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// moduleSyntax matches imports and exports. Without them, modules can be joined to one script.
const moduleSyntax = `(?m)^import [^;]*;\n|^export `

// Trusted is what a Checker knows of a chain. People who trust its maker need to compare nothing.
type Trusted struct {
	Genesis json.RawMessage `json:"genesis"` // parameters of the chain
	From    uint64          `json:"from"`    // height of the first block of Hashes
	Hashes  []byte          `json:"hashes"`  // of blocks in a row, 32 bytes each
	At      string          `json:"at"`      // when the maker's node had these blocks

	Predecessors []json.RawMessage `json:"predecessors,omitempty"` // parameters of earlier ledgers
}

// Checker returns an HTML file that verifies receipts without a node. Its policy allows only its own script
// and style, by their hashes, and no connection. If trusted is nil, its users have to compare hashes.
//
// The file is ASCII, so it still works after a shell has changed its encoding or its line ends.
func Checker(trusted *Trusted) ([]byte, error) { return checkerOf(embedded, trusted) }

func checkerOf(sources fs.FS, trusted *Trusted) ([]byte, error) {
	data, err := json.Marshal(trusted) // escapes <, so that no text of the chain can end the element
	if err != nil {
		return nil, fmt.Errorf("write what the browser verifier trusts: %w", err)
	}
	return []byte(oneFile(sources, "offline", "{{trusted}}", toASCII(string(data), escapeScript))), nil
}

// oneFile returns the template name.html with the module name.js, its imports and the style in it.
// more are further pairs of a placeholder and its text.
func oneFile(sources fs.FS, name string, more ...string) string {
	script := ""
	for _, module := range withImports(sources, nil, name+".js") {
		script += "\n" + source(sources, "page/"+module)
	}
	script = toASCII(regexp.MustCompile(moduleSyntax).ReplaceAllString(script, ""), escapeScript)
	style := toASCII(styleOf(sources), escapeStyle)
	policy := fmt.Sprintf("default-src 'none'; script-src '%s'; style-src '%s'; %s", hashSource(script), hashSource(style), basePolicy)
	fill := strings.NewReplacer(append(more, "{{policy}}", policy, "{{style}}", style, "{{script}}", script)...)
	return fill.Replace(toASCII(source(sources, "page/"+name+".html"), escapeHTML))
}

// toASCII replaces each character beyond ASCII with its escape.
func toASCII(text string, escape func(rune) string) string {
	var out strings.Builder
	for _, c := range text {
		if c < utf8.RuneSelf {
			out.WriteByte(byte(c))
		} else {
			out.WriteString(escape(c))
		}
	}
	return out.String()
}

// escapeScript returns the escape of a character in JavaScript and JSON.
func escapeScript(c rune) (escape string) {
	for _, unit := range utf16.AppendRune(nil, c) {
		escape += fmt.Sprintf(`\u%04x`, unit)
	}
	return escape
}

func escapeStyle(c rune) string { return fmt.Sprintf(`\%x `, c) }

func escapeHTML(c rune) string { return fmt.Sprintf("&#x%x;", c) }
