// Package web serves the page of a node, which is a client of the node's API, and writes the page's
// receipt checker as one file that works without a node. The JavaScript, CSS and HTML are embedded as they
// are: there is no build step, and the page loads nothing from other servers.
//
// The checker (page/receipt.js and its imports) implements the protocol a second time and shares no code
// with package chain.
package web

import (
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"embed"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"mime"
	"net/http"
	"path"
	"strings"
	"sync"
)

//go:embed page
var embedded embed.FS

// policy allows the page only files and requests of its own node. Register adds the hash of start.js. Trusted Types prevent texts from
// becoming markup.
const policy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; " +
	"base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'"

// file is a file of the page.
type file struct {
	kind, etag string
	policy     string
	content    []byte
	gzipped    func() []byte // compresses at the first request, so that a node starts sooner
}

func newFile(name string, content []byte) *file {
	sum := sha256.Sum256(content)
	return &file{
		kind: kindOf(name), policy: policy, etag: `"` + base64.RawURLEncoding.EncodeToString(sum[:12]) + `"`, content: content,
		gzipped: sync.OnceValue(func() []byte {
			var b bytes.Buffer // which cannot fail
			w := gzip.NewWriter(&b)
			_, _ = w.Write(content)
			_ = w.Close()
			return b.Bytes()
		}),
	}
}

// Register adds the page to a mux at /, and its other files under /web/.
func Register(mux *http.ServeMux) error {
	names, err := fs.Glob(embedded, "page/*")
	if err != nil {
		return fmt.Errorf("list the page's files: %w", err)
	}
	start, err := embedded.ReadFile("page/start.js")
	if err != nil {
		return fmt.Errorf("read the page: %w", err)
	}
	for _, name := range names {
		if base := path.Base(name); base == "offline.html" || base == "start.js" {
			continue // the template of Checker, and a part of index.html
		}
		content, err := embedded.ReadFile(name)
		if err != nil {
			return fmt.Errorf("read the page: %w", err)
		}
		if path.Base(name) == "index.html" {
			content = bytes.Replace(content, []byte("{{modules}}"), preload(names), 1)
			content = bytes.Replace(content, []byte("{{start}}"), start, 1)
		}
		f := newFile(name, content)
		at := "GET /web/" + path.Base(name)
		if path.Base(name) == "index.html" {
			at = "GET /{$}"
			f.policy = strings.Replace(policy, "script-src 'self'", "script-src 'self' '"+hashSource(string(start))+"'", 1)
		}
		mux.Handle(at, f)
	}
	return nil
}

// preload lists the page's modules, so that the browser fetches them all at once.
func preload(names []string) []byte {
	var links []byte
	for _, name := range names {
		if module := path.Base(name); path.Ext(module) == ".js" && module != "offline.js" && module != "start.js" {
			links = fmt.Appendf(links, "<link rel=\"modulepreload\" href=\"/web/%s\">\n", module)
		}
	}
	return bytes.TrimSuffix(links, []byte("\n"))
}

// ServeHTTP implements http.Handler. Browsers cache the file, but always ask whether it has changed.
func (f *file) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	h := w.Header()
	h.Set("Cache-Control", "no-cache")
	h.Set("Content-Security-Policy", f.policy)
	h.Set("Content-Type", f.kind)
	h.Set("ETag", f.etag)
	h.Set("Referrer-Policy", "no-referrer")
	h.Set("Vary", "Accept-Encoding")
	if r.Header.Get("If-None-Match") == f.etag {
		w.WriteHeader(http.StatusNotModified)
		return
	}
	content := f.content
	if strings.Contains(r.Header.Get("Accept-Encoding"), "gzip") {
		h.Set("Content-Encoding", "gzip")
		content = f.gzipped()
	}
	_, _ = w.Write(content) // fails only if the client has left
}

// kindOf returns the media type of a file. The machine's own table may be wrong for .js.
func kindOf(name string) string {
	switch path.Ext(name) {
	case ".js":
		return "text/javascript; charset=utf-8"
	case ".css":
		return "text/css; charset=utf-8"
	case ".svg":
		return "image/svg+xml"
	}
	return mime.TypeByExtension(".html")
}

// modules returns the modules of the checker, each after its imports.
func modules() []string {
	return []string{
		"bytes", "sha256", "sha512", "canonical", "merkle", "address", "ed25519", "protocol", "finality", "receipt",
		"dom", "format", "receiptview", "offline",
	}
}

// Trusted is what a Checker knows of a chain. People who trust its maker need to compare nothing.
type Trusted struct {
	Genesis json.RawMessage `json:"genesis"` // parameters of the chain
	From    uint64          `json:"from"`    // height of the first block of Hashes
	Hashes  []byte          `json:"hashes"`  // of blocks in a row, 32 bytes each
	At      string          `json:"at"`      // when the maker's node had these blocks
}

// Checker returns an HTML file that verifies receipts without a node. Its policy allows only its own script
// and style, by their hashes, and no connection. If trusted is nil, its users have to compare hashes.
func Checker(trusted *Trusted) ([]byte, error) {
	data, err := json.Marshal(trusted) // escapes <, so that no text of the chain can end the element
	if err != nil {
		return nil, fmt.Errorf("write what the receipt checker trusts: %w", err)
	}
	var script strings.Builder
	script.WriteString("\"use strict\";\n")
	for _, name := range modules() {
		source, err := embedded.ReadFile("page/" + name + ".js")
		if err != nil {
			return nil, fmt.Errorf("read the receipt checker: %w", err)
		}
		script.WriteString("\n" + withoutModules(string(source)))
	}
	style, err := embedded.ReadFile("page/style.css")
	if err != nil {
		return nil, fmt.Errorf("read the receipt checker: %w", err)
	}
	template, err := embedded.ReadFile("page/offline.html")
	if err != nil {
		return nil, fmt.Errorf("read the receipt checker: %w", err)
	}
	if strings.Contains(script.String(), "</script") || strings.Contains(string(style), "</style") {
		return nil, errors.New("the script or style of the receipt checker contains its own end tag")
	}
	policy := fmt.Sprintf("default-src 'none'; script-src '%s'; style-src '%s'; base-uri 'none'; form-action 'none'; require-trusted-types-for 'script'; trusted-types 'none'",
		hashSource(script.String()), hashSource(string(style)))
	return []byte(strings.NewReplacer("{{policy}}", policy, "{{style}}", string(style), "{{script}}", script.String(), "{{trusted}}", string(data)).Replace(string(template))), nil
}

// withoutModules removes the imports and exports of a module, so that it can be part of one script.
func withoutModules(source string) string {
	var kept []string
	for line := range strings.Lines(source) {
		if strings.HasPrefix(line, "import ") && strings.Contains(line, `from "./`) {
			continue
		}
		kept = append(kept, strings.TrimPrefix(line, "export "))
	}
	return strings.Join(kept, "")
}

// hashSource returns the source expression of an inline script or style for a policy (CSP 3 §8.4).
func hashSource(content string) string {
	sum := sha256.Sum256([]byte(content))
	return "sha256-" + base64.StdEncoding.EncodeToString(sum[:])
}
