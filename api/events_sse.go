package api

import (
	"context"
	"fmt"
	"net/http"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/internal/httpguard"
)

// streamSSE sends server-sent events (WHATWG HTML §9.2).
func streamSSE(w http.ResponseWriter, r *http.Request, f *follower) error {
	w.Header().Set("Content-Type", "text/event-stream")
	w.Header().Set("X-Accel-Buffering", "no") // nginx would delay events
	if r.Method == http.MethodHead {
		return nil
	}
	out := sseWriter{w, http.NewResponseController(w)}
	if err := httpguard.RemoveDeadlines(w); err != nil { // of a server in which a program has mounted the API
		return fmt.Errorf("remove the deadlines: %w", err)
	}
	defer context.AfterFunc(r.Context(), func() { httpguard.TransferOf(r.Context()).EndWritesWithin(lastWrite) })()
	if f.waiting && out.ping(r.Context()) != nil { // this sends the headers, which the first event would
		return nil
	}
	return f.run(r.Context(), out, heartbeat)
}

type sseWriter struct {
	http.ResponseWriter
	*http.ResponseController
}

func (w sseWriter) send(_ context.Context, e client.Message) error {
	b := make([]byte, 0, len(e.ID)+len(e.Data)+64)
	if e.ID != "" {
		b = fmt.Appendf(b, "id: %s\n", e.ID)
	}
	b = fmt.Appendf(b, "event: %s\n", e.Event)
	if e.Data != nil {
		b = fmt.Appendf(b, "data: %s\n", e.Data)
	}
	_, err := w.Write(append(b, '\n'))
	return err
}

func (w sseWriter) flush() error { return w.Flush() }

func (w sseWriter) ping(context.Context) error {
	if _, err := w.Write([]byte(":\n\n")); err != nil {
		return err
	}
	return w.Flush()
}
