package serve

import (
	"context"
	"net"
	"net/http"

	"github.com/lp2pnode/lp2pnode/internal/httpguard"
)

// net/http sends an answer of more than 4 KiB in two writes, and the proofs of most ledgers are just
// above that size. Writing to the socket is the largest cost of a request, so the server joins the two.

// coalescingListener accepts coalescingConns. It leaves other kinds of connections as they are,
// because net/http has to recognise those with TLS.
type coalescingListener struct{ net.Listener }

func (l coalescingListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if plain, ok := conn.(*net.TCPConn); ok {
		return &coalescingConn{TCPConn: plain}, err
	}
	return conn, err
}

// coalescingConn can collect what net/http writes. Only the goroutine of its handler writes to it.
type coalescingConn struct {
	*net.TCPConn
	collected *[]byte // nil unless writeAtOnce runs
}

func (c *coalescingConn) Write(b []byte) (int, error) {
	if c.collected == nil {
		return c.TCPConn.Write(b)
	}
	*c.collected = append(*c.collected, b...)
	return len(b), nil
}

type connKey struct{}

// shareConnections lets writeAtOnce find the connection of a request. Call it after the server has its other hooks.
func shareConnections(server *http.Server) {
	earlier := server.ConnContext
	server.ConnContext = func(ctx context.Context, conn net.Conn) context.Context {
		return context.WithValue(earlier(ctx, conn), connKey{}, conn)
	}
}

// writeAtOnce sends the header and the whole body of an answer. That fails only if the client has left.
func writeAtOnce(w http.ResponseWriter, r *http.Request, body []byte) {
	conn, ok := r.Context().Value(connKey{}).(*coalescingConn)
	if !ok {
		_, _ = w.Write(body)
		return
	}
	w = innermost(w) // The request has been read, so collecting the answer does not wait for the client.
	answer := answerBuffers.Get().(*[]byte)
	defer answerBuffers.Put(answer)
	*answer, conn.collected = (*answer)[:0], answer
	_, _ = w.Write(body)
	_ = http.NewResponseController(w).Flush()
	conn.collected = nil
	if _, err := httpguard.TransferOf(r.Context()).Writer(conn).Write(*answer); err != nil {
		_ = conn.Close() // net/http has seen no error, and would take another request
	}
}

// innermost returns the ResponseWriter of net/http itself.
func innermost(w http.ResponseWriter) http.ResponseWriter {
	if outer, ok := w.(interface{ Unwrap() http.ResponseWriter }); ok {
		return innermost(outer.Unwrap())
	}
	return w
}
