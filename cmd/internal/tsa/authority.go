// Package tsa is the RFC 3161 time-stamp authority of lp2pnode serve. It records each time-stamp,
// and signs it only when validators have made that record final.
package tsa

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"runtime"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/time/rate"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/cmd/internal/serve"
	"github.com/lp2pnode/lp2pnode/internal/records/timestamp"
)

// patience is how long a request may wait after it has arrived, so that it has its answer within 4 s. Some clients give up after 5 s.
const patience = 3500 * time.Millisecond

const (
	stampOperation = `{"operationId":%q,"summary":%q,
		"requestBody":{"required":true,"content":{"application/timestamp-query":{}}},
		"responses":{"200":{"description":"A TimeStampResp with a token or a refusal, within 4 s","content":{"application/timestamp-reply":{}}},
		"401":{"description":"The token is missing or wrong"}}}`
	certificatesOperation = `{"operationId":"tsaCertificates","summary":"The certificates of the time-stamp authority, its own first",
		"responses":{"200":{"description":"PEM","content":{"application/pem-certificate-chain":{}}}}}`
)

type authority struct {
	identity *Identity
	record   func(ctx context.Context, data string) (*chain.Receipt, error)
	rules    *chain.Rules
	log      *slog.Logger

	signers chan struct{} // a place for each processor, so that a request that waits can give up
	replies *prometheus.CounterVec
	doubts  atomic.Int64 // about the present chain of certificates

	// Each has its own limit, so that a client's wrong requests do not hide the authority's failures.
	warn, warnOfRequest rate.Sometimes
}

// Mount adds the routes of an authority to a server, whose chain must have validators. Requests
// for time-stamps need the token.
func Mount(s *serve.Server, identity *Identity, token string) {
	a := &authority{identity: identity, record: s.Record, rules: s.Rules(), log: s.Log()}
	s.Extend(a.extension(token))
}

func (a *authority) extension(token string) serve.Extension {
	a.signers, a.replies = make(chan struct{}, runtime.GOMAXPROCS(0)), newReplyCounter()
	a.warn.Interval, a.warnOfRequest.Interval = time.Minute, 10*time.Second
	return serve.Extension{
		Routes: a.routes(token), Metrics: a.metrics(), Run: a.watch,
		Check: "certificate", Ready: a.ready, Problem: a.problem, Fix: "renew the certificates for time-stamps and restart serve; its log names the one that is not valid",
	}
}

func (a *authority) routes(token string) []serve.Route {
	stamps := func(pattern, id, summary string, embed bool) serve.Route {
		return serve.Route{
			Pattern: pattern, Token: token, TokenInURL: true, Busy: a.busy, Operation: fmt.Sprintf(stampOperation, id, summary),
			Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { a.answer(w, r, embed) }),
		}
	}
	return []serve.Route{
		stamps("POST /tsa", "tsa", "An RFC 3161 time-stamp that is on record", false),
		stamps("POST /tsa/receipt", "tsaReceipt", "An RFC 3161 time-stamp that carries its receipt", true),
		{Pattern: "GET /tsa/certificates", Operation: certificatesOperation, Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			write(w, "application/pem-certificate-chain", a.identity.pem)
		})},
	}
}

// answer has status 200 also for a refusal, because clients read no other reply.
func (a *authority) answer(w http.ResponseWriter, r *http.Request, embed bool) {
	der, err := io.ReadAll(io.LimitReader(r.Body, timestamp.MaxRequestBytes+1))
	if err != nil {
		a.refuse(w, a.reject(refusal(timestamp.BadDataFormat, "the request did not arrive whole: send it again")))
		return
	}
	ctx, cancel := context.WithTimeout(r.Context(), patience)
	defer cancel()
	if reply, why := a.stamp(ctx, der, embed); why != nil {
		a.refuse(w, why)
	} else {
		a.replies.WithLabelValues(granted).Inc()
		write(w, replyType, reply)
	}
}

