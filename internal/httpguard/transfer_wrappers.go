package httpguard

import (
	"bufio"
	"io"
	"net"
	"net/http"
)

// transferBody tells a Transfer of the reads of a request's body.
type transferBody struct {
	io.ReadCloser
	transfer *Transfer
}

func (b transferBody) Read(p []byte) (int, error) {
	b.transfer.begin(reading)
	n, err := b.ReadCloser.Read(p[:min(len(p), b.transfer.piece)])
	b.transfer.end(reading, n, err)
	return n, err
}

// Close may wait for the client too, because net/http discards the rest.
func (b transferBody) Close() error {
	b.transfer.begin(reading)
	err := b.ReadCloser.Close()
	b.transfer.end(reading, 0, err)
	return err
}

// pieceWriter tells a Transfer of each piece that it writes.
type pieceWriter struct {
	to       io.Writer
	transfer *Transfer
}

func (w pieceWriter) Write(b []byte) (written int, err error) {
	for {
		piece := b[written:min(len(b), written+w.transfer.piece)] // An empty write sends the header.
		w.transfer.begin(writing)
		n, err := w.to.Write(piece)
		w.transfer.end(writing, n, err)
		written += n
		if err != nil || written == len(b) {
			return written, err
		}
	}
}

// transferWriter is the pieceWriter of a response. It keeps the optional interfaces for which
// the handlers of an application may ask.
type transferWriter struct {
	http.ResponseWriter
	transfer *Transfer
}

var (
	_ http.Flusher  = (*transferWriter)(nil)
	_ http.Hijacker = (*transferWriter)(nil)
)

func (w *transferWriter) Write(b []byte) (int, error) {
	return pieceWriter{w.ResponseWriter, w.transfer}.Write(b)
}

// FlushError is what http.ResponseController calls.
func (w *transferWriter) FlushError() error { return w.transfer.Send(0, w.transfer.control.Flush) }

func (w *transferWriter) Flush() { _ = w.FlushError() } // the next write fails too

func (w *transferWriter) Hijack() (net.Conn, *bufio.ReadWriter, error) {
	conn, buffers, err := w.transfer.control.Hijack()
	if err == nil {
		w.transfer.mu.Lock()
		defer w.transfer.mu.Unlock()
		w.transfer.isHijacked = true
	}
	return conn, buffers, err
}

// CloseNotify is deprecated in net/http, but some routers still assume it.
func (w *transferWriter) CloseNotify() <-chan bool {
	if notifier, ok := w.ResponseWriter.(interface{ CloseNotify() <-chan bool }); ok {
		return notifier.CloseNotify()
	}
	return nil
}

// Unwrap implements the interface that http.ResponseController uses.
func (w *transferWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }
