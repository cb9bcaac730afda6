// Package web serves the page of a node, which is a client of the node's API, and writes the page's
// receipt checker as one file that works without a node. The JavaScript, CSS and HTML are embedded as they
// are: there is no build step, and the page loads nothing from other servers.
//
// The checker (page/receipt.js and its imports) implements the protocol a second time and shares no code
// with package chain.
package web

import (
	"compress/gzip"
	"crypto/sha256"
	"embed"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"path"
	"regexp"
	"strings"
	"sync"
)

//go:embed page docs
var embedded embed.FS

// source returns an embedded file. It panics if there is none.
func source(name string) string {
	content, err := embedded.ReadFile(name)
	if err != nil {
		panic(err)
	}
	return string(content)
}

// basePolicy is a part of every content security policy. Trusted Types prevent texts from becoming markup.
const basePolicy = "base-uri 'none'; form-action 'none'; require-trusted-types-for 'script'; trusted-types 'none'"

// mediaTypes replaces the machine's own table, which is slow to load and may be wrong for .js.
var mediaTypes = map[string]string{
	".css":  "text/css; charset=utf-8",
	".html": "text/html; charset=utf-8",
	".js":   "text/javascript; charset=utf-8",
	".svg":  "image/svg+xml",
}

// Register adds the page to a mux at /, its other files under /web/, and the API's documentation
// at /docs.
func Register(mux *http.ServeMux) {
	files := sync.OnceValue(loadFiles) // at the first request, so that a node starts sooner
	for _, pattern := range []string{"/{$}", "/web/{name}", "/docs", "/docs/{name}"} {
		mux.HandleFunc("GET "+pattern, func(w http.ResponseWriter, r *http.Request) {
			if f, ok := files()[r.URL.Path]; ok {
				f.ServeHTTP(w, r)
			} else {
				http.NotFound(w, r)
			}
		})
	}
}

// loadFiles returns the files by the paths of their URLs.
func loadFiles() map[string]*file {
	start := source("page/start.js")
	// The page may load only files of its own node, and run start.js inline.
	policy := "default-src 'none'; script-src 'self' '" + hashSource(start) + "'; style-src 'self'; " +
		"img-src 'self'; connect-src 'self'; frame-ancestors 'none'; " + basePolicy
	load := func(name string) *file { return newFile(name, source(name), policy) }
	files := map[string]*file{
		"/web/style.css": load("page/style.css"),
		"/web/icon.svg":  load("page/icon.svg"),
		"/docs":          load("docs/index.html"),
		"/docs/docs.css": load("docs/docs.css"),
		"/docs/docs.js":  load("docs/docs.js"),
	}
	var preload []string                         // so that the browser fetches all modules at once
	modules, _ := fs.Glob(embedded, "page/*.js") // the pattern is valid
	for _, name := range modules {
		if base := path.Base(name); base != "offline.js" && base != "start.js" {
			files["/web/"+base] = newFile(name, withoutJSDoc(source(name)), policy)
			preload = append(preload, `<link rel="modulepreload" href="/web/`+base+`">`)
		}
	}
	fill := strings.NewReplacer("{{start}}", start, "{{modules}}", strings.Join(preload, "\n"))
	files["/"] = newFile("index.html", fill.Replace(source("page/index.html")), policy)
	return files
}

// withoutJSDoc removes the JSDoc comments that begin a line, which browsers need not load. The
// numbers of the lines stay.
func withoutJSDoc(module string) string {
	return regexp.MustCompile(`(?ms)^/\*\*.*?\*/`).ReplaceAllStringFunc(module, func(comment string) string {
		return strings.Repeat("\n", strings.Count(comment, "\n"))
	})
}

// file is a file that is ready to be served.
type file struct {
	mediaType, etag, policy string
	content, gzipped        string
}

func newFile(name, content, policy string) *file {
	var gzipped strings.Builder // which cannot fail
	w := gzip.NewWriter(&gzipped)
	_, _ = io.WriteString(w, content)
	_ = w.Close()
	return &file{mediaTypes[path.Ext(name)], `"` + hashSource(content) + `"`, policy, content, gzipped.String()}
}

// ServeHTTP implements http.Handler. Browsers cache the file, but always ask whether it has changed.
func (f *file) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	h := w.Header()
	h.Set("Cache-Control", "no-cache")
	h.Set("Content-Security-Policy", f.policy)
	h.Set("Content-Type", f.mediaType)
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
		content = f.gzipped
	}
	_, _ = io.WriteString(w, content) // fails only if the client has left
}

// checkerModules are the modules of the checker, each after its imports.
var checkerModules = []string{
	"bytes", "sha256", "sha512", "canonical", "merkle", "address", "ed25519", "protocol", "finality", "receipt",
	"dom", "format", "verdict", "receiptview", "offline",
}

// moduleSyntax matches imports and exports. Without them, modules can be joined to one script.
const moduleSyntax = `(?m)^import [^;]*;\n|^export `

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
	script, style := "", source("page/style.css")
	for _, name := range checkerModules {
		script += "\n" + source("page/"+name+".js")
	}
	script = regexp.MustCompile(moduleSyntax).ReplaceAllString(script, "")
	policy := fmt.Sprintf("default-src 'none'; script-src '%s'; style-src '%s'; %s", hashSource(script), hashSource(style), basePolicy)
	fill := strings.NewReplacer("{{policy}}", policy, "{{style}}", style, "{{script}}", script, "{{trusted}}", string(data))
	return []byte(fill.Replace(source("page/offline.html"))), nil
}

// hashSource returns the source expression of an inline script or style for a policy (CSP 3 §8.4).
func hashSource(content string) string {
	sum := sha256.Sum256([]byte(content))
	return "sha256-" + base64.StdEncoding.EncodeToString(sum[:])
}
