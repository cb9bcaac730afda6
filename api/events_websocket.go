package api

import (
	"bufio"
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/coder/websocket"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/internal/httpguard"
	"github.com/lp2pnode/lp2pnode/internal/token"
	"github.com/lp2pnode/lp2pnode/internal/transfer"
)

// statusGone closes a WebSocket where HTTP has status 410. Codes from 4000 on belong to applications.
const statusGone websocket.StatusCode = 4000 + http.StatusGone

// streamWebSocket sends the same events as streamSSE, as messages of a WebSocket.
func streamWebSocket(w http.ResponseWriter, r *http.Request, f *follower) error {
	socket := &hijackedSocket{ResponseWriter: w}
	conn, err := websocket.Accept(socket, r, &websocket.AcceptOptions{
		Subprotocols:       []string{token.Protocol},
		InsecureSkipVerify: callerOf(r.Context()).allowedOrigin, // otherwise it refuses pages of other origins
	})
	if err != nil {
		return nil // the client got the reason
	}
	// The connection outlives r's context, so that the client learns why it ends.
	lasting := context.WithoutCancel(r.Context())
	ctx, end := context.WithCancelCause(lasting)
	var reading sync.WaitGroup
	defer func() {
		socket.cut()
		_ = conn.CloseNow() // It only frees the library's buffers.
		reading.Wait()
	}()
	// The library's CloseRead would do this too, but after a message it holds up every Close for 15 seconds.
	reading.Go(func() {
		_, _, err := conn.Reader(lasting)
		end(cmp.Or(err, errUnexpectedMessage))
	})
	defer context.AfterFunc(r.Context(), func() {
		end(nil)
		time.AfterFunc(lastWrite, socket.cut)
	})()
	err = f.run(ctx, &webSocketWriter{conn: conn, transfer: httpguard.TransferOf(ctx)}, heartbeat)
	defer time.AfterFunc(pongTimeout, socket.cut).Stop() // Close waits without a limit for the rest of a message.
	switch {
	case errors.Is(context.Cause(ctx), errUnexpectedMessage):
		_ = conn.Close(websocket.StatusPolicyViolation, errUnexpectedMessage.Error())
	case r.Context().Err() != nil:
		_ = conn.Close(websocket.StatusGoingAway, "the node is stopping or has too many event streams, or the token is revoked; connect again")
	case errors.Is(err, errPositionUnknown):
		_ = conn.Close(statusGone, err.Error())
	}
	return err
}

var errUnexpectedMessage = errors.New("unexpected data message")

// hijackedSocket keeps the connection that a WebSocket takes over. Only by closing that can the node end a Close of the
// library, which waits for the client's answer.
type hijackedSocket struct {
	http.ResponseWriter
	conn net.Conn
}

func (s *hijackedSocket) Hijack() (conn net.Conn, buffers *bufio.ReadWriter, err error) {
	conn, buffers, err = http.NewResponseController(s.ResponseWriter).Hijack()
	s.conn = conn
	if encrypted, isTLS := conn.(*tls.Conn); isTLS { // Its own Close waits for a client that does not read.
		s.conn = encrypted.NetConn()
	}
	return conn, buffers, err
}

// cut ends all reads and writes at once. It may be called more than once.
func (s *hijackedSocket) cut() { _ = s.conn.Close() }

type webSocketWriter struct {
	conn        *websocket.Conn
	transfer    *httpguard.Transfer
	unconfirmed int // bytes that were sent since the last pong
}

// send does not use ctx: the library cuts a connection whose write is canceled.
func (w *webSocketWriter) send(ctx context.Context, e client.Message) error {
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	b := fmt.Appendf(make([]byte, 0, len(e.ID)+len(e.Data)+64), `{"event":%q`, e.Event)
	if e.ID != "" {
		b = fmt.Appendf(b, `,"id":%q`, e.ID)
	}
	if e.Data != nil {
		b = fmt.Appendf(b, `,"data":%s`, e.Data)
	}
	b = append(b, '}')
	w.unconfirmed = min(w.unconfirmed+len(b), maxBodyBytes)
	memory := memoryOf(ctx).work
	if len(b) <= transferBytes {
		memory.transferring(cancel)
		return w.transfer.Send(len(b), func() error { return w.conn.Write(ctx, websocket.MessageText, b) })
	}
	message, err := w.conn.Writer(ctx, websocket.MessageText)
	if err != nil {
		return err
	}
	if _, err := writeInPieces(w.transfer.Writer(message), b, memory, cancel); err != nil {
		return err
	}
	return w.transfer.Send(0, message.Close)
}

// flush has nothing to do, because send keeps no message.
func (w *webSocketWriter) flush() error { return nil }

// ping allows for the earlier messages, behind which it may queue in the kernel and in proxies.
func (w *webSocketWriter) ping(ctx context.Context) error {
	queueing := time.Duration(w.unconfirmed) * (time.Second / transfer.LinkFloor)
	w.unconfirmed = 0
	ctx, cancel := context.WithTimeout(ctx, pongTimeout+queueing)
	defer cancel()
	return w.conn.Ping(ctx)
}
