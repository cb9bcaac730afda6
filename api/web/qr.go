package web

import (
	"fmt"
	"net/http"

	"rsc.io/qr"
)

// maxQRBytes limits the text of a QR code. A camera cannot read a larger code from a screen.
const maxQRBytes = 512

// serveQR sends the picture of a QR code that has the parameter text.
func serveQR(w http.ResponseWriter, r *http.Request) {
	text := r.URL.Query().Get("text")
	if text == "" || len(text) > maxQRBytes {
		http.Error(w, fmt.Sprintf("text: want 1 to %d bytes, got %d", maxQRBytes, len(text)), http.StatusUnprocessableEntity)
		return
	}
	code, err := qr.Encode(text, qr.L)
	if err != nil {
		http.Error(w, "text: "+err.Error(), http.StatusUnprocessableEntity)
		return
	}
	w.Header().Set("Content-Type", "image/png")
	_, _ = w.Write(code.PNG()) // fails only if the client has left
}
