// Package tiles writes and reads the history of a chain as a tiled log (c2sp.org/tlog-tiles,
// protocol §9.6): static files, in a directory or on any web server.
package tiles

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"github.com/lp2pnode/lp2pnode/internal/apitransport"
	"github.com/lp2pnode/lp2pnode/internal/envproxy"
	"github.com/lp2pnode/lp2pnode/internal/safefile"
)

const answerTimeout = 20 * time.Second // until a file begins to arrive

// transport keeps the connections of all sources.
var transport apitransport.Default

// Source is where the files of a log are.
type Source struct {
	dir string
	url *url.URL // nil for a directory
}

// NewSource takes a directory, or a URL with http or https.
func NewSource(location string) (*Source, error) {
	if !strings.Contains(location, "://") {
		if info, err := os.Stat(location); err != nil || !info.IsDir() {
			return nil, fmt.Errorf("%.200q is no directory: want the one that has the file checkpoint, or its URL with https://", location)
		}
		return &Source{dir: location}, nil
	}
	u, err := ParseURL(location)
	return &Source{url: u}, err
}

// ParseURL reads the address of a log or a witness. Its error has no password.
func ParseURL(text string) (*url.URL, error) {
	u, err := url.Parse(text)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" {
		return nil, fmt.Errorf("want a URL that begins with https:// or http://, got %.200q", text[strings.LastIndexByte(text, '@')+1:])
	}
	return u, nil
}

// name returns where a file is, for messages.
func (s *Source) name(path string) string {
	if s.url != nil {
		return s.url.JoinPath(path).Redacted()
	}
	return filepath.Join(s.dir, filepath.FromSlash(path))
}

// read returns a file of at most limit bytes. If there is none, the error matches fs.ErrNotExist.
func (s *Source) read(ctx context.Context, path string, limit int) ([]byte, error) {
	f, err := s.open(ctx, path)
	if err != nil {
		return nil, fmt.Errorf("cannot read %s: %w", s.name(path), err)
	}
	defer f.Close()
	raw, err := io.ReadAll(io.LimitReader(f, int64(limit)+1))
	switch {
	case err != nil:
		return nil, fmt.Errorf("cannot read %s: %w", s.name(path), err)
	case len(raw) > limit:
		return nil, fmt.Errorf("%s is too large: want at most %d bytes", s.name(path), limit)
	}
	return raw, nil
}

func (s *Source) open(ctx context.Context, path string) (io.ReadCloser, error) {
	if s.url == nil {
		if info, err := os.Stat(s.name(path)); err == nil && !safefile.IsFile(info.Mode()) { // a pipe would block
			return nil, errors.New("it is no regular file")
		}
		f, err := safefile.RetryOpen(func() (*os.File, error) { return os.Open(s.name(path)) })
		if cause, ok := errors.AsType[*fs.PathError](err); ok {
			err = cause.Err
		}
		return f, err
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, s.url.JoinPath(path).String(), nil)
	if err != nil {
		return nil, err
	}
	sender := new(*http.DefaultClient)
	if sender.Transport == nil {
		sender.Transport = transport.Get()
	}
	resp, err := apitransport.Do(sender, req, apitransport.Limits{Answer: answerTimeout})
	if err != nil {
		return nil, envproxy.Explain(sender, req.URL, errors.Unwrap(err)) // a *url.Error repeats the address
	}
	if resp.StatusCode != http.StatusOK {
		_ = resp.Body.Close()
		return nil, envproxy.ExplainResponse(sender, req.URL, statusError(resp.StatusCode))
	}
	body, err := unlessWebPage(resp.Body)
	return body, envproxy.ExplainResponse(sender, req.URL, err)
}

// errWebPage is the answer of a server that sends its start page for every file that it does not have.
var errWebPage = fmt.Errorf("the server answers with a web page: %w", fs.ErrNotExist)

// unlessWebPage returns body, or closes it if it is HTML. Only the content can tell, because some
// servers call every file without an extension text/html.
func unlessWebPage(body io.ReadCloser) (io.ReadCloser, error) {
	start, err := io.ReadAll(io.LimitReader(body, 512))
	if err == nil && pageStart.Match(start) {
		err = errWebPage
	}
	if err != nil {
		_ = body.Close()
		return nil, err
	}
	return struct {
		io.Reader
		io.Closer
	}{io.MultiReader(bytes.NewReader(start), body), body}, nil
}

// pageStart matches the start of markup. The tags are long enough that no tile of hashes begins so by chance.
var pageStart = regexp.MustCompile(`(?i)^\x{feff}?\s*(<!doctype\s|<(html|head|body|title|meta|script)[\s>]|<\?xml\s|<(!--|[a-z][a-z0-9]*[\s>])[\s\x20-\x7e]{16})`)

type statusError int

func (e statusError) Error() string {
	return fmt.Sprintf("the server answers %d %s", int(e), http.StatusText(int(e)))
}

// Is counts status 403 as a missing file, because buckets that nobody may list answer so.
func (e statusError) Is(target error) bool {
	return target == fs.ErrNotExist && (e == http.StatusNotFound || e == http.StatusForbidden || e == http.StatusGone)
}
