package api

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/danielgtaylor/huma/v2"
	"github.com/danielgtaylor/huma/v2/adapters/humago"

	"github.com/lp2pnode/lp2pnode/chain"
)

// receiveBody returns a middleware that receives a body of at most limit bytes once there is
// memory for it, so that huma finds it complete.
func (routes *routes) receiveBody(limit int64) func(huma.Context, func(huma.Context)) {
	return func(ctx huma.Context, next func(huma.Context)) {
		r, w := humago.Unwrap(ctx)
		body, err := readBody(w, r, limit)
		tooLarge := (*http.MaxBytesError)(nil)
		p, refused := errors.AsType[*problem](err)
		switch {
		case refused:
			p.write(w)
		case errors.As(err, &tooLarge):
			routes.tooLarge(ctx.Operation().Path, limit).write(w)
		case err != nil:
			newProblem(http.StatusRequestTimeout, "cannot read the request body: %v", err).write(w)
		default:
			r.Body = receivedBody{bytes.NewReader(body)}
			next(ctx)
		}
	}
}

// tooLarge names the limit of a route, and the size of a block only where that limits the body too.
func (routes *routes) tooLarge(path string, limit int64) *problem {
	detail := fmt.Sprintf("the request body is too large: this route takes at most %d bytes", limit)
	switch path {
	case "/v1/transactions", "/v1/blocks", "/v1/explain":
		detail += fmt.Sprintf(", and a block of this chain has at most %d (max_block_bytes)", routes.node.Rules().Params.MaxBlockBytes)
	}
	return newProblem(http.StatusRequestEntityTooLarge, "%s", detail)
}

// receivedBody is a body in memory. Huma copies it in one piece, and closing it frees its bytes.
type receivedBody struct{ *bytes.Reader }

func (b receivedBody) Close() error {
	b.Reset(nil)
	return nil
}

func readBody(w http.ResponseWriter, r *http.Request, limit int64) ([]byte, error) {
	if r.ContentLength > limit {
		return nil, &http.MaxBytesError{Limit: limit}
	}
	from := http.MaxBytesReader(w, r.Body, limit)
	start, err := io.ReadAll(io.LimitReader(from, maxSmallBody+1)) // it has arrived before the request got a slot
	if err != nil || len(start) <= maxSmallBody {
		return start, err
	}
	size := r.ContentLength
	if size < int64(len(start)) { // the client has not announced it
		size = limit
	}
	memory := memoryOf(r.Context()).body
	if err := memory.grow(r.Context(), size); err != nil {
		return nil, err
	}
	defer memory.transferred()
	control := http.NewResponseController(w)
	abort := func() { _ = control.SetReadDeadline(time.Now()) } // not every writer has deadlines
	body := append(make([]byte, 0, size+bytes.MinRead), start...)
	for buffer := bytes.NewBuffer(body); ; {
		memory.transferring(abort)
		_, err := io.CopyN(buffer, from, transferBytes)
		if errors.Is(err, io.EOF) {
			return buffer.Bytes(), nil
		}
		if err != nil {
			return nil, err
		}
	}
}

const (
	// contentMargin is how much larger than a block the JSON of a request may be. It leaves room for the
	// proofs of a receipt, and lets the node explain all that is wrong with a block that is a little too large.
	contentMargin = 1 << 20
	// bytesPerValue is less than the average size of a value in any block, transaction or receipt.
	bytesPerValue = 20
)

// maxContent returns the limit for the JSON of a block or transaction.
func (h *handlers) maxContent() int64 {
	return int64(h.node.Rules().Params.MaxBlockBytes) + contentMargin
}

// decodingCost returns the memory that it takes to decode JSON in any layout. If its canonical form
// would exceed maxContent bytes, or have more values than fit into those, the error is about chain.RuleSize.
func (h *handlers) decodingCost(body []byte, maxContent int64) (int64, error) {
	content, values := measureJSON(body)
	maxBlock := h.node.Rules().Params.MaxBlockBytes
	if content > maxContent {
		want := fmt.Sprintf("at most %d bytes in a block (max_block_bytes), and so at most %d bytes of JSON apart from white space", maxBlock, maxContent)
		return 0, chain.Invalid(chain.RuleSize, want, content)
	}
	if maxValues := maxContent / bytesPerValue; values > maxValues {
		return 0, chain.Invalid(chain.RuleSize, fmt.Sprintf("at most %d JSON values", maxValues), values)
	}
	return 2*int64(len(body)) + 8*content + 200*values, nil
}

// canonicalBody returns what convert makes of the JSON of a block or transaction, once there is memory
// for that and for checking the result against the chain.
func (h *handlers) canonicalBody(ctx context.Context, body []byte, convert func([]byte) ([]byte, error)) ([]byte, error) {
	cost, err := h.decodingCost(body, h.maxContent())
	if err != nil {
		return nil, err
	}
	if err := reserve(ctx, cost+blockCost(h.node)); err != nil {
		return nil, err
	}
	return convert(body)
}

// measureJSON returns how many bytes JSON has at least in its canonical form, and about how many
// values it has. It allocates nothing, and does not check the syntax.
func measureJSON(text []byte) (content, values int64) {
	quoted := false
	for i := 0; i < len(text); i++ {
		switch c := text[i]; {
		case c == '"':
			quoted = !quoted
		case quoted && bytes.HasPrefix(text[i:], []byte(`\u`)):
			i += len("u0000")
		case quoted && c == '\\':
			i++
		case quoted:
		case c == ' ' || c == '\t' || c == '\r' || c == '\n':
			continue
		case c == ',' || c == '{' || c == '[':
			values++
		}
		content++
	}
	return content, values
}
