package api

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"

	"github.com/lp2pnode/lp2pnode/api/client"
)

// maxLocalRequests limits the work that one request may cause. It is enough to follow a log back
// through about 100,000 batches.
const maxLocalRequests = 1000

// localClient returns a client with which one handler reads other routes, so that it finds its facts
// exactly as a command does. The client is for one goroutine.
func localClient(t *localTransport) *client.Client {
	c := client.New("localhost")
	c.HTTP.Transport = t
	return c
}

type localTransport struct {
	routes   http.Handler
	requests int
	failure  *problem // the first answer by which a route has failed, for example at damage in the store
}

func (t *localTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	if t.requests++; t.requests > maxLocalRequests {
		return nil, errors.New("the search is too long for one request to the API, so use lp2pnode verify")
	}
	w := &localResponse{header: http.Header{}}
	t.routes.ServeHTTP(w, r.Clone(context.WithValue(r.Context(), memoryKey{}, requestMemory{})))
	if t.failure == nil && w.status >= http.StatusInternalServerError {
		t.failure = newProblem(w.status, "this node cannot read its chain")
		_ = json.Unmarshal(w.body.Bytes(), (*client.Problem)(t.failure)) // otherwise that detail stays
	}
	return &http.Response{StatusCode: cmp.Or(w.status, http.StatusOK), Header: w.header, Body: io.NopCloser(&w.body), Request: r}, nil
}

// localResponse keeps what a handler writes.
type localResponse struct {
	header http.Header
	status int
	body   bytes.Buffer
}

func (w *localResponse) Header() http.Header         { return w.header }
func (w *localResponse) WriteHeader(status int)      { w.status = status }
func (w *localResponse) Write(p []byte) (int, error) { return w.body.Write(p) }
