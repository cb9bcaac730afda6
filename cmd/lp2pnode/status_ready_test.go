package main

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestStatusReadyFollowsReadyz(t *testing.T) {
	const (
		ready    = `{"ok":true,"checks":[{"name":"peers","ok":true,"detail":"3 connected"}]}`
		isolated = `{"ok":false,"checks":[{"name":"peers","ok":false,"detail":"none connected\u001b[2J","fix":"run peers","code":"no_peers"}]}`
	)
	for _, row := range []struct {
		status     int
		body, line string
		exit       int
		want       string
	}{
		{http.StatusOK, ready, "status --ready", exitSuccess, "3 connected"},
		{http.StatusServiceUnavailable, isolated, "status --ready", exitFailure, "run peers"},
		{http.StatusServiceUnavailable, isolated, "status --ready --json", exitFailure, `"no_peers"`},
		{http.StatusOK, `{}`, "status --ready", exitFailure, ""},
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path != "/readyz" {
				http.NotFound(w, r)
				return
			}
			w.Header().Set("Content-Type", "application/json")
			w.WriteHeader(row.status)
			_, _ = io.WriteString(w, row.body)
		}))
		exit, out, errs := execute(t, nil, append(strings.Fields(row.line), "--api", server.URL)...)
		server.Close()
		if exit != row.exit || !strings.Contains(out, row.want) || strings.Contains(out, "\x1b") {
			t.Errorf("%s for %s: want exit %d and %q, got %d, %q, %q", row.line, row.body, row.exit, row.want, exit, out, errs)
		}
	}
}
