package tiles

import (
	"errors"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestWebPageCountsAsMissingFile(t *testing.T) {
	for body, missing := range map[string]bool{
		"<!doctype html><title>North</title>":                  true,
		"\ufeff\r\n<HTML lang=en>" + strings.Repeat("x", 2000): true,
		"<!-- made by a generator -->\n<html>":                 true,
		"<h1>This page does not exist</h1>":                    true,
		"<?xml version=\"1.0\"?><html>":                        true,
		"":                                                     false,
		"17\n20\n":                                             false,
		"<p>\x01\x9c" + strings.Repeat("hashes begin anyhow ", 40): false,
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "text/html") // as some servers call every file without an extension
			_, _ = w.Write([]byte(body))
		}))
		source, err := NewSource(server.URL)
		if err != nil {
			t.Fatal(err)
		}
		got, err := source.read(t.Context(), "tile/0/000", 1024)
		if errors.Is(err, fs.ErrNotExist) != missing || !missing && (err != nil || string(got) != body) {
			t.Errorf("%.30q: got %.30q, %v", body, got, err)
		}
		server.Close()
	}
}
