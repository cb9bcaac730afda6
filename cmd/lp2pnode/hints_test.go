package main

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/api/client/job"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/nodeerr"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
)

func TestCommandsPrintNoPassword(t *testing.T) {
	d := newDesk(t, func(*node.Config) {})
	api := strings.Replace(strings.TrimPrefix(d.env[0], "LP2P_API="), "//", "//ann:opensesame@", 1)
	id := chain.Hash{1}.String()
	for _, line := range []string{"find " + id, "history b", "tx " + id, "blocks --from-height 9", "record --resume " + id, "status --json"} {
		if _, out, errs := execute(t, d.env, append(strings.Fields(line), "--api", api)...); strings.Contains(out+errs, "opensesame") {
			t.Errorf("%s: got %s%s", line, out, errs)
		}
	}
	for source, want := range map[source]string{fromFlag: "USER:PASSWORD@127.0.0.1", fromEnvironment: ""} {
		c := &cli{options: &options{values: map[string]value{"api": {text: api, source: source}}}}
		if got := c.nodeFlags(); !strings.Contains(got, want) || (got == "") != (want == "") {
			t.Errorf("a suggested command: want %q, got %q", want, got)
		}
	}
}

func TestRefusedCertificateIsNotBlamedOnTheAddress(t *testing.T) {
	for want, cause := range map[string]error{
		"private certificate authority": x509.UnknownAuthorityError{},
		"is a readable file":            x509.SystemRootsError{},
		"use a host name":               x509.HostnameError{Certificate: &x509.Certificate{}, Host: "north"},
		"clock":                         x509.CertificateInvalidError{Reason: x509.Expired},
	} {
		got := withHint(&client.UnreachableError{URL: "https://north", Err: &tls.CertificateVerificationError{Err: cause}})
		if !strings.Contains(got, want) || strings.Contains(got, defaultAPI) {
			t.Errorf("want %q, got %q", want, got)
		}
	}
}

func TestAdviceAfterACrashNamesTheUsersDirectory(t *testing.T) {
	const nobody = "127.0.0.1:1"
	dir := crashedDirectory(t, chainNamed("union"), "http://"+nobody)
	config := filepath.Join(t.TempDir(), "config.toml")
	write(t, config, "data-dir = '"+dir+"'\n")
	named := "start one with `lp2pnode --data-dir " + shellQuote(dir) + "`, or name another with --api\n"
	for _, row := range []struct {
		env, args []string
		want      string
	}{
		{nil, []string{"status", "--data-dir", dir}, named},
		{nil, []string{"peers", "--data-dir", dir, "--json"}, named},
		{nil, []string{"blocks", "--data-dir", dir, "--api", nobody}, named},
		{nil, []string{"status", "--config", config}, named},
		{[]string{"LP2P_DATA_DIR=" + dir}, []string{"pool"}, named},
		{nil, []string{"status", "--data-dir", t.TempDir(), "--api", nobody}, "start one with `lp2pnode`, or name another with --api\n"}, // It has no chain.
	} {
		if code, _, errs := execute(t, row.env, row.args...); code != exitFailure || !strings.HasSuffix(errs, row.want) {
			t.Errorf("%q with %q: want %q, got status %d, %s", row.args, row.env, row.want, code, errs)
		}
	}
}

func TestCommandsNameWhatAProxyAnswers(t *testing.T) {
	for status, want := range map[int]string{401: "401 Unauthorized: it needs a valid user and password; pass them as --api", 403: "403 Forbidden", 503: "is away"} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "application/json")
			w.Header().Set("Retry-After", "60")
			w.WriteHeader(status)
			fmt.Fprint(w, `{"message":"no"}`)
		}))
		defer server.Close()
		for line, exit := range map[string]int{"status": exitFailure, "pool": exitFailure, "find " + chain.Hash{1}.String(): exitUsage} {
			if code, out, errs := execute(t, nil, append(strings.Fields(line), "--api", server.URL)...); code != exit || out != "" || !strings.Contains(errs, want) {
				t.Errorf("%d, %s: exit %d, %s%s", status, line, code, out, errs)
			}
		}
	}
}

func TestBannerSuggestsCommandsThatReachItsNode(t *testing.T) {
	const url = "http://127.0.0.1:9571"
	for given, flags := range map[string]string{"": "", "api": " --api " + shellQuote(url), "data-dir": " --data-dir east", "api data-dir": " --data-dir east"} {
		o := &options{values: map[string]value{}, node: node.Config{APIURL: url, DataDir: "east"}}
		o.access.auth = "token"
		for name := range strings.FieldsSeq(given) {
			o.values[name] = value{source: fromFlag}
		}
		var banner strings.Builder
		out := newPrinter(&banner)
		o.printAccess(out, nil)
		if err := out.flush(); err != nil {
			t.Fatal(err)
		}
		for _, want := range []string{"lp2pnode open" + flags + "\n", "lp2pnode token add NAME" + flags + "\n"} {
			if !strings.Contains(banner.String(), want) {
				t.Errorf("with %q: want %q, got %s", given, want, &banner)
			}
		}
	}
}

func TestServeNamesTheTimeStampsThatNeedNoNode(t *testing.T) {
	var printed strings.Builder
	s := &serveCommand{}
	s.cli, s.authority.token = &cli{out: newPrinter(&printed)}, "secret"
	s.printAuthority("http://north")
	if err := s.out.flush(); err != nil || !strings.Contains(printed.String(), "/tsa/receipt") {
		t.Errorf("got %v, %s", err, &printed)
	}
}

// TestHintsFollowCodesAndTypes reports errors that are wrapped, and others that only have their text.
func TestHintsFollowCodesAndTypes(t *testing.T) {
	_, noChain := node.OpenDirectory(nodetest.Config(), node.ReadOnly)
	for _, row := range []struct {
		err    error
		advice string
		exit   int
	}{
		{noChain, "; mount its disk, or name another with --data-dir", exitFailure},
		{&nodeerr.OwnerError{Backup: "incoming", Dir: "data"}, "; first run chown -R --reference=data incoming", exitFailure},
		{nodeerr.ErrPinFile, "; you can also start the node with --trust and that hash, or with --trust none", exitFailure},
		{nodeerr.ErrNoPin, "; leave out --trust none, or pass the hash of a final block", exitFailure},
		{nodeerr.ErrMinerAddress, "; remove --miner-address", exitFailure},
		{&client.FeeError{Fee: 77}, "; to pay it, pass --fee 77", exitFailure},
		{&job.Error{Code: job.CodeCannotEmbed, Err: errors.New("large")}, "; leave out --embed", exitUsage},
		{&job.Error{Code: job.CodeTooLarge, Err: errors.New("large")}, "; leave out --embed", exitFailure},
		{&job.Error{Code: job.CodeEmpty, Err: errors.New("empty")}, "", exitUsage},
		{&job.Error{Code: job.CodeChanged, Err: errors.New("changed")}, "", exitFailure},
	} {
		var typed, plain strings.Builder
		wrapped := fmt.Errorf("first step: %w", row.err)
		if exit := report(t.Context(), &typed, wrapped); exit != row.exit || typed.String() != "lp2pnode: "+wrapped.Error()+row.advice+"\n" {
			t.Errorf("want %+v, got status %d, %s", row, exit, &typed)
		}
		if exit := report(t.Context(), &plain, errors.New(row.err.Error())); exit != exitFailure || strings.Contains(plain.String(), "--") {
			t.Errorf("the text of %v: got status %d, %s", row.err, exit, &plain)
		}
	}
}
