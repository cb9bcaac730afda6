package publisher

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/mod/sumdb/note"

	"github.com/lp2pnode/lp2pnode/internal/apitransport"
	"github.com/lp2pnode/lp2pnode/internal/envproxy"
	"github.com/lp2pnode/lp2pnode/internal/records/checkpoint"
	"github.com/lp2pnode/lp2pnode/internal/records/checkpoint/tiles"
	"github.com/lp2pnode/lp2pnode/internal/transfer"
)

const (
	maxAnswerBytes = 32 << 10 // nine cosignatures with ML-DSA
	maxRequests    = 3        // to one witness in a round
)

// errConflict means that a witness has cosigned a history of this origin that is not ours.
var errConflict = errors.New("it has cosigned another history of this log")

// transport keeps the connections to all witnesses.
var transport apitransport.Default

// witnessClient follows no redirect, because that would turn the POST into a GET.
func witnessClient() *http.Client {
	return &http.Client{Transport: transport.Get(), CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
}

// endpoint is a server of witnesses (c2sp.org/tlog-witness). It may have several keys of the policy.
type endpoint struct {
	url      *url.URL
	names    []string
	size     uint64 // of the last checkpoint that it has cosigned, as far as we know
	conflict error  // until it cosigns again
	problem  error  // of the last round
}

func endpointsOf(policy *checkpoint.Policy) (all []*endpoint, err error) {
	for _, w := range policy.Witnesses {
		u, err := tiles.ParseURL(w.URL)
		if err != nil {
			return nil, fmt.Errorf("cannot ask the witness %s, whose line in the policy must end with its address: %w", w.Name, err)
		}
		u = u.JoinPath("/add-checkpoint")
		at := slices.IndexFunc(all, func(e *endpoint) bool { return e.url.String() == u.String() })
		if at < 0 {
			at, all = len(all), append(all, &endpoint{url: u})
		}
		all[at].names = append(all[at].names, w.Name)
	}
	return all, nil
}

func (e *endpoint) hasCosigned(c *checkpoint.Checkpoint) bool {
	return !slices.ContainsFunc(e.names, func(name string) bool { return c.Cosigned[name].IsZero() })
}

func (e *endpoint) report(c *checkpoint.Checkpoint) (all []WitnessReport) {
	for _, name := range e.names {
		r := WitnessReport{Name: name, Cosigned: !c.Cosigned[name].IsZero(), Conflict: e.conflict != nil}
		switch {
		case r.Conflict:
			r.Problem = e.conflict.Error()
		case !r.Cosigned && e.problem != nil:
			r.Problem = e.problem.Error()
		}
		all = append(all, r)
	}
	return all
}

// gather asks all witnesses at once, and publishes each cosignature when it comes. It returns the
// checkpoint as the directory has it.
func (p *Publisher) gather(ctx context.Context, c *checkpoint.Checkpoint) (_ *checkpoint.Checkpoint, failed error) {
	signed, err := note.Sign(&note.Note{Text: checkpoint.Text(c.Origin, c.Size, c.Root)}, p.key.signer) // some witnesses read only 16 KiB
	if err != nil {
		return c, err
	}
	answers, asked := make(chan []byte), 0
	for _, e := range p.endpoints {
		if e.hasCosigned(c) {
			e.size = c.Size
			continue
		}
		asked++
		tree, size := p.dir.Tree(c), c.Size
		go func() { answers <- p.ask(ctx, e, tree, size, signed) }()
	}
	for range asked {
		if lines := <-answers; lines != nil {
			var err error
			c, err = p.addCosignatures(ctx, c, lines)
			failed = errors.Join(failed, err)
		}
	}
	return c, failed
}

// addCosignatures keeps the checkpoint first. So after a crash in between, the witness is asked again.
func (p *Publisher) addCosignatures(ctx context.Context, c *checkpoint.Checkpoint, lines []byte) (*checkpoint.Checkpoint, error) {
	more := c
	for line := range bytes.Lines(lines) {
		if with, err := p.policy.Open(slices.Concat(more.Raw, line)); err == nil && len(with.Cosigned) > len(more.Cosigned) {
			more = with
		}
	}
	if more == c {
		return c, nil
	}
	if _, met := p.policy.Quorum(more); met {
		if err := p.dir.Keep(ctx, p.policy, more); err != nil {
			return c, err
		}
	}
	if err := p.dir.SetCheckpoint(more); err != nil {
		return c, err
	}
	return more, nil
}

// ask returns the signature lines of an endpoint, or nil, and notes how it has answered.
func (p *Publisher) ask(ctx context.Context, e *endpoint, tree *tiles.Tree, size uint64, signed []byte) []byte {
	ctx, cancel := apitransport.WithTimeout(ctx, p.cfg.WitnessTimeout)
	defer cancel()
	lines, err := e.submit(ctx, tree, size, signed)
	if errors.Is(err, context.DeadlineExceeded) {
		err = envproxy.Explain(witnessClient(), e.url, fmt.Errorf("%s has not answered in %s", e.url.Redacted(), p.cfg.WitnessTimeout))
	} else if errors.Is(err, errConflict) {
		e.conflict = err
	}
	e.problem = err
	if err != nil {
		return nil
	}
	c, err := p.policy.Open(slices.Concat(signed, lines))
	if err != nil || !e.hasCosigned(c) {
		e.problem = e.wrongAnswer("the answer of %s has no cosignature by the key in the policy: compare that key with the witness's", e.url.Redacted())
	}
	if err != nil || len(c.Cosigned) == 0 {
		return nil
	}
	e.size, e.conflict = size, nil
	return lines
}

// submit sends a checkpoint, and again if the witness names another size from which to prove it.
func (e *endpoint) submit(ctx context.Context, tree *tiles.Tree, size uint64, signed []byte) ([]byte, error) {
	e.size = min(e.size, size)
	for range maxRequests {
		proof, err := tree.Consistency(ctx, e.size)
		if err != nil {
			return nil, err
		}
		body := fmt.Appendln(nil, "old", e.size)
		for _, hash := range proof {
			body = fmt.Appendln(body, hash)
		}
		status, answer, err := e.post(ctx, slices.Concat(body, []byte("\n"), signed))
		if err != nil || status == http.StatusOK {
			return answer, err
		}
		known, err := strconv.ParseUint(strings.TrimSpace(string(answer)), 10, 63)
		switch hasSize := status == http.StatusConflict && err == nil; {
		case status == http.StatusUnprocessableEntity, hasSize && known == e.size:
			return nil, fmt.Errorf("%w, which differs below height %d", errConflict, e.size)
		case status == http.StatusConflict && !hasSize && e.size == size: // Omniwitness names a size only if ours is stale
			return nil, fmt.Errorf("%w, which has the same size, %d blocks", errConflict, size)
		case hasSize && known > size:
			return nil, fmt.Errorf("%w, with %d blocks where ours has %d", errConflict, known, size)
		case hasSize:
			e.size = known
		case status == http.StatusForbidden || status == http.StatusNotFound:
			return nil, e.wrongAnswer("%s does not know this log or its key (status %d): ask its operator to enrol them", e.url.Redacted(), status)
		default:
			return nil, e.wrongAnswer("%s answers with status %d: %.100q", e.url.Redacted(), status, bytes.TrimSpace(answer))
		}
	}
	return nil, fmt.Errorf("%s names another size each time: make sure that only one program publishes this origin", e.url.Redacted())
}

// wrongAnswer returns the error for an answer that a forward proxy may have given in the witness's place.
func (e *endpoint) wrongAnswer(format string, args ...any) error {
	return envproxy.ExplainResponse(witnessClient(), e.url, fmt.Errorf(format, args...))
}

func (e *endpoint) post(ctx context.Context, body []byte) (status int, answer []byte, err error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, e.url.String(), bytes.NewReader(body))
	if err != nil {
		return 0, nil, err
	}
	resp, err := apitransport.Do(witnessClient(), req, apitransport.Limits{Answer: transfer.Grace}) // ask sets a shorter limit
	if err != nil {
		return 0, nil, fmt.Errorf("cannot reach %s: %w", e.url.Redacted(), envproxy.Explain(witnessClient(), e.url, errors.Unwrap(err)))
	}
	defer resp.Body.Close()
	if target, err := resp.Location(); err == nil && resp.StatusCode/100 == 3 {
		target.RawQuery = "" // that of a sign-in page may have secrets
		return 0, nil, e.wrongAnswer("%s redirects to %.200s (status %d): if that is the witness, correct its URL in the policy", e.url.Redacted(), target.Redacted(), resp.StatusCode)
	}
	answer, err = io.ReadAll(io.LimitReader(resp.Body, maxAnswerBytes+1))
	switch {
	case resp.StatusCode != http.StatusOK && resp.StatusCode != http.StatusConflict: // the status says all
	case err != nil:
		return 0, nil, fmt.Errorf("cannot read the answer of %s: %w", e.url.Redacted(), err)
	case len(answer) > maxAnswerBytes:
		return 0, nil, fmt.Errorf("the answer of %s is too large: want at most %d bytes", e.url.Redacted(), maxAnswerBytes)
	}
	return resp.StatusCode, answer, nil
}
