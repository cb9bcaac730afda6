package tsa

import (
	"bytes"
	"context"
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/cmd/internal/tsa/tsatest"
	"github.com/lp2pnode/lp2pnode/internal/records/timestamp"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func newKey() crypto.Signer { return must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader)) }

func newIdentity() *Identity {
	text := must(selfSigned(newKey(), newTemplate("test", time.Now())))
	return must(parseIdentity(text, text, time.Now()))
}

func TestNothingIsSignedUnlessItIsFinalInTime(t *testing.T) {
	certified := func(offset time.Duration) (*chain.Receipt, error) {
		r := &chain.Receipt{Finality: new(chain.Proof)}
		r.Tip.Timestamp = uint64(time.Now().Add(offset).UnixMilli())
		return r, nil
	}
	for want, record := range map[string]func(context.Context, string) (*chain.Receipt, error){
		"final in time":  func(ctx context.Context, _ string) (*chain.Receipt, error) { <-ctx.Done(); return nil, ctx.Err() },
		"final: try":     func(context.Context, string) (*chain.Receipt, error) { return &chain.Receipt{}, nil },
		"cannot record":  func(context.Context, string) (*chain.Receipt, error) { return nil, client.ErrRevoked },
		"the clock":      func(context.Context, string) (*chain.Receipt, error) { return certified(time.Minute) },
		"the validators": func(context.Context, string) (*chain.Receipt, error) { return certified(-time.Minute) },
	} {
		synctest.Test(t, func(t *testing.T) {
			a := &authority{identity: newIdentity(), record: record, rules: &chain.Rules{}, log: slog.New(slog.DiscardHandler)}
			out, began := httptest.NewRecorder(), time.Now()
			a.extension("").Routes[0].Handler.ServeHTTP(out, httptest.NewRequest(http.MethodPost, "/tsa", bytes.NewReader(tsatest.Query(crypto.SHA256, "x"))))
			if _, err := timestamp.Parse(out.Body.Bytes()); err == nil || !strings.Contains(err.Error(), want) || time.Since(began) >= 4*time.Second {
				t.Errorf("want a refusal with %q within 4 s, got %v after %s", want, err, time.Since(began))
			}
		})
	}
}

func TestCertificatesThatClientsRejectAreRefused(t *testing.T) {
	with := func(key crypto.Signer, change func(*x509.Certificate)) []byte {
		template := newTemplate("test", time.Now())
		change(template)
		return must(selfSigned(key, template))
	}
	same := func(*x509.Certificate) {}
	for want, text := range map[string][]byte{
		"P-256":           with(ed25519.NewKeyFromSeed(make([]byte, 32)), same),
		"critical":        with(newKey(), func(c *x509.Certificate) { c.ExtraExtensions[0].Critical = false }),
		"its keyUsage":    with(newKey(), func(c *x509.Certificate) { c.KeyUsage |= x509.KeyUsageCertSign }),
		"renew it":        with(newKey(), func(c *x509.Certificate) { c.NotAfter = time.Now().Add(-time.Hour) }),
		"does not match":  append(newIdentity().pem, with(newKey(), same)...),
		"unencrypted key": newIdentity().pem,
	} {
		if _, err := parseIdentity(text, text, time.Now()); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("want an error with %q, got %v", want, err)
		}
	}
}

func FuzzIdentity(f *testing.F) {
	f.Add(must(selfSigned(newKey(), newTemplate("test", time.Now()))))
	f.Fuzz(func(t *testing.T, text []byte) {
		if id, err := parseIdentity(text, text, time.Now()); err == nil && bytes.Contains(id.pem, []byte("PRIVATE KEY")) {
			t.Fatal("the public chain has the key")
		}
	})
}
