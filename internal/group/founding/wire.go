package founding

import (
	"bufio"
	"bytes"
	"context"
	"crypto/subtle"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/libp2p/go-libp2p/core/network"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/canonical"
	"github.com/lp2pnode/lp2pnode/internal/peerstream"
)

const (
	// Protocol is the protocol with which the others ask the founder.
	Protocol = "/lp2p/found/1"

	exchangeTimeout = 30 * time.Second // for the connection, for the request line, and for the founder to begin its answer
	maxRequestBytes = 4096
	maxAnswerBytes  = 256 << 10
)

// request is what an organisation sends again and again. The connection proves its node's key.
type request struct {
	Addresses     []string      `json:"addresses"`
	Administrator chain.Address `json:"administrator"`
	Organisation  string        `json:"organisation"`
	Saved         bool          `json:"saved"` // it has the list on disk
	Secret        string        `json:"secret"`
}

func newRequest(s *State) request {
	return request{s.Own.Addresses, s.Own.Administrator, s.Own.Organisation, s.List != nil, hex.EncodeToString(s.Invitation.Secret[:])}
}

func (r request) knows(t Token) bool {
	return subtle.ConstantTimeCompare([]byte(r.Secret), []byte(hex.EncodeToString(t.Secret[:]))) == 1
}

// answer has one of its fields.
type answer struct {
	Error   string   `json:"error,omitzero"`
	List    *List    `json:"list,omitzero"`
	Missing []string `json:"missing,omitzero"`
}

func refuse(format string, args ...any) answer { return answer{Error: fmt.Sprintf(format, args...)} }

// errInvalid marks a line that is no message, unlike a broken connection.
var errInvalid = errors.New("invalid message")

func readLine(from io.Reader, limit int64, v any) error {
	line, err := bufio.NewReader(io.LimitReader(from, limit)).ReadBytes('\n')
	if err != nil && int64(len(line)) < limit {
		return err
	}
	text, whole := bytes.CutSuffix(line, []byte("\n"))
	if !whole {
		return fmt.Errorf("%w: want at most %d bytes", errInvalid, limit)
	}
	if err := canonical.Unmarshal(text, v); err != nil {
		return fmt.Errorf("%w: %w", errInvalid, err)
	}
	return nil
}

func writeLine(to io.Writer, v any) error {
	line, err := canonical.Marshal(v)
	if err == nil {
		_, err = to.Write(append(line, '\n'))
	}
	return err
}

func readAnswer(from io.Reader) (a answer, err error) {
	if err := readLine(from, maxAnswerBytes, &a); err != nil {
		return answer{}, err
	}
	fields := 0
	for _, set := range []bool{a.Error != "", a.List != nil, len(a.Missing) > 0} {
		if set {
			fields++
		}
	}
	if fields != 1 || len(a.Missing) > chain.MaxValidators {
		return answer{}, fmt.Errorf("%w: want an error, a list or the missing names", errInvalid)
	}
	for _, name := range a.Missing {
		if err := chain.CheckOrganisation(name); err != nil {
			return answer{}, fmt.Errorf("%w: %w", errInvalid, err)
		}
	}
	return a, nil
}

// serve answers one request. If respond fails, the other side gets no answer, and asks again.
func serve(st network.Stream, respond func(from chain.Address, r request) (answer, error)) {
	var r request
	var a answer
	err := st.SetReadDeadline(time.Now().Add(exchangeTimeout))
	if err == nil {
		err = readLine(st, maxRequestBytes, &r)
	}
	if err == nil {
		a, err = respond(chain.Address(st.Conn().RemotePeer().String()), r)
	}
	if err == nil {
		err = writeLine(peerstream.Guard(st), a)
	}
	if err != nil {
		_ = st.Reset()
		return
	}
	_ = st.Close()
}

// exchange sends a request, reads the answer, and closes the stream.
func exchange(ctx context.Context, st network.Stream, r request) (a answer, err error) {
	guarded := peerstream.Guard(st)
	guarded.Patience = exchangeTimeout
	err = peerstream.Ask(ctx, guarded, nil, maxAnswerBytes, func(from io.Reader) (err error) {
		// This protocol ends a request with its newline, and leaves the stream open.
		if err := writeLine(guarded, r); err != nil {
			return err
		}
		a, err = readAnswer(from)
		return err
	})
	return a, err
}
