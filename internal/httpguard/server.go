package httpguard

import (
	"context"
	"log/slog"
	"net"
	"net/http"
	"time"
)

// Limits of one connection. A handler that streams or waits for long extends the read and write limits.
const (
	HeaderTimeout  = 5 * time.Second
	ReadTimeout    = 15 * time.Second
	WriteTimeout   = 60 * time.Second
	MaxHeaderBytes = 16 << 10
	MaxBodyBytes   = 9 << 20 // the largest block that a genesis allows, and its JSON around it
	idleTimeout    = 2 * time.Minute
	closeTimeout   = 2 * time.Second
)

// NewServer returns a server with the limits of one connection, except for MaxBodyBytes, which is up to
// the handler. The contexts of its requests end with ctx.
func NewServer(ctx context.Context, handler http.Handler, log *slog.Logger) *http.Server {
	return &http.Server{
		Handler:           handler,
		ReadHeaderTimeout: HeaderTimeout,
		ReadTimeout:       ReadTimeout,
		WriteTimeout:      WriteTimeout,
		IdleTimeout:       idleTimeout,
		MaxHeaderBytes:    MaxHeaderBytes,
		BaseContext:       func(net.Listener) context.Context { return ctx },
		ErrorLog:          slog.NewLogLogger(log.Handler(), slog.LevelDebug),
	}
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
