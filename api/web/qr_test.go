package web_test

import (
	"image/png"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"rsc.io/qr"
)

func TestQRCodeIsTheLibrarysWithAMargin(t *testing.T) {
	server := serve(t)
	for _, text := range []string{"http://192.0.2.1:9471/ledger/", "lp2pnode --bootstrap a+b&c=ü", strings.Repeat("x", 512)} {
		_, body := fetch(t, server.URL+"/web/qr.png?text="+url.QueryEscape(text))
		picture, err := png.Decode(strings.NewReader(body))
		if err != nil {
			t.Fatal(err)
		}
		code, err := qr.Encode(text, qr.L)
		if err != nil {
			t.Fatal(err)
		}
		const margin = 4 // modules, which scanners need
		modules := code.Size + 2*margin
		scale := picture.Bounds().Dx() / modules
		for i := range modules * modules {
			x, y := i%modules, i/modules
			if red, _, _, _ := picture.At(x*scale, y*scale).RGBA(); (red == 0) != code.Black(x-margin, y-margin) {
				t.Fatalf("%.30s: module %d, %d is wrong", text, x, y)
			}
		}
	}
	resp, body := fetch(t, server.URL+"/web/qr.png?text="+strings.Repeat("x", 513))
	if resp.StatusCode != http.StatusUnprocessableEntity || !strings.Contains(body, "want 1 to 512 bytes, got 513") {
		t.Errorf("a text that is too long: got %s, %s", resp.Status, body)
	}
}