// stamp returns the reply to a request.
func (a *authority) stamp(ctx context.Context, der []byte, embed bool) ([]byte, *timestamp.Refusal) {
	request, why := timestamp.ParseRequest(der)
	if why != nil {
		return nil, a.reject(why)
	}
	now := time.Now().Truncate(time.Second)
	if _, err := a.identity.bestPath(now); err != nil {
		return nil, a.fail(err, timestamp.SystemFailure, "a certificate of the authority is not valid now")
	}
	var serial [16]byte
	_, _ = rand.Read(serial[:]) // never fails
	info := request.Info(now, serial)
	receipt, why := a.makeFinal(ctx, info, now)
	if why != nil {
		return nil, why
	}
	var embedded []byte
	if embed {
		embedded = receipt.Canonical()
	}
	select {
	case a.signers <- struct{}{}:
		defer func() { <-a.signers }()
	case <-ctx.Done():
		return nil, a.fail(ctx.Err(), timestamp.SystemFailure, "the authority is overloaded: try again")
	}
	reply, err := a.identity.signer.Reply(rand.Reader, info, request.Certificates, embedded)
	if err != nil {
		return nil, a.fail(err, timestamp.SystemFailure, "the authority cannot sign")
	}
	return reply, nil
}

// makeFinal records a TSTInfo. Its receipt must confirm the time, or verify would reject an honest token.
func (a *authority) makeFinal(ctx context.Context, info []byte, claimed time.Time) (*chain.Receipt, *timestamp.Refusal) {
	data, _ := record.File{Name: timestamp.InfoName, SHA256: sha256.Sum256(info), Size: uint64(len(info))}.Encode() // the name is UTF-8
	receipt, err := a.record(ctx, data)
	switch {
	case client.CodeOf(err) == client.CodeLedgerEnded:
		return nil, a.fail(err, timestamp.SystemFailure, "the authority's ledger has ended, so it issues no more time-stamps")
	case err != nil && ctx.Err() == nil:
		return nil, a.fail(err, timestamp.SystemFailure, "the authority cannot record the time-stamp; its log says why")
	case err != nil:
		return nil, a.fail(err, timestamp.TimeNotAvailable, "the ledger has not made the time-stamp final in time: try again")
	case receipt.Finality == nil:
		return nil, a.fail(errUncertified, timestamp.TimeNotAvailable, "the ledger has not made the time-stamp final: try again")
	}
	proved := time.UnixMilli(int64(receipt.Tip.Timestamp + a.rules.Params.MaxBehindMS()))
	if proved.Sub(claimed).Abs() > timestamp.Tolerance {
		err := fmt.Errorf("this machine has %s, and the validators have %s: set its clock", claimed.UTC().Format(time.RFC3339), time.UnixMilli(int64(receipt.Tip.Timestamp)).UTC().Format(time.RFC3339))
		return nil, a.fail(err, timestamp.TimeNotAvailable, "the clock of the authority differs from that of the validators")
	}
	return receipt, nil
}

var errUncertified = errors.New("the node's receipt has no certificate")

// fail logs a cause that clients need not know.
func (a *authority) fail(cause error, failure timestamp.Failure, text string) *timestamp.Refusal {
	a.warn.Do(func() { a.log.Warn("refused a time-stamp", "answer", text, "error", cause) })
	return refusal(failure, text)
}

// reject logs what is wrong with a request, because most signing tools do not show the reason.
func (a *authority) reject(why *timestamp.Refusal) *timestamp.Refusal {
	a.warnOfRequest.Do(func() {
		a.log.Warn("refused a request for a time-stamp", "failure", failureNames[why.Failure], "answer", why.Text)
	})
	return why
}

func refusal(failure timestamp.Failure, text string) *timestamp.Refusal {
	return &timestamp.Refusal{Failure: failure, Text: text}
}

func (a *authority) busy(w http.ResponseWriter, _ *http.Request) {
	a.refuse(w, a.reject(refusal(timestamp.SystemFailure, "too many requests for the server's --rate: try again")))
}

const replyType = "application/timestamp-reply"

func (a *authority) refuse(w http.ResponseWriter, why *timestamp.Refusal) {
	a.replies.WithLabelValues(failureNames[why.Failure]).Inc()
	write(w, replyType, why.Reply())
}

func write(w http.ResponseWriter, mediaType string, body []byte) {
	w.Header().Set("Content-Type", mediaType)
	w.Header().Set("Content-Length", strconv.Itoa(len(body)))
	_, _ = w.Write(body) // fails only if the client has left
}
