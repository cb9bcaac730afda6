package serve

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client/job"
	"github.com/lp2pnode/lp2pnode/chain"
)

// postRecord is POST /v1/records.
func (s *Server) postRecord(w http.ResponseWriter, r *http.Request) {
	began := time.Now()
	control := http.NewResponseController(w)
	_ = control.SetWriteDeadline(time.Time{}) // an upload may take longer; only a closed connection fails
	receipt, err := s.recordRequest(r, patientReader{r.Body, control})
	_ = control.SetWriteDeadline(time.Now().Add(writeTimeout))
	if p, ok := errors.AsType[*problem](err); ok {
		WriteProblem(w, p.status, p.code, p.detail)
		return
	} else if err != nil {
		WriteProblem(w, http.StatusServiceUnavailable, "not_final", fmt.Sprintf("there is no receipt yet: %v; repeat the request with the same Idempotency-Key", err))
		return
	}
	s.metrics.duration.Observe(time.Since(began).Seconds())
	body := append(receipt.Canonical(), '\n')
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Content-Length", strconv.Itoa(len(body)))
	_, _ = w.Write(body) // fails only if the client has left
}

// recordRequest returns the receipt for a request. An error that is no *problem may pass.
func (s *Server) recordRequest(r *http.Request, body io.Reader) (*chain.Receipt, error) {
	key, err := requestKey(r.Header)
	if err != nil {
		return nil, err
	}
	maxData := int64(s.rules.Params.MaxDataBytes)
	wanted, err := readRecord(r, body, maxData, s.cfg.MaxFileBytes)
	if err != nil {
		return nil, err
	}
	data, err := encode(wanted, maxData)
	if err != nil {
		return nil, err
	}
	if f := wanted.File; f != nil && f.Size == 0 {
		s.warnEmpty.Do(func() {
			s.Log().Warn("a request records an empty file", "name", f.Name, "hint", "curl --data-binary sends an empty body if its file is missing, and curl -T fails")
		})
	}
	digest := chain.Hash(sha256.Sum256([]byte(data))) // as the client has sent it
	ctx, cancel := context.WithTimeoutCause(r.Context(), s.cfg.Timeout, errTimeout)
	defer cancel()
	if wanted.Subject != "" {
		if wanted.Subject, err = job.Subject(ctx, s.cfg.Node, wanted.Subject); err != nil {
			return nil, err
		}
		if data, err = encode(wanted, maxData); err != nil {
			return nil, err
		}
	}
	return s.recorder.record(ctx, key, digest, data)
}

var errTimeout = errors.New("the chain has not made the record final in time")

// patientReader gives each piece of a body readTimeout, so that a large file may take any time.
type patientReader struct {
	body    io.Reader
	control *http.ResponseController
}

func (p patientReader) Read(b []byte) (int, error) {
	_ = p.control.SetReadDeadline(time.Now().Add(readTimeout)) // only a closed connection fails
	n, err := p.body.Read(b)
	if errors.Is(err, io.EOF) { // or the deadline would end the wait for the receipt
		_ = p.control.SetReadDeadline(time.Time{})
	}
	return n, err
}
