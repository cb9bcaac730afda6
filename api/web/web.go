// Package web serves the page of a node, which is a client of the node's API, and writes the page's
// receipt checker as one file that works without a node. The JavaScript, CSS and HTML are embedded as they
// are: there is no build step, and the page loads nothing from other servers.
//
// The checker (page/receipt.js and its imports) implements the protocol a second time and shares no code
// with package chain.
//
// The page is not an administration console. It admits and revokes writers, because those are the only frequent tasks,
// and it signs their governance transactions itself with a key that it does not store. A route that made the node sign
// would turn a token into a governance vote, and tokens and invitations need the API token, which must not enter a
// browser. A writer request is a line and not a link, because a link would teach administrators to enter their key on a
// page that a mail has opened.
//
// The JavaScript package is the checker behind one function, so it cannot fall behind the node. Its entry
// page/lp2pnode.js refuses the empty values that a form tolerates, and package.json hides all other modules. The
// package does not record, because that needs a durable outbox, which the gateway has. There is no Python package,
// because it would be a third verifier, and Python can run the command.
//
// The API of this package may change in any release.
package web

import (
	"compress/gzip"
	"crypto/sha256"
	"embed"
	"encoding/base64"
	"io"
	"io/fs"
	"net/http"
	"path"
	"regexp"
	"slices"
	"strings"
	"sync"
)

//go:embed page docs
var embedded embed.FS

// source returns an embedded file. It panics if there is none. Its lines end in LF, also if Git checked
// it out with CRLF: browsers convert line ends before they hash an inline script.
func source(sources fs.FS, name string) string {
	content, err := fs.ReadFile(sources, name)
	if err != nil {
		panic(err)
	}
	return strings.ReplaceAll(string(content), "\r\n", "\n")
}

// basePolicy is a part of every content security policy. Trusted Types prevent texts from becoming markup.
const basePolicy = "base-uri 'none'; form-action 'none'; require-trusted-types-for 'script'; trusted-types 'none'"

// mediaTypes replaces the machine's own table, which is slow to load and may be wrong for .js.
var mediaTypes = map[string]string{
	".css":  "text/css; charset=utf-8",
	".html": "text/html; charset=utf-8",
	".js":   "text/javascript; charset=utf-8",
	".json": "application/json",
	".svg":  "image/svg+xml",
}

// Register adds the page to a mux at /, its other files under /web/, and the API's documentation
// at /docs. They refer to each other by relative URLs, so a proxy can serve them below any path.
func Register(mux *http.ServeMux) {
	// At the first request, so that a node starts sooner.
	files := sync.OnceValue(func() map[string]*file { return loadFiles(embedded) })
	mux.HandleFunc("GET /web/qr.png", serveQR)
	template := sync.OnceValue(func() *file { return proofTemplate(embedded) })
	mux.HandleFunc("GET /web/proof.json", func(w http.ResponseWriter, r *http.Request) { template().ServeHTTP(w, r) })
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
func loadFiles(sources fs.FS) map[string]*file {
	start := source(sources, "page/start.js")
	// The page may load only files of its own node, and run start.js inline.
	policy := "default-src 'none'; script-src 'self' '" + hashSource(start) + "'; style-src 'self'; " +
		"img-src 'self'; connect-src 'self'; frame-ancestors 'none'; " + basePolicy
	load := func(name string) *file { return newFile(name, source(sources, name), policy) }
	files := map[string]*file{
		"/web/style.css": newFile("style.css", styleOf(sources), policy),
		"/web/icon.svg":  load("page/icon.svg"),
		"/docs":          load("docs/index.html"),
		"/docs/docs.css": load("docs/docs.css"),
	}
	modules, _ := fs.Glob(sources, "page/*.js") // the pattern is valid
	for _, name := range modules {
		if base := path.Base(name); !strings.HasPrefix(base, "offline") && base != "start.js" {
			files["/web/"+base] = newFile(name, withoutJSDoc(source(sources, name)), policy)
		}
	}
	var preload []string // so that the browser fetches all modules at once
	for _, name := range withImports(sources, nil, "main.js") {
		preload = append(preload, `<link rel="modulepreload" href="web/`+name+`">`)
	}
	fill := strings.NewReplacer("{{start}}", start, "{{modules}}", strings.Join(preload, "\n"))
	files["/"] = newFile("index.html", fill.Replace(source(sources, "page/index.html")), policy)
	return files
}

// styleOf returns the style of all pages.
func styleOf(sources fs.FS) string {
	return source(sources, "page/style.css") + "\n" + source(sources, "page/verdict.css")
}

// withImports appends a module and what it imports to a list, each once and after its imports. It leaves
// out the modules that import() loads later.
func withImports(sources fs.FS, list []string, module string) []string {
	if slices.Contains(list, module) {
		return list
	}
	imports := regexp.MustCompile(`(?m)^import [^;]* from "\./(.*)";`)
	for _, found := range imports.FindAllStringSubmatch(source(sources, "page/"+module), -1) {
		list = withImports(sources, list, found[1])
	}
	return append(list, module)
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
	var gzipped strings.Builder                                 // which cannot fail
	w, _ := gzip.NewWriterLevel(&gzipped, gzip.BestCompression) // the level is valid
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
	h.Add("Vary", "Accept-Encoding")
	if strings.Contains(r.Header.Get("If-None-Match"), f.etag) { // a proxy may have made the tag weak, or listed several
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

// hashSource returns the source expression of an inline script or style for a policy (CSP 3 §8.4).
func hashSource(content string) string {
	sum := sha256.Sum256([]byte(content))
	return "sha256-" + base64.StdEncoding.EncodeToString(sum[:])
}
