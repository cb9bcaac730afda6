package bootstrap

import (
	"context"
	"io"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"

	"github.com/lp2pnode/lp2pnode/chain/canonical"
	"github.com/lp2pnode/lp2pnode/internal/peerstream"
)

// maxRequestBytes limits the lines that readLine reads.
const maxRequestBytes = 4096

// ask opens a stream to a connected peer, writes the request unless it is nil, and reads at most limit
// bytes, which reply has written.
func ask(ctx context.Context, h host.Host, id peer.ID, proto protocol.ID, request []byte, limit int64) ([]byte, network.Conn, error) {
	st, err := peerstream.Open(ctx, h, id, proto)
	if err != nil {
		return nil, nil, err
	}
	raw, err := peerstream.Fetch(ctx, st, request, limit)
	return raw, st.Conn(), err
}

// reply writes a line and ends the stream.
func reply(st network.Stream, line []byte) { peerstream.Reply(st, line) }

// readLine reads the rest of a stream, which is one short line of canonical JSON.
func readLine(st network.Stream, into any) error {
	_ = st.SetReadDeadline(time.Now().Add(requestTimeout)) // If this fails, so does Read.
	raw, err := io.ReadAll(io.LimitReader(st, maxRequestBytes))
	if err != nil {
		return err
	}
	return decodeLine(raw, into)
}

func decodeLine(raw []byte, into any) error {
	if len(raw) == 0 || raw[len(raw)-1] != '\n' {
		return io.ErrUnexpectedEOF
	}
	return canonical.Unmarshal(raw[:len(raw)-1], into)
}
