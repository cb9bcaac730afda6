package publisher

import (
	"net/http"
	"net/url"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lp2pnode/lp2pnode/internal/slowlink"
)

func TestDeadHTTP2ConnectionToAWitnessIsReplaced(t *testing.T) {
	defer func(before http.RoundTripper) { http.DefaultTransport = before }(http.DefaultTransport)
	synctest.Test(t, func(t *testing.T) {
		var protocols http.Protocols
		protocols.SetUnencryptedHTTP2(true)
		link := slowlink.New(slowlink.Config{Rate: 1 << 30, Buffer: 1 << 20})
		http.DefaultTransport = &http.Transport{Protocols: &protocols, DialContext: link.Dial}
		server := &http.Server{Protocols: &protocols, Handler: http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})}
		go func() { _ = server.Serve(link) }()
		defer server.Close()
		e := &endpoint{url: &url.URL{Scheme: "http", Host: "witness.test"}}
		if _, _, err := e.post(t.Context(), nil); err != nil {
			t.Fatal(err)
		}
		link.Forget()
		began := time.Now()
		if _, _, err := e.post(t.Context(), nil); err == nil {
			t.Fatal("the dead connection has answered")
		}
		if _, _, err := e.post(t.Context(), nil); err != nil || time.Since(began) > 15*time.Second {
			t.Errorf("got %v after %s", err, time.Since(began))
		}
	})
}
