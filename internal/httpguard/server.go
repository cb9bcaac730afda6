package httpguard

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"time"

	"github.com/lp2pnode/lp2pnode/internal/transfer"
)

// Limits of one connection. ReadTimeout and WriteTimeout hold only for what net/http answers by itself.
const (
	HeaderTimeout  = 5 * time.Second
	ReadTimeout    = 15 * time.Second
	WriteTimeout   = 60 * time.Second
	MaxHeaderBytes = 16 << 10
	MaxBodyBytes   = 9 << 20 // the largest block that a genesis allows, and its JSON around it
	idleTimeout    = 2 * time.Minute
	closeTimeout   = 2 * time.Second
)

// NewServer returns a server with the limits of one connection and those of LimitTransfers, except for
// MaxBodyBytes, which is up to the handler. The contexts of its requests end with ctx.
func NewServer(ctx context.Context, handler http.Handler, log *slog.Logger) *http.Server {
	return NewPatientServer(ctx, handler, transfer.Silence, log)
}

// NewPatientServer is NewServer for clients that may pause for longer while they send a body.
func NewPatientServer(ctx context.Context, handler http.Handler, readSilence time.Duration, log *slog.Logger) *http.Server {
	limited := LimitTransfers(handler, readSilence)
	return &http.Server{
		Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			_ = RemoveDeadlines(w) // fails only if the client has left
			limited.ServeHTTP(w, r)
		}),
		ReadHeaderTimeout: HeaderTimeout,
		ReadTimeout:       ReadTimeout,
		WriteTimeout:      WriteTimeout,
		IdleTimeout:       idleTimeout,
		MaxHeaderBytes:    MaxHeaderBytes,
		BaseContext:       func(net.Listener) context.Context { return ctx },
		ErrorLog:          slog.NewLogLogger(log.Handler(), slog.LevelDebug),
	}
}

// RemoveDeadlines frees a request of the fixed time limits of its server.
func RemoveDeadlines(w http.ResponseWriter) error {
	control := http.NewResponseController(w)
	return errors.Join(control.SetReadDeadline(time.Time{}), control.SetWriteDeadline(time.Time{}))
}

// Serve runs a server until ctx ends or the listener fails, and returns the listener's error, if there
// is one. Open requests get a moment to finish, and then their connections and the listener are closed.
func Serve(ctx context.Context, server *http.Server, l net.Listener) error {
	failed := make(chan error, 1)
	go func() { failed <- server.Serve(l) }()
	var err error
	select {
	case err = <-failed:
	case <-ctx.Done():
	}
	closing, cancel := context.WithTimeout(context.WithoutCancel(ctx), closeTimeout)
	defer cancel()
	if server.Shutdown(closing) != nil {
		_ = server.Close() // the remaining requests had their time
	}
	if err == nil {
		<-failed // only now is the listener closed, if the server had not begun to accept
	}
	return err
}
